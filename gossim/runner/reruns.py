"""Where a command stores its run after an edit, and which stored runs it may take tasks from.

A stored run is never changed. Either the new run gets the next numbered directory, or the stored one moves into
`earlier/`. The new run then starts like any other, and `reuse` supplies the tasks that the edit has not affected.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any, Literal, NamedTuple

from ..errors import InputError
from ..files.atomic import delete, delete_drafts, write_text
from ..files.json_files import read_mapping
from ..files.trust import Trust, trusting
from ..formatting import shell_line
from ..process.copies import SUFFIX
from ..scenario.code_hashes import locate
from ..scenario.input_hashes import changed_inputs, changed_weights, initial_weights
from ..scenario.loaded_files import current_digests, files_of, own_packages
from ..scenario.scenario import Scenario
from ..tables.earlier_runs import earlier_runs, finish_moving, move_to_earlier
from ..tables.run_directory import SUPERSEDED, TRIALS, RunDirectory
from .manifest import has_results, stale_dependencies, stored_record
from .task import Identity, differences, list_changes, versions

SEARCH = "search.json"
"""The file among the trials with what was requested, because the scenario of the run has the chosen values."""

COPY = re.compile(rf'(?<=")[\w.]+:\w+{SUFFIX.pattern}')
"""The name of a copied object in JSON."""

CONTROLS = {"tuned": "the controls"}
"""The search of `run --controls`."""


class Edit(NamedTuple):
    """How a request differs from a stored run. An `addition` may take its directory, and a `change` may not."""

    kind: Literal["none", "unknown", "addition", "change"]
    changes: list[str]


@dataclass
class Rerun:
    """A request to run or to tune a scenario in a place that may hold runs already.

    Attributes:
        scenario: The scenario as the user gave it.
        out: The directory. `settle` may replace it with a numbered one.
        is_default: Whether gossim has chosen that directory, so that it may choose another.
        search: The options of the search that precedes the run, if there is one.
        sources: The runs whose tasks may be reused, which `settle` finds.
        note: What `settle` has done, for the user.
    """

    scenario: Scenario
    out: Path
    is_default: bool = False
    search: Mapping[str, Any] | None = None
    gradients: bool = True
    executor: str = "batched"
    sources: list[RunDirectory] = field(default_factory=list, init=False)
    note: str = field(default="", init=False)

    @cached_property
    def identity(self) -> Identity:
        return Identity.of(self.scenario, self.gradients, self.executor)

    def settle(self, force: bool, check: Callable[[], object]) -> None:
        """Choose the directory, and make room in it. `check` raises InputError before anything moves."""
        existing = self._existing()
        for path in existing:
            finish_moving(RunDirectory(path))
        edits = {path: self._edit(RunDirectory(path)) for path in existing}
        latest = {edit.kind: path for path, edit in edits.items()}
        if force or "none" in latest:
            self.out = latest.get("none", self.out)
        elif "addition" in latest:
            path = latest["addition"]
            check()
            kept = move_to_earlier(RunDirectory(path))
            self.out = path
            self.note = f"{path}: {list_changes(edits[path].changes)}. The earlier results are kept in {kept}."
        elif "change" in latest and self.is_default:
            path = latest["change"]
            self.out = latest.get("unknown") or self._next_number()
            command = shell_line(["gossim", "plot", str(self.out), "--compare", str(path)])
            changes = list_changes(edits[path].changes)
            self.note = f"Changed since {path}: {changes}. This run is {self.out}. To compare them:\n  {command}"
        others = [path for path in reversed(existing) if path != self.out]
        others += [run for path in reversed(existing) for run in earlier_runs(path)]
        if force:
            self._supersede(others)
        else:
            self.sources = [RunDirectory(path) for path in others if _may_supply(path)]

    def record_search(self) -> None:
        """Store the request beside its finished trials."""
        folder = self.out / TRIALS
        if self.search is not None and folder.is_dir():
            request = {"scenario": self.identity.scenario, "inputs": self.identity.inputs, "options": self.search}
            text = json.dumps(request, indent=2) + "\n"
            with suppress(OSError):
                if (folder / SEARCH).read_text(encoding="utf-8") == text:
                    return
            if os.access(folder, os.W_OK):  # a finished search may be repeated in a read-only directory
                with RunDirectory(self.out).reserved():
                    delete_drafts(folder)
                    write_text(folder / SEARCH, text, lasting=True)

    def _existing(self) -> list[Path]:
        """Return the directory and its numbered successors, as far as they exist, in order."""
        paths = [self.out] if os.path.isdir(self.out) else []
        if self.is_default and os.path.isdir(self.out.parent):
            numbered = re.compile(rf"{re.escape(self.out.name)}-[1-9][0-9]*")
            names = sorted(filter(numbered.fullmatch, os.listdir(self.out.parent)), key=lambda name: (len(name), name))
            successors = (self.out.with_name(name) for name in names)
            paths += [path for path in successors if _is_usable(path)]
        return paths

    def _next_number(self) -> Path:
        number = 2
        while os.path.lexists(f"{self.out}-{number}"):
            number += 1
        return Path(f"{self.out}-{number}")

    def _supersede(self, others: list[Path]) -> None:
        for path in others:
            if _may_supply(path) and os.access(path, os.W_OK):
                write_text(path / SUPERSEDED, "")
        if os.path.isfile(self.out / SUPERSEDED):
            delete(self.out / SUPERSEDED)

    def _edit(self, directory: RunDirectory) -> Edit:
        try:
            manifest = directory.begun
            if manifest is None or not (has_results(directory, manifest) or _has_diverged(manifest)):
                return Edit("unknown", [])
            stored = Identity.stored(directory, manifest)
            options = None
            if self.search is not None:
                request = read_mapping(directory.checked_path(f"{TRIALS}/{SEARCH}"))
                with trusting(Trust(imports=False, files=False)):  # this adds the keys of later versions
                    requested = Scenario.parse(request["scenario"])
                stored = stored._replace(scenario=requested.to_data(), inputs=request["inputs"])
                options = request["options"]
        except (InputError, KeyError):  # the command itself reports a damaged run, and resumes an unfinished search
            return Edit("unknown", [])
        changed_options = list(differences(options, self.search))
        changes = self.identity.changes(stored) or stale_dependencies(directory.path, manifest, self.scenario)
        if not changes and list(stored.scenario["arms"]) != list(self.scenario.arms):
            changes = ["the order of the arms has changed"]
        if not (changes or changed_options):
            return Edit("none", [])
        is_addition = not changed_options and self._only_adds(stored) and not self._reads_from(directory)
        is_addition = is_addition and all(map(_belongs_to_caller, self._changed_code(directory, manifest, stored)))
        return Edit("addition" if is_addition else "change", [*changes, *changed_options])

    def _only_adds(self, stored: Identity) -> bool:
        """Return whether the scenario differs at most by its title, its objects, and further seeds and arms."""
        before, now = (json.loads(COPY.sub("object", json.dumps(each.scenario))) for each in (stored, self.identity))
        now["title"] = before["title"]
        now["repeats"] = min(now["repeats"], before["repeats"])
        now["arms"] = {name: arm for name, arm in now["arms"].items() if name in before["arms"]}
        return not self.identity._replace(scenario=now, inputs={}).changes(stored._replace(scenario=before, inputs={}))

    def _reads_from(self, directory: RunDirectory) -> bool:
        """Return whether the scenario needs a model of the stored run, which must then stay where it is."""
        starts = (arm.problem.start_from for arm in self.scenario.arms.values() if arm.problem)
        return any(directory.model_files.holds(Path(start)) for start in starts if start)

    def _changed_code(self, directory: RunDirectory, manifest: Mapping[str, Any], stored: Identity) -> Iterator[str]:
        """Yield the inputs, the loaded files and the models of a stored run that have changed."""
        is_extended = self.identity.scenario["arms"].keys() != stored.scenario["arms"].keys()
        for name in changed_inputs(stored.inputs, self.identity.inputs):
            if name in stored.inputs or not is_extended:
                yield name
        if own_packages(self.scenario):
            files = files_of(stored_record(directory.path, manifest))
            yield from changed_inputs(files, current_digests(files))
        weights = initial_weights(self.scenario, self.scenario.seeds) if self.identity.with_gradients else {}
        for name, fingerprint in weights.items():
            if changed_weights(manifest.get("initial_weights") or {}, {name: fingerprint}):
                yield name


def _has_diverged(manifest: Mapping[str, Any]) -> bool:
    return any(entry["status"] == "diverged" for entry in manifest["runs"])


def _belongs_to_caller(name: str) -> bool:
    """Return whether an input is the calling script or notebook, something that it defines, or an object."""
    script = locate("__main__")
    is_script = script is not None and name in (script.name, str(script))
    return is_script or name == "__main__" or "__main__:" in name or bool(SUFFIX.search(name))


def _is_usable(path: Path) -> bool:
    try:
        RunDirectory(path).require_usable()
    except InputError:
        return False
    return True


def _may_supply(path: Path) -> bool:
    """Return whether a run may supply tasks. Another version of gossim may have computed other results."""
    try:
        written_by = RunDirectory(path).manifest().get("versions") or {}
    except InputError:
        return False
    return written_by.get("gossim") == versions()["gossim"] and not os.path.lexists(path / SUPERSEDED)
