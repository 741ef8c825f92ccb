"""A task, which is an arm with a seed, and what decides its numbers."""

from __future__ import annotations

import hashlib
import json
import platform
from collections.abc import Iterator, Mapping
from functools import cache
from importlib.metadata import version
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from .. import __version__
from ..errors import RunError, error_line
from ..files.trust import Trust, trusting
from ..process.call_cache import call_cache
from ..profiling import Stopwatch
from ..scenario.arm import Arm
from ..scenario.code_hashes import EDITED, IN_NO_FILE
from ..scenario.input_hashes import changed_weights, initial_weights, inputs
from ..scenario.scenario import Scenario, load
from ..scenario.warnings import log_warnings
from ..scenario.yaml_file import read_scenario
from ..schema.violations import short
from ..tables.parts import Parts, RecordedTables
from ..tables.run_directory import RunDirectory

if TYPE_CHECKING:  # torch
    from ..execute.divided import RowExchange

CHECKPOINT_EVERY_S = 60.0

REAL = "real"
"""What the key `executor` of a manifest holds for a real run. `gossim.run` also accepts it as `executor`."""

PACKAGES = ("torch", "numpy", "scipy", "simpy", "pandas", "pyarrow", "scikit-learn", "pydantic")
"""The packages, besides gossim, whose version can change a number in the tables."""

MANY = 5
"""The most changes that are listed individually."""


class Identity(NamedTuple):
    """Two runs with the same identity have the same tables.

    `scenario` is the resolved scenario, `inputs` has the digests of the files that it names, and `versions` those of
    the packages. `with_gradients` says whether gradients are computed, and `executor` names their executor. The kind of
    `device` is None until it is known. The number of processes and of checkpoints does not matter.

    `weights` has the fingerprints of user-defined models for the first seed, which other machines of a run verify.
    The manifest has those of all seeds.
    """

    scenario: Mapping[str, Any]
    inputs: Mapping[str, str]
    versions: Mapping[str, str]
    with_gradients: bool
    executor: str
    device: str | None = None
    weights: Mapping[str, str] | None = None
    real: bool = False

    @classmethod
    def of(cls, scenario: Scenario, gradients: bool = True, executor: str = "batched", real: bool = False) -> Identity:
        """Return the identity of a run of `scenario` that would start now."""
        with_gradients = gradients and any(arm.problem is not None for arm in scenario.arms.values())
        weights = initial_weights(scenario, [scenario.seed]) if with_gradients else None
        return cls(
            scenario.to_data(), inputs(scenario), versions(), with_gradients, executor, weights=weights, real=real
        )

    @classmethod
    def stored(cls, store: RunDirectory, manifest: Mapping[str, Any]) -> Identity:
        """Return the identity of the run in `store`, from its manifest. Raises InputError.

        This imports and opens nothing that its scenario names.
        """
        with trusting(Trust(imports=False, files=False)):
            scenario = load(store.own("scenario.yaml"))
        device = manifest.get("device", "none")
        executor, real = parse_executor(manifest.get("executor", "batched"))
        dependencies = manifest.get("inputs", {}), manifest.get("versions", {})
        return cls(scenario.to_data(), *dependencies, device != "none", executor, device, real=real)

    @property
    def stored_executor(self) -> str:
        """`executor` and `real` as the single string that manifests and digests use; see `parse_executor`."""
        return REAL if self.real else self.executor

    def digest(self) -> str:
        """Return a text that differs for every other identity, apart from its `weights`.

        The files of unfinished runs state it, so it must stay the same in every later version: see `stored_digest`.
        """
        fields = self.scenario, self.inputs, self.versions, self.with_gradients, self.stored_executor, self.device
        return hashlib.sha256(json.dumps(fields, sort_keys=True).encode()).hexdigest()

    def changes(self, before: Identity) -> list[str]:
        """Describe the differences from an earlier identity, key by key. The version of gossim does not count."""
        found = [*_differences(before.scenario, self.scenario)]
        if before.with_gradients != self.with_gradients:
            found.append(f"there are {'gradients' if self.with_gradients else 'no gradients'} now")
        if before.stored_executor != self.stored_executor:
            found.append(f"executor was {before.stored_executor} and is {self.stored_executor}")
        found += _changed_inputs(before.inputs, self.inputs)
        found += changed_weights(before.weights or {}, self.weights or {})
        packages = package_versions(before.versions), package_versions(self.versions)
        found += [f"version of {change}" for change in _differences(*packages)]
        if before.with_gradients and self.with_gradients and self.device not in (None, before.device):
            found.append(f"device was {before.device} and is {self.device}")
        return found


class Task(NamedTuple):
    """The arm `name` of a scenario, with a seed. Its numbers depend on nothing but these and the `identity`."""

    scenario: Scenario
    identity: Identity
    name: str
    seed: int

    @property
    def arm(self) -> Arm:
        return self.scenario.arms[self.name]

    @property
    def place(self) -> int:
        """The position of its arm in the scenario."""
        return list(self.scenario.arms).index(self.name)

    @property
    def with_gradients(self) -> bool:
        """Whether it has gradients. Otherwise only the clock runs."""
        return self.identity.with_gradients and self.arm.problem is not None

    @property
    def has_timeline(self) -> bool:
        return self.seed == self.scenario.seed

    def __str__(self) -> str:
        return f"arm '{self.name}', seed {self.seed}"


class Resources(NamedTuple):
    """What a task may use. None of it changes a number.

    Attributes:
        parts: The folder for its checkpoints and long tables.
        checkpoint_every_s: The wall time between two checkpoints.
        stopwatch: Measures where the wall time goes.
        threads: The number of torch's threads; None leaves it alone.
        exchange: The connection with other processes, if they run the task together with this one.
    """

    parts: Parts | None = None
    checkpoint_every_s: float = CHECKPOINT_EVERY_S
    stopwatch: Stopwatch | None = None
    threads: int | None = None
    exchange: RowExchange | None = None


class Outcome(NamedTuple):
    """What a task has recorded, and its `entry` in the manifest.

    `raised` is what cut it short, such as Ctrl-C or an exception of your own code. Without it the task has ended, even
    if it diverged, and is never run again.
    """

    entry: dict[str, Any]
    recorded: RecordedTables
    raised: BaseException | None = None


class OutOfMemory(RunError):
    """A run stopped for lack of memory. Unlike divergence, this may not recur, so the task stays unfinished."""

    @classmethod
    def caused_by(cls, error: BaseException, where: object = None) -> OutOfMemory:
        """Return the error for the user. It does not reference `error`, whose traceback keeps tensors alive."""
        prefix, cause = f"{where}: " if where else "", error_line(error).removesuffix(": ")
        return cls(
            f"{prefix}out of memory ({cause}). "
            "Free some memory or lower --jobs, then repeat the command: a run directory resumes from its last "
            "checkpoint. If the run still does not fit, reduce problem.batch_size, workers or the model, or use "
            "another --device"
        )


def parse_executor(stored: str) -> tuple[str, bool]:
    """Split a manifest's `executor` into the name of the executor and whether the run is real.

    The processes of a real run compute one operation at a time, as the reference executor does.
    """
    return ("reference", True) if stored == REAL else (stored, False)


@cache
def _versions() -> dict[str, str]:
    return {"python": platform.python_version(), "gossim": __version__, **{name: version(name) for name in PACKAGES}}


def versions() -> dict[str, str]:
    """Return the installed versions of Python and of PACKAGES."""
    return dict(_versions())


def package_versions(stated: Mapping[str, str]) -> dict[str, str]:
    """Return these versions without that of gossim, because every later gossim goes on with what an earlier one began.

    The changelog says which numbers another gossim gives. Nobody says so of other packages.
    """
    return {name: version for name, version in stated.items() if name != "gossim"}


def warn_of_another_gossim(path: Path, manifest: Mapping[str, Any]) -> None:
    """Log a warning if another version of gossim began the run in `path`. In one call it is logged once."""
    was, own = (manifest.get("versions") or {}).get("gossim"), versions().get("gossim")
    if was != own and ("gossim", was) not in call_cache():
        call_cache()["gossim", was] = own
        rule = "the changelog says which numbers have changed since, and --force computes them again"
        log_warnings([f"{path}: was begun by gossim {was}, and this is gossim {own}: {rule}"])


def stored_digest(store: RunDirectory, manifest: Mapping[str, Any]) -> str:
    """Return the digest that the files of the unfinished run in `store` state. Raises InputError.

    It is that of the scenario as it is written there, with the keys and defaults of the version that began the run. A
    later version may have more keys. Whether it would compute the same is for `changes` to say: a new key has its
    default in both scenarios, and a default that has changed is a difference.
    """
    with trusting(Trust(imports=False, files=False)):
        written = Identity.stored(store, manifest)._replace(scenario=read_scenario(store.own("scenario.yaml")))
    return written.digest()


def _changed_inputs(before: Mapping[str, str], now: Mapping[str, str]) -> list[str]:
    """Describe the differences between two results of `inputs`."""
    found = []
    for name in sorted(name for name in {*before, *now} if before.get(name) != now.get(name)):
        both = f"{before.get(name)} {now.get(name)}"
        if EDITED in both:
            found.append(f"the file {name} was edited after its import, so start Python again or use importlib.reload")
        elif IN_NO_FILE in both:
            found.append(f"the code in {name} may be another, which nobody can check because it is in no file")
        else:
            found.append(f"what {name} returns is another" if name.endswith(")") else f"the file {name} is another")
    return found


def list_changes(changes: list[str]) -> str:
    """Return the first changes on one line, and how many more there are."""
    more = f"; and {len(changes) - MANY} more" if len(changes) > MANY else ""
    return "; ".join(changes[:MANY]) + more


def _differences(before: Any, now: Any, path: str = "") -> Iterator[str]:
    """Return each key below which two values differ, with both values."""
    if isinstance(before, Mapping) and isinstance(now, Mapping):
        for key in dict.fromkeys([*before, *now]):
            inner = f"{path}.{key}" if path else str(key)
            if key not in now:
                yield f"{inner} was {short(before[key])} and is gone"
            elif key not in before:
                yield f"{inner} is {short(now[key])} and was not there"
            else:
                yield from _differences(before[key], now[key], inner)
    elif json.dumps(before) != json.dumps(now):  # .nan equals itself
        yield f"{path} was {short(before)} and is {short(now)}"
