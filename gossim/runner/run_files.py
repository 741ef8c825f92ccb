"""Write the files of a run: each arm and seed when it ends, the tables now and then, and how everything ended."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

from ..errors import RunError
from ..profiling import Stopwatch, Unwatched
from ..scenario.scenario import Scenario
from ..signals import undisturbed
from ..tables.columns import TABLES
from ..tables.parts import Part, RecordedTables
from ..tables.run_directory import RunDirectory
from . import manifest as provenance
from .identity import stored_digest
from .pair import has_ended
from .recording import Key, Recording

WRITING = 9
"""After writing the tables, wait at least this many times as long before they are written again."""


NEAR_S = 5.0
"""If the run ends in fewer seconds than this, results of the first seed alone are not shown any more."""


class RunFiles:
    """Writes what a run records into its directory. At the end, the manifest says how the run ended.

    Args:
        store: The directory, which is reserved for this run.
        identity: A digest of what decides the run's numbers.
        scenario: The scenario that runs.
        manifest: The manifest of the run. The run adds entries for arms and seeds that have ended.
        recording: The tables, which the run fills.
        watch: The stopwatch of the run.
        first_seed_ended: Called once the tables hold all arms with the first seed, unless the run is about to end.
    """

    def __init__(
        self,
        store: RunDirectory,
        identity: str,
        scenario: Scenario,
        manifest: dict[str, Any],
        recording: Recording,
        watch: Stopwatch | Unwatched,
        first_seed_ended: Callable[[], None] | None = None,
    ):
        self.store, self.parts = store, store.parts(identity)
        self.scenario, self.manifest, self.recording, self.watch = scenario, manifest, recording, watch
        self.first_seed_ended = first_seed_ended
        self._written = False  # whether the tables hold all results
        self._due_s = 0.0  # when the tables may be written again
        self._begun, self._begun_s, self._taken_up = False, time.monotonic(), 0

    def begin(self, go_on: bool) -> list[Key]:
        """Prepare the directory for a new run, or to continue one.

        Returns the arms and seeds that have already ended.
        """
        with self.watch.share("writing"), undisturbed():
            if go_on:
                self._take_up()
            else:
                self.store.begin(self.scenario, self.manifest, self.recording.pieces())
            self._begun = True
        return [(entry["arm"], entry["seed"]) for entry in self.manifest["runs"]]

    def _take_up(self) -> None:
        before = self.store.begun or {}
        self.parts = self.store.parts(stored_digest(self.store, before))
        for seed in self.scenario.seeds:
            for place, name in enumerate(self.scenario.arms):
                if part := self.parts.load(place, name, seed):
                    self.recording.end(name, seed, part.recorded, self.parts.ended(place, seed))
                    self.manifest["runs"].append(part.entry)
        self._taken_up = self.manifest["recorded"] = len(self.manifest["runs"])
        self.manifest["started"] = before.get("started") or self.manifest["started"]
        self.manifest["resumed"] = [*before.get("resumed", []), provenance.now()]
        self._keep_versions(before)
        self.store.go_on(self.manifest, self.recording.pieces())

    def _keep_versions(self, before: Mapping[str, Any]) -> None:
        """Keep the versions with which the run began, because `stored_digest` depends on them.

        Only that of gossim can be another one now.
        """
        own = self.manifest["versions"]
        begun = self.manifest["versions"] = before.get("versions", own)
        if later := {*before.get("continued_by", []), own.get("gossim")} - {begun.get("gossim")}:
            self.manifest["continued_by"] = sorted(later)

    def keep(self, entry: dict[str, Any], recorded: RecordedTables) -> None:
        """Store an arm and seed that have ended. Raises RunError if this is impossible."""
        name, seed = entry["arm"], entry["seed"]
        place = self.recording.order[name]
        with self._telling(), self.watch.share("writing"):
            self.parts.save(place, Part(entry, recorded))
        self.recording.end(name, seed, recorded, self.parts.ended(place, seed))

    def look(self) -> None:
        """Write the tables after arms and seeds have ended.

        This is skipped if it would take more than a tenth of the time, or if all have ended and `ending` is about to
        write them.
        """
        if len(self.manifest["runs"]) == len(self.scenario.arms) * self.scenario.repeats:
            return
        begun_s = time.monotonic()
        tell = self._is_time_for_the_first_seed()
        if tell or begun_s >= self._due_s:
            self.write()
            self._due_s = time.monotonic() + WRITING * (time.monotonic() - begun_s)
        if tell and self.first_seed_ended:
            self.first_seed_ended()
            self.first_seed_ended = None

    def _is_time_for_the_first_seed(self) -> bool:
        runs, of_all = self.manifest["runs"], len(self.scenario.arms) * self.scenario.repeats
        if self.first_seed_ended is None or len(runs) == self._taken_up:
            return False
        if sum(entry["seed"] == self.scenario.seed for entry in runs) < len(self.scenario.arms):
            return False
        each_s = (time.monotonic() - self._begun_s) / (len(runs) - self._taken_up)
        return (of_all - len(runs)) * each_s > NEAR_S

    def write(self) -> None:
        """Write the current tables and the manifest.

        Raises RunError if this is impossible. The earlier files then stay, and the manifest fits them.
        """
        with self._telling(), self.watch.share("writing"):
            runs = len(self.manifest["runs"])
            self._written = False
            files = self.store.write({**self.manifest, "recorded": runs}, self.recording.pieces())
            self.manifest |= {"recorded": runs, "files": files}
            self._written = True

    @contextmanager
    def ending(self) -> Iterator[None]:
        """Call `begin`, and write the tables however the `with` block ends.

        If they are complete, the files for continuing the run are deleted.
        """
        try:
            yield
        finally:
            with undisturbed():
                if self._begun:
                    self._end()

    def _end(self) -> None:
        self.write()
        runs = self.manifest["runs"]
        if len(runs) == len(self.scenario.arms) * self.scenario.repeats and all(map(has_ended, runs)):
            self.parts.clear()

    def tables(self) -> dict[str, Any]:
        """The tables of a run that has ended: in memory, or on the disk if they are too long."""
        if self._written and self.recording.is_long:
            return {name: self.store.table(name) for name in TABLES}
        return self.recording.tables()

    @contextmanager
    def _telling(self) -> Iterator[None]:
        """Raise RunError if a `with` block cannot write to the disk, and record it in the manifest if possible."""
        try:
            yield
        except OSError as error:
            told = f"{self.store.path}: cannot be written: {error.strerror or error}"
            self.manifest |= {"status": "failed", "error": told}
            with suppress(OSError):
                self.store.write_manifest({**self.manifest, "runs": self.manifest["runs"][: self.manifest["recorded"]]})
            raise RunError(told) from None
