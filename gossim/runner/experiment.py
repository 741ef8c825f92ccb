"""Run every arm of a scenario with every seed, through both planes, into tables."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from typing import TYPE_CHECKING, Any

from ..errors import InputError, RunError, told
from ..estimates.limits import refuse_the_impossible
from ..execute.planes import Gradients
from ..profiling import Stopwatch, Unwatched
from ..results import Results
from ..scenario.derived import message_bytes, parameter_bytes, steps_limit
from ..scenario.scenario import Scenario
from ..tables.run_directory import RunDirectory
from . import manifest as provenance
from .checkpoint import Checkpoints
from .elsewhere import Elsewhere, Home
from .identity import Identity
from .other_processes import OtherProcesses
from .pair import PairRunner, numeric, planes_of
from .pair_processes import Work
from .progress import NoProgress, Progress, pass_on_warnings
from .recording import Key, Recording
from .run_files import RunFiles

if TYPE_CHECKING:
    from .ranks import Ranks
    from .split_pairs import SplitRunner

CHECKPOINT_EVERY_S = 60.0
"""Default wall time between two checkpoints of an arm with a seed, in seconds."""


class Experiment:
    """A scenario that is ready to run. Everything that can be refused has been refused, and nothing was written.

    Without `gradients`, or with `problem: none`, only the clock runs. Without `limits`, a run may need more memory than
    the machine has, or take days. If tables are `stored`, long ones need no memory.
    """

    def __init__(
        self,
        scenario: Scenario,
        device: str | None = None,
        executor: str = "batched",
        gradients: bool = True,
        stopwatch: Stopwatch | None = None,
        limits: bool = True,
        stored: bool = False,
    ):
        self.watch = Unwatched() if stopwatch is None else stopwatch
        self.scenario = asked_for(scenario, device)
        if limits:
            refuse_the_impossible(self.scenario, gradients, stored)
        arms = self.scenario.arms
        self.executor, self.gradients = executor, gradients
        self.planes = planes_of(self.scenario, executor, gradients, stopwatch)
        plane, dims = numeric(self.planes), {}
        for name, arm in arms.items():
            with _naming(name):
                self.planes[name].check(arm, self.scenario.seeds)
                size_bytes = message_bytes(arm)
                arm.algorithm.check_size(arm, size_bytes)
                if arm.problem is not None and arm.problem.parameters() is None:
                    stated = arm.network is not None and arm.network.message_bytes is not None
                    dims[name] = (parameter_bytes(arm) if stated and gradients else size_bytes) * 8 // arm.number_bits
        if limits and dims:  # of these models it is not known how large they are until they are built
            refuse_the_impossible(self.scenario, gradients, stored, dims)
        self.recording = Recording(arms, self.scenario.metric_columns)
        self.runner = PairRunner(self.scenario, self.planes, self.watch)
        self.identity = Identity.of(self.scenario, gradients, executor)
        self.files: RunFiles | None = None
        self.manifest = provenance.manifest(
            sys.argv,
            plane.device,
            plane.device_name,
            self.scenario.seed,
            self.scenario.repeats,
            self.identity.inputs,
        ) | {"executor": executor}
        classes = {name: arm.problem.class_names() for name, arm in arms.items() if arm.problem and gradients}
        if any(classes.values()):
            self.manifest["classes"] = {name: names for name, names in classes.items() if names}

    def run(
        self,
        store: RunDirectory | None = None,
        progress: Progress | None = None,
        *,
        go_on: bool = False,
        jobs: int = 1,
        checkpoint_every_s: float = CHECKPOINT_EVERY_S,
        first_seed_ended: Callable[[], None] | None = None,
        elsewhere: Elsewhere | None = None,
        split: Ranks | None = None,
    ) -> Results:
        """Run everything. However it ends, `store` has what was recorded, and its manifest says how each arm and seed
        ended.

        Args:
            store: Where to write results, as arms and seeds end.
            progress: Called during the run.
            go_on: Whether to continue the unfinished run in `store` instead of starting again.
            jobs: How many arms and seeds run at the same time, in processes. The results do not depend on it.
            checkpoint_every_s: The wall time between two checkpoints of an arm with a seed, in seconds.
            first_seed_ended: Called once the tables in `store` hold all arms with the first seed, unless the run is
                about to end.
            elsewhere: A cluster on which arms and seeds run, instead of processes here. What is interrupted there
                starts again.
            split: The processes of torchrun, if they carry out each arm with a seed together. Arms in which a single
                worker learns, or none, still run `elsewhere`.

        Returns:
            The results.

        Raises:
            RunError: At the end, if an arm diverged or failed; immediately, if `store` cannot be written.
            InputError: If another process is writing to `store`.
        """
        progress = progress or NoProgress()
        with store.reserved() if store else nullcontext():
            files = self.files = self._files(store, first_seed_ended) if store else None
            with files.ending() if files else nullcontext(), self._saying_how_it_ends():
                for key in files.begin(go_on) if files else ():
                    progress.kept(*key)
                others = OtherProcesses(self._work(), self.scenario, self.recording, self.manifest, files, progress)
                if elsewhere and (whole := [key for key in self._todo() if not (split and self._can_be_split(key[0]))]):
                    others.run_elsewhere(whole, elsewhere, Home.of(self.identity, self.manifest["device"]))
                elif min(jobs, len(self._todo())) > 1:
                    others.run_here(self._todo(), jobs, checkpoint_every_s)
                runner = self._split_runner(split) if split and self._todo() else None
                for key in self._todo():
                    self._run_arm(key, files, progress, checkpoint_every_s, runner)
                if errors := [entry["error"] for entry in self.manifest["runs"] if "error" in entry]:
                    raise RunError("\n".join(errors))
        return self.results()

    def results(self) -> Results:
        """Return what has been recorded so far, arm by arm. Long tables on the disk are read on demand."""
        tables = self.files.tables() if self.files else self.recording.tables()
        return Results(scenario=self.scenario, manifest=self.manifest, **tables)

    def _files(self, store: RunDirectory, first_seed_ended: Callable[[], None] | None) -> RunFiles:
        digest = self.identity.digest(self.manifest["device"])
        return RunFiles(store, digest, self.scenario, self.manifest, self.recording, self.watch, first_seed_ended)

    def _todo(self) -> list[Key]:
        """Return the arms and seeds that have not ended, in the order in which they are run."""
        ended = {(entry["arm"], entry["seed"]) for entry in self.manifest["runs"]}
        every = [(name, seed) for seed in self.scenario.seeds for name in self.scenario.arms]
        return [key for key in every if key not in ended]

    def _run_arm(
        self,
        key: Key,
        files: RunFiles | None,
        progress: Progress,
        every_s: float,
        runner: PairRunner | SplitRunner | None = None,
    ) -> None:
        """Run one arm with one seed, by `runner` if there is one. Its entry in the manifest says how it ended."""
        name, seed = key
        arm, record = self.scenario.arms[name], self.recording.begin(name, seed, files.parts if files else None)
        saved = Checkpoints(files.parts, self.recording.order[name], name, seed, every_s) if files else None
        progress.arm(name, seed, arm, steps_limit(arm))
        entry: dict[str, Any] = {"arm": name, "seed": seed, "status": "failed"}
        self.manifest["runs"].append(entry)
        try:
            (runner or self.runner).run(record, entry, progress, saved)
        finally:
            progress.done(entry.get("error"))
        if files and saved:
            files.keep(entry, record.recorded())
        else:
            self.recording.end(name, seed, record.recorded())
        pass_on_warnings(progress, entry)
        if files and saved:
            files.look()
            saved.clear()

    def _can_be_split(self, name: str) -> bool:
        """Return whether several processes can share an arm: each needs workers of its own, which learn."""
        return isinstance(self.planes[name], Gradients) and self.scenario.arms[name].workers > 1

    def _split_runner(self, ranks: Ranks) -> SplitRunner:
        from .split_pairs import SplitRunner  # imports torch

        return SplitRunner(ranks, self._work(), Home.of(self.identity, self.manifest["device"]), self.watch)

    def _work(self) -> Work:
        """Return what every process needs to know, except where to store results."""
        own = self.identity.inputs if self.scenario.own_code() else None
        return Work(self.identity.scenario, self.executor, self.gradients, own)

    @contextmanager
    def _saying_how_it_ends(self) -> Iterator[None]:
        """Record in the manifest how the `with` block ends."""
        try:
            yield
        except KeyboardInterrupt:
            self.manifest["status"] = "interrupted"
            raise
        except BaseException as error:
            self.manifest |= {"status": "failed", "error": str(error) or type(error).__name__}
            raise
        else:
            self.manifest["status"] = "complete"
        finally:
            self.manifest["ended"] = provenance.now()


def asked_for(scenario: Scenario, device: str | None) -> Scenario:
    """Return the scenario to run, on `device` if one is given. Running it means trusting it. Raises ScenarioError."""
    own = scenario.trusted()
    return own if device is None else own.override({"device": device})


@contextmanager
def _naming(arm: str) -> Iterator[None]:
    """Add the name of an arm to every error within a `with` block."""
    try:
        yield
    except InputError as error:
        raise InputError(f"arm '{arm}': {error}") from None
    except (MemoryError, RuntimeError) as error:
        raise InputError(f"arm '{arm}': problem: cannot be set up: {told(error)}") from None
