"""What decides the numbers of a run, and what has changed since an earlier one."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from ..errors import InputError
from ..files.trust import Trust, trusting
from ..scenario.scenario import Scenario, load
from ..scenario.yaml_file import read
from ..schema.violations import short
from ..tables.run_directory import RunDirectory
from .code_hashes import EDITED, IN_NO_FILE
from .input_hashes import inputs
from .manifest import of_others, versions

MANY = 5
"""The most changes that are listed individually."""


class Identity(NamedTuple):
    """Two runs with the same identity have the same tables.

    `scenario` is the resolved scenario, `inputs` has the digests of the files that it names, and `versions` those of
    the packages. `learns` says whether there are gradients, and `executor` is the name of their executor. The number of
    processes and of checkpoints does not matter.
    """

    scenario: Mapping[str, Any]
    inputs: Mapping[str, str]
    versions: Mapping[str, str]
    learns: bool
    executor: str

    @classmethod
    def of(cls, scenario: Scenario, gradients: bool = True, executor: str = "batched") -> Identity:
        """Return the identity of a run of `scenario` that would start now."""
        learns = gradients and any(arm.problem is not None for arm in scenario.arms.values())
        return cls(scenario.to_data(), inputs(scenario), versions(), learns, executor)

    @classmethod
    def stored(cls, store: RunDirectory, manifest: Mapping[str, Any]) -> Identity:
        """Return the identity of the run in `store`, from its manifest. Raises InputError.

        This imports and opens nothing that its scenario names.
        """
        with trusting(Trust(imports=False, files=False)):
            scenario = load(store.own("scenario.yaml"))
        learns = manifest.get("device", "none") != "none"
        executor = manifest.get("executor", "batched")
        return cls(scenario.to_data(), manifest.get("inputs", {}), manifest.get("versions", {}), learns, executor)

    def digest(self, device: str) -> str:
        """Return a text that differs for every other identity and kind of device.

        The files of unfinished runs state it, so it must stay the same in every later version: see `stored_digest`.
        """
        return hashlib.sha256(json.dumps([*self, device], sort_keys=True).encode()).hexdigest()

    def changes(self, before: Identity) -> list[str]:
        """Describe the differences from an earlier identity, key by key. The version of gossim does not count."""
        found = [*_differences(before.scenario, self.scenario)]
        if before.learns != self.learns:
            found.append(f"there are {'gradients' if self.learns else 'no gradients'} now")
        if before.executor != self.executor:
            found.append(f"executor was {before.executor} and is {self.executor}")
        found += changed_inputs(before.inputs, self.inputs)
        packages = of_others(before.versions), of_others(self.versions)
        found += [f"version of {change}" for change in _differences(*packages)]
        return found


def stored_digest(store: RunDirectory, manifest: Mapping[str, Any]) -> str:
    """Return the digest that the files of the unfinished run in `store` state. Raises InputError.

    It is that of the scenario as it is written there, with the keys and defaults of the version that began the run. A
    later version may have more keys. Whether it would compute the same is for `changes` to say: a new key has its
    default in both scenarios, and a default that has changed is a difference.
    """
    with trusting(Trust(imports=False, files=False)):
        written = Identity.stored(store, manifest)._replace(scenario=read(store.own("scenario.yaml")))
    return written.digest(manifest.get("device", "none"))


def changed_inputs(before: Mapping[str, str], now: Mapping[str, str]) -> list[str]:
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


def refuse_other_process(before: Mapping[str, str], now: Mapping[str, str]) -> None:
    """Raise InputError if another process on this machine has other `inputs`, because its results would be others."""
    typed = {"__main__": ""}  # such code has no digest, but was sent there
    if changes := changed_inputs({**before, **typed}, {**now, **typed}):
        raise InputError(
            f"not the same in every process: {told_changes(changes)}; each process imports your modules itself, and "
            "not what was changed in them in Python: write that into their files or the scenario, or use jobs=1"
        )


def told_changes(changes: list[str]) -> str:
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
