"""The directory of a ranking.

It contains `rules.json`, and a file `BENCHMARK/ENTRANT.json` for each entry. That file stores the entrant's
configuration and input hashes (`asked`), its `score` once it has one, and the score after repeated tuning (`retuned`).
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable, Generator, Mapping, Sequence
from concurrent.futures import BrokenExecutor
from contextlib import closing
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Any

from ...errors import InputError, ProcessLost, RunError, located_error
from ...estimates.limits import processors
from ...estimates.machine import machine_bytes
from ...files.atomic import write_text
from ...files.guards import path_errors
from ...files.lock import locked
from ...runner.backends.processes import Pool, preload_packages, process_context
from ...scenario.input_hashes import inputs
from ...scenario.overrides import get_path, plain_copy
from ...scenario.scenario import Scenario
from ..candidates import LEARNING_RATE, Sections
from .entrants import TUNE, read_entrants
from .rules import Rules
from .rules_0_2 import ReleasedRules
from .score import LEADERS, Score, order
from .search import rejection

PROCESS_BYTES = 1.5e9
"""The memory to allow for each parallel process."""

SCORE, RETUNED = "score", "retuned"

Entry = tuple[str, str]
"""A benchmark and an entrant."""


def rules_in(out: Path, size: str, changes: Mapping[str, Any]) -> Rules:
    """Return the rules that are stored in `out`, or new ones if it is empty. Raises InputError if they conflict."""
    with path_errors(out):
        if not (out.exists() and any(out.glob("[!.]*"))):
            return Rules.of(size, changes)
        stored = _read(out / "rules.json")
    if stored.get("request") == {"size": size, "changes": plain_copy(changes)}:
        try:
            return Rules(**stored)
        except TypeError:
            raise InputError(f"{out / 'rules.json'}: is corrupt, or was written by a later version of gossim") from None
    if stored.keys() == {"tasks", "trial_seeds"} and ReleasedRules(**stored) == ReleasedRules.of(size, changes):
        return ReleasedRules(**stored)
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
        missing: The configuration and input hashes of each entry without a score.
        outdated: The entries whose stored results must be deleted first.
        work_s: The estimated CPU time of the missing entries.

    Raises:
        InputError: If an entrant is invalid, or the directory conflicts with it.
    """

    def __init__(self, out: Path, rules: Rules, arguments: Sequence[str], force: bool = False):
        self.out, self.rules, self.work_s = out, rules, 0.0
        self.outdated: set[Entry] = set()
        self.missing: dict[Entry, dict[str, Any]] = {}
        self.asked: dict[Entry, dict[str, Any]] = {}
        controls = {name for arms in rules.controls.values() for name in arms}
        entrants = read_entrants([argument for argument in arguments if argument not in controls])
        if taken := [name for name in entrants if name in controls]:
            raise InputError(f"{taken[0]}: is the name of a control; rename the entrant")
        checked: dict[str, Scenario] = {}
        for benchmark in rules.tasks:
            for name, arm in rules.entries(benchmark, entrants if arguments else None).items():
                scenario = checked[name] = checked.get(name) or self._checked(benchmark, name, arm)
                request = self.asked[benchmark, name] = {"arm": plain_copy(arm), "inputs": inputs(scenario)}
                is_forced = force and (name in entrants or name in arguments or not arguments)
                stored = {} if is_forced else _read(self._file((benchmark, name)))
                if (differs := stored.get("asked", request) != request) and get_path(stored, "score.spent"):
                    raise InputError(
                        f"{name} is in {out} with different settings or code; rename it, or replace it with --force"
                    )
                self.outdated |= {(benchmark, name)} if is_forced or differs else set()
                if differs or SCORE not in stored:
                    self.missing[benchmark, name] = request
                    self.work_s += rules.work_s(scenario.arms[name], scenario.repeats)

    def _checked(self, benchmark: str, name: str, arm: Sections) -> Scenario:
        data = self.rules.scenario(benchmark, name, arm)
        scenario = Scenario.parse(data, name)
        if type(get_path(arm, LEARNING_RATE) or 1) not in (int, float):
            raise InputError(f"{name}: {LEARNING_RATE} must be one number, the centre of the tuning grid")
        for key, values in arm.get(TUNE, {}).items():
            if error := next(filter(None, (rejection(data, {key: value}) for value in values)), None):
                raise InputError(f"{name}: {TUNE}: {error}")
        return scenario

    def complete(self, jobs: int | None, on_score: Callable[[str, str, Score, bool], None]) -> None:
        """Score the missing entries, and then repeat the tuning of the leaders.

        `on_score` receives the benchmark, the entrant, the score, and whether it is that of repeated tuning.
        """
        with path_errors(self.out):
            self.out.mkdir(parents=True, exist_ok=True)
        with locked(self.out):
            if not (self.out / "rules.json").exists():
                write_text(self.out / "rules.json", json.dumps(asdict(self.rules)))
            for (benchmark, name), request in self.missing.items():
                (self.out / benchmark).mkdir(exist_ok=True)
                if (benchmark, name) in self.outdated and (self.out / benchmark / name).exists():
                    shutil.rmtree(self.out / benchmark / name)
                write_text(self._file((benchmark, name)), json.dumps({"asked": request}))
            self._store(SCORE, dict.fromkeys(self.missing), jobs, on_score)
            if self.rules.RETUNES:
                self._store(RETUNED, self._to_retune(), jobs, on_score)

    def _to_retune(self) -> dict[Entry, Score | None]:
        """Return the first scores of the leaders that were asked for, and have not been tuned twice."""
        done = self.scores(RETUNED)
        return {
            (benchmark, standing.arm): scores[standing.arm]
            for benchmark, scores in self.scores().items()
            for standing in order(scores)[:LEADERS]
            if standing.reached and standing.arm not in done[benchmark] and (benchmark, standing.arm) in self.asked
        }

    def _store(
        self,
        key: str,
        todo: Mapping[Entry, Score | None],
        jobs: int | None,
        on_score: Callable[[str, str, Score, bool], None],
    ) -> None:
        devices = (data.get("device", "auto") for data in self.rules.tasks.values())
        jobs = min(jobs or int(min(processors(devices), machine_bytes() / PROCESS_BYTES)), len(todo))
        with closing(self._compute_scores(todo, jobs)) as scored:
            for entry, score in scored:
                write_text(self._file(entry), json.dumps(_read(self._file(entry)) | {key: score._asdict()}))
                on_score(*entry, score, key == RETUNED)

    def _compute_scores(self, todo: Mapping[Entry, Score | None], jobs: int) -> Generator[tuple[Entry, Score]]:
        """Yield the scores in order. Each uses one process, because its trials are computed as a batch."""
        pending = {
            entry: partial(_score, self.rules, *entry, self.asked[entry]["arm"], self.out.joinpath(*entry), first)
            for entry, first in todo.items()
        }
        if jobs < 2:
            yield from ((entry, score()) for entry, score in pending.items())
            return
        preload_packages(with_gradients=True)
        pool = Pool(jobs, process_context())
        try:
            futures = {entry: pool.submit(score) for entry, score in pending.items()}
            yield from ((entry, future.result()) for entry, future in futures.items())
        except BrokenExecutor:
            raise ProcessLost("a process died, possibly for lack of memory; try fewer --jobs") from None
        finally:
            pool.cancel()

    def scores(self, key: str = SCORE) -> dict[str, dict[str, Score]]:
        """Return the stored scores, or with `RETUNED` those after repeated tuning, by benchmark and entrant."""
        return {
            benchmark: {
                file.stem: _stored_score(file, stored[key])
                for file in sorted((self.out / benchmark).glob("*.json"))
                if key in (stored := _read(file))
            }
            for benchmark in self.rules.tasks
        }

    def unscored(self) -> int:
        """Return the number of entries in the directory that have been started, but have no score."""
        return sum(SCORE not in _read(file) for name in self.rules.tasks for file in (self.out / name).glob("*.json"))

    def _file(self, entry: Entry) -> Path:
        return self.out / entry[0] / f"{entry[1]}.json"


def _score(rules: Rules, benchmark: str, name: str, arm: Sections, folder: Path, first: Score | None) -> Score:
    """Tune and evaluate one entrant. A failure of its code becomes a score with an explanatory note."""
    try:
        return rules.score(benchmark, name, arm, folder, first)
    except (InputError, RunError, OSError, MemoryError):  # problems with the directory or the machine, not the entrant
        raise
    except Exception as error:  # an entrant's code may raise anything
        return Score(rules.scenario(benchmark, name, arm), {}, [], [located_error(error)])


def _stored_score(file: Path, fields: Any) -> Score:
    try:
        return Score(**fields)
    except TypeError:
        raise InputError(f"{file}: is corrupt; delete it") from None


def _read(file: Path) -> dict[str, Any]:
    try:
        return dict(json.loads(file.read_text(encoding="utf-8")))
    except FileNotFoundError:
        return {}
    except (ValueError, TypeError):
        raise InputError(f"{file}: is corrupt; delete it") from None
