"""The directory of a ranking.

It contains `rules.json`, and a file `BENCHMARK/ENTRANT.json` for each entry. That file stores the entrant's
configuration and input hashes (`asked`), and its results so far, under `score.KEYS`. `in_full` marks an entry that is
to get a `score` after its `screening`. Its `environment` has the package versions and the device type. Files of gossim
0.3 and earlier do not have that key.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Generator, Mapping, Sequence
from concurrent.futures import BrokenExecutor
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Any

from ...errors import InputError, ProcessLost, RunError, located_error
from ...estimates.device_choice import processors
from ...estimates.machine import machine_bytes
from ...files.atomic import atomic_path, delete, delete_drafts, make_folder, write_text
from ...files.guards import path_errors, require_replaceable
from ...files.json_files import damaged, read_mapping
from ...files.lock import locked
from ...plots.figure_files import save
from ...runner.backends.processes import Pool, preload_packages, process_context
from ...runner.task import environment_changes, list_changes, versions, warn_of_another_gossim
from ...scenario.input_hashes import inputs
from ...scenario.overrides import LEARNING_RATE, Sections, get_path, plain_copy
from ...scenario.scenario import Scenario
from ...scenario.warnings import log_warnings
from .base import BaseRules, Entry, Stage
from .chart import draw_chart
from .entrants import TUNE, read_entrants
from .page import ranking_page
from .rules import Rules
from .rules_0_2 import Rules02
from .rules_0_3 import Rules03
from .score import KEYS, SCORE, SCREENING, Score, Scores, Stored
from .trials import rejection

PROCESS_BYTES = 1.5e9
"""The memory to allow for each parallel process."""

IN_FULL = "in_full"
ENVIRONMENT = "environment"

PAGE = "ranking.html"
CHART = "ranking.png"

OnScore = Callable[[Stage, Entry, Score], None]


def rules_in(out: Path, size: str, changes: Mapping[str, Any]) -> BaseRules:
    """Return the rules that are stored in `out`, or new ones if it is empty. Raises InputError if they conflict."""
    with path_errors(out):
        if not (out.exists() and any(out.glob("[!.]*"))):
            return Rules.of(size, changes)
        stored = _read(out / "rules.json")
    if stored.get("request") == {"size": size, "changes": plain_copy(changes)}:
        try:
            return (Rules if "families" in stored else Rules03).from_stored(stored)
        except TypeError:
            raise InputError(f"{out / 'rules.json'}: is damaged, or was written by a later version of gossim") from None
    if stored.keys() == {"tasks", "trial_seeds"} and Rules02.from_stored(stored) == Rules02.of(size, changes):
        return Rules02.from_stored(stored)
    raise InputError(
        f"{out}: contains other files, or a ranking with different rules; repeat its --small and --set, or choose "
        "another directory with --out"
    )


class Ranking:
    """The directory of a ranking, and the runs that it still lacks.

    Args:
        out: The directory.
        rules: Its rules.
        arguments: The entrants as the command line names them, or nothing for the default ones.
        force: Whether to discard the stored results of these entrants.

    Attributes:
        in_full: For each entry that is asked for, whether it runs in full whatever its screening shows.
        missing: The configuration and input hashes of each entry that lacks the result that it is certain to get.
        outdated: The entries whose stored results must be deleted first.
        work_s: The estimated CPU time of the missing entries.

    Raises:
        InputError: If an entrant is invalid, or the directory conflicts with it or with the installed packages.
    """

    def __init__(self, out: Path, rules: BaseRules, arguments: Sequence[str], force: bool = False):
        self.out = out
        self.rules = rules
        self.work_s = 0.0
        self._pool: Pool | None = None
        self.outdated: set[Entry] = set()
        self.missing: dict[Entry, dict[str, Any]] = {}
        self.asked: dict[Entry, dict[str, Any]] = {}
        self.in_full: dict[Entry, bool] = {}
        controls = {name for arms in rules.controls.values() for name in arms}
        entrants = read_entrants([argument for argument in arguments if argument not in controls])
        for name in entrants:
            if name in controls:
                raise InputError(f"{name}: is the name of a control; rename the entrant")
        checked: dict[str, Scenario] = {}
        for benchmark in rules.benchmarks:
            for name, arm in rules.entries(benchmark, entrants if arguments else None).items():
                if name not in checked:
                    checked[name] = self._checked(benchmark, name, arm)
                is_selected = not arguments or name in entrants or name in arguments
                self.in_full[benchmark, name] = bool(arguments) or not rules.is_screened(name)
                self._add((benchmark, name), arm, checked[name], is_forced=force and is_selected)
        self._require_same_environment()

    def _add(self, entry: Entry, arm: Sections, scenario: Scenario, is_forced: bool) -> None:
        """Record that an entry is asked for, and whether it is missing or outdated."""
        benchmark, name = entry
        request = {"arm": plain_copy(arm), "inputs": inputs(scenario)}
        self.asked[entry] = request
        stored = {} if is_forced else _read(self._file(entry))
        differs = stored.get("asked", request) != request
        if differs and any(get_path(stored, f"{key}.spent") for key in KEYS):
            raise InputError(
                f"{name} is in {self.out} with different settings or code; rename it, or replace it with --force"
            )
        if is_forced or differs:
            self.outdated.add(entry)
        if differs or (SCORE if self.in_full[entry] else SCREENING) not in stored:
            self.missing[entry] = request
            self.work_s += self.rules.work_s(benchmark, scenario.arms[name], scenario.repeats, self.in_full[entry])

    def _require_same_environment(self) -> None:
        """Raise InputError if scores that are kept come from other packages, or from another device than new ones.

        As for runs, another version of gossim only causes a warning, and finished work can be shown on any device.
        """
        kept = {entry: stored for entry, stored in self._stored().items() if entry not in self.outdated}
        has_work = bool(self.missing or self._next_stage())
        changes: list[str] = []
        names: set[str] = set()
        has_unknown = False
        for entry, stored in kept.items():
            if not _has_result(stored):
                continue
            if ENVIRONMENT not in stored:
                has_unknown = True
                continue
            device = self._device(entry[0]) if has_work else None
            try:
                differences = environment_changes(stored[ENVIRONMENT], versions(), device)
            except (KeyError, TypeError, AttributeError):
                raise damaged(self._file(entry), f"its `{ENVIRONMENT}` is invalid") from None
            warn_of_another_gossim(self.out, stored[ENVIRONMENT])
            changes += differences
            if differences:
                names.add(entry[1])
        if changes:
            raise InputError(
                f"{self.out}: holds scores that cannot be compared with new ones: "
                f"{list_changes(list(dict.fromkeys(changes)))}; choose another directory with --out, or replace them "
                f"with --force and these entrants: {' '.join(sorted(names))}"
            )
        if has_unknown and has_work:
            advice = "if they have changed since, use --force"
            log_warnings(
                [f"{self.out}: an earlier version wrote scores without recording packages and device; {advice}"]
            )

    def _device(self, benchmark: str) -> str:
        """Return the type of the device on which a benchmark runs here."""
        name: str = self.rules.benchmarks[benchmark].get("device", "auto")
        if name == "cpu":
            return name
        from ...problems.device import device_named  # imports torch

        return device_named(name).type

    def _checked(self, benchmark: str, name: str, arm: Sections) -> Scenario:
        data = self.rules.scenario(benchmark, name, arm)
        scenario = Scenario.parse(data, name)
        if type(get_path(arm, LEARNING_RATE) or 1) not in (int, float):
            raise InputError(f"{name}: {LEARNING_RATE} must be one number, the centre of the tuning grid")
        for key, values in arm.get(TUNE, {}).items():
            for value in values:
                error = rejection(data, {key: value})
                if error:
                    raise InputError(f"{name}: {TUNE}: {error}")
        return scenario

    def complete(self, jobs: int | None, on_score: OnScore) -> None:
        """Run the stages that the rules still require, and write the page.

        After a failure or Ctrl-C, the page has the scores so far, and says how many are missing.
        """
        with path_errors(self.out):
            make_folder(self.out)
        with locked(self.out):
            self._begin()
            try:
                self._run_stages(jobs, on_score)
            except BaseException:
                with suppress(OSError):  # the first error names the cause
                    self._write_page()
                raise
            self._write_page()

    def _begin(self) -> None:
        """Discard the page and the outdated results, and record the missing entries."""
        for benchmark, name in self.missing:
            require_replaceable(self.out / benchmark, self.out / benchmark / name)
        environments = {name: {"versions": versions(), "device": self._device(name)} for name, _ in self.missing}
        delete_drafts(self.out, *(self.out / benchmark for benchmark in self.rules.benchmarks))
        if not (self.out / "rules.json").exists():
            _write(self.out / "rules.json", self.rules.to_stored())
        if self.missing:
            delete(self.out / PAGE, self.out / CHART)
        for entry, request in self.missing.items():
            make_folder(self._file(entry).parent)
            if entry in self.outdated:
                delete(self.out.joinpath(*entry))
            elif _has_result(_read(self._file(entry))):
                continue
            _write(self._file(entry), {"asked": request, ENVIRONMENT: environments[entry[0]]})

    def _write_page(self) -> None:
        results = self.results()
        if not any(results[SCORE].values()):
            return
        with atomic_path(self.out / CHART, lasting=True) as draft:
            save(draw_chart(self.rules, results[SCORE]), draft)
            chart = draft.read_bytes()
        write_text(self.out / PAGE, ranking_page(self.rules, results, chart, self.unscored()), lasting=True)

    def _next_stage(self) -> Stage | None:
        return self.rules.next_stage(self.in_full, self.results())

    def _run_stages(self, jobs: int | None, on_score: OnScore) -> None:
        """Run all stages. They share their processes, which take seconds to start."""
        if not jobs:
            devices = (data.get("device", "auto") for data in self.rules.benchmarks.values())
            jobs = int(min(processors(devices), machine_bytes() / PROCESS_BYTES))
        try:
            while stage := self._next_stage():
                self._store(stage, jobs, on_score)
        finally:
            if self._pool:
                self._pool.cancel()
                self._pool = None

    def _store(self, stage: Stage, jobs: int, on_score: OnScore) -> None:
        for entry in stage.entries:
            stored = _read(self._file(entry))
            if stage.key == SCORE and SCREENING in stored:
                _write(self._file(entry), stored | {IN_FULL: True})
        with closing(self._compute_scores(stage, jobs)) as scored:
            for entry, score in scored:
                _write(self._file(entry), _read(self._file(entry)) | {stage.key: score._asdict()})
                on_score(stage, entry, score)

    def _compute_scores(self, stage: Stage, jobs: int) -> Generator[tuple[Entry, Score]]:
        """Yield the scores in order. Each uses one process, because its trials are computed as a batch."""
        pending = {}
        for entry in stage.entries:
            earlier = _results_in(self._file(entry), _read(self._file(entry)))
            arm = self.asked[entry]["arm"]
            pending[entry] = partial(_score, self.rules, stage.key, entry, arm, self.out.joinpath(*entry), earlier)
        if min(jobs, len(pending)) < 2:
            yield from ((entry, score()) for entry, score in pending.items())
            return
        if self._pool is None:
            preload_packages(with_gradients=True)
            self._pool = Pool(jobs, process_context())
        try:
            futures = {entry: self._pool.submit(score) for entry, score in pending.items()}
            yield from ((entry, future.result()) for entry, future in futures.items())
        except BrokenExecutor:
            raise ProcessLost("a process died, possibly for lack of memory; try fewer --jobs") from None

    def results(self) -> Stored:
        """Return the stored results."""
        results: dict[str, dict[str, dict[str, Score]]] = {}
        for key in KEYS:
            results[key] = {benchmark: {} for benchmark in self.rules.benchmarks}
        for (benchmark, name), stored in self._stored().items():
            for key, score in _results_in(self._file((benchmark, name)), stored).items():
                results[key][benchmark][name] = score
        return results

    def unscored(self) -> int:
        """Return the number of entries in the directory that have been started, but lack a result."""
        unscored = (stored for stored in self._stored().values() if SCORE not in stored)
        return sum(SCREENING not in stored or IN_FULL in stored for stored in unscored)

    def _stored(self) -> dict[Entry, dict[str, Any]]:
        """Return the content of each entry's file. Hidden files are temporary."""
        return {
            (benchmark, file.stem): _read(file)
            for benchmark in self.rules.benchmarks
            for file in sorted((self.out / benchmark).glob("[!.]*.json"))
        }

    def _file(self, entry: Entry) -> Path:
        return self.out / entry[0] / f"{entry[1]}.json"


def _score(rules: BaseRules, key: str, entry: Entry, arm: Sections, folder: Path, earlier: Scores) -> Score:
    """Compute one result of an entry. A failure of its code becomes a score with an explanatory note."""
    try:
        return rules.run(key, *entry, arm, folder, earlier)
    except (InputError, RunError, OSError, MemoryError):  # problems with the directory or the machine, not the entrant
        raise
    except Exception as error:  # an entrant's code may raise anything
        return Score(rules.scenario(*entry, arm), {}, [], [located_error(error)])


def _has_result(stored: Mapping[str, Any]) -> bool:
    return any(key in stored for key in KEYS)


def _results_in(file: Path, stored: Mapping[str, Any]) -> dict[str, Score]:
    try:
        return {key: Score(**stored[key]) for key in KEYS if key in stored}
    except TypeError:
        raise damaged(file, "its score is invalid") from None


def _read(file: Path) -> dict[str, Any]:
    return read_mapping(file) if os.path.exists(file) else {}


def _write(file: Path, content: Mapping[str, Any]) -> None:
    write_text(file, json.dumps(content), lasting=True)
