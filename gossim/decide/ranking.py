"""A ranking: every entrant is tuned on every task with the same budget, and then runs on new seeds.

The directory has `rules.json`, and a tuned run in `TASK/ENTRANT`. Beside that, `ENTRANT.json` holds what was asked and,
once it has ended, its `Score`.
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable, Generator, Mapping
from concurrent.futures import BrokenExecutor
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from ..analysis.search import NoValueWorks
from ..errors import InputError, ProcessLost, RunError, located_error
from ..estimates.cost import cost
from ..estimates.machine import cores, machine_bytes
from ..files.atomic import write_text
from ..files.guards import path_errors
from ..files.lock import locked
from ..runner.backends.processes import Pool, preload_packages, process_context
from ..runner.run import run
from ..runner.tune import tune
from ..scenario.arm import Arm
from ..scenario.input_hashes import inputs
from ..scenario.overrides import get_path, merged_arm, plain_copy, set_path
from ..scenario.scenario import Scenario
from ..scenario.yaml_file import read_scenario
from ..schema.violations import violations
from ..settings import Settings
from .candidates import RATE, Sections, error_summary, two_digits, with_timeout
from .standings import spent_to_target

FACTORS = [2.0**power for power in range(-4, 5)]

MEASURES = {"time_s": "time", "gradient_steps": "steps", "bytes_sent": "bytes"}

PROBES, TIMEOUT_S, LONGEST_S_PER_STEP = 64, 1.0, 1.0
"""The probes of a run, the wait for a worker that has failed, and the pace below which a run counts as stuck."""
PROCESS_BYTES = 1.5e9

SLOWER = 1.8
"""What a tuned run takes, with its probes and files, beside the estimate for its steps: measured on the small ranking.
"""


class Rules(NamedTuple):
    """The scenario of each of the `tasks`, without arms, and the number of seeds on which rates are tried."""

    tasks: dict[str, Sections]
    trial_seeds: int

    @classmethod
    def of(cls, size: str, changes: Mapping[str, Any]) -> Rules:
        stated, tasks = read_scenario(Path(__file__).with_name("tasks.yaml")), {}
        for task, own in stated["tasks"].items():
            tasks[task] = plain_copy(stated["shared"])
            for key, value in [*stated["sizes"][size]["set"].items(), *own.items(), *changes.items()]:
                set_path(tasks[task], key, value, "--set")
            plain = {"algorithm": {"name": "gosgd_push", "push_probability": 0}}
            checked = Scenario.parse(tasks[task] | {"probe": {"every_s": 1}, "arms": {"any": plain}}, f"task {task}")
            if not (checked.target and checked.until.gradient_steps and checked.repeats > 1):
                raise InputError("--set: a ranking needs a target, until.gradient_steps and at least 2 repeats")
        return cls(tasks, stated["sizes"][size]["trial_seeds"])

    def scenario(self, task: str, name: str, arm: Sections) -> Sections:
        data, arm = plain_copy(self.tasks[task]), plain_copy(arm)
        data["optimizer"] |= arm.pop("optimizer", {})
        if data.get("faults"):
            arm["algorithm"] = with_timeout(arm["algorithm"], TIMEOUT_S)
        data["until"].setdefault("time_s", data["until"]["gradient_steps"] * LONGEST_S_PER_STEP)
        return {**data, "probe": {"every_s": data["until"]["time_s"] / PROBES}, "arms": {name: arm}}


class Score(NamedTuple):
    """How one entrant did on one task.

    Attributes:
        scenario: What ran on the new seeds.
        spent: For each of `MEASURES`, what each seed took to the target, or NaN. Empty if it cannot run.
        curves: For each seed, the times of the probes and the measure of the target.
        notes: Why it cannot run, what broke down, and warnings.
    """

    scenario: Sections
    spent: dict[str, list[float]]
    curves: list[list[list[float]]]
    notes: list[str]


class Ranking:
    """The directory of a ranking, and what is `missing` there for these entrants. Raises InputError."""

    def __init__(self, out: Path, rules: Rules, entrants: Mapping[str, Sections], force: bool = False):
        self.out, self.rules = out, rules
        self.outdated: set[tuple[str, str]] = set()
        self.missing: dict[tuple[str, str], dict[str, Any]] = {}
        self.work_s = 0.0
        with path_errors(out):
            if out.exists() and any(out.glob("[!.]*")) and _read(out / "rules.json") != rules._asdict():
                raise InputError(f"{out}: holds other files, or a ranking by other rules; choose another with --out")
        for name, arm in entrants.items():
            first = Scenario.parse(rules.scenario(next(iter(rules.tasks)), name, arm), name)
            if type(get_path(arm, RATE) or 1) not in (int, float):
                raise InputError(f"{name}: {RATE} must be one number, the middle of those that are tried")
            asked = {"arm": plain_copy(arm), "inputs": inputs(first)}
            for task in rules.tasks:
                stored = {} if force else _read(out / task / f"{name}.json")
                if (differs := stored.get("asked", asked) != asked) and get_path(stored, "score.spent"):
                    raise InputError(
                        f"{name} is in {out} with other settings or code; rename it, or replace it with --force"
                    )
                self.outdated |= {(task, name)} if force or differs else set()
                if differs or "score" not in stored:
                    self.missing[task, name] = asked
                    self.work_s += (
                        SLOWER * cost(first.arms[name]).work_s * (len(FACTORS) * rules.trial_seeds + first.repeats)
                    )

    def complete(self, jobs: int | None, ended: Callable[[str, str, Score], None]) -> None:
        """Run what is missing. `ended` is called with each task, entrant and score."""
        with path_errors(self.out):
            self.out.mkdir(parents=True, exist_ok=True)
        with locked(self.out):
            write_text(self.out / "rules.json", json.dumps(self.rules._asdict()))
            for (task, name), asked in self.missing.items():
                (self.out / task).mkdir(exist_ok=True)
                if (task, name) in self.outdated and (self.out / task / name).exists():
                    shutil.rmtree(self.out / task / name)
                write_text(self.out / task / f"{name}.json", json.dumps({"asked": asked}))
            with closing(
                self._scored(min(jobs or int(min(cores(), machine_bytes() / PROCESS_BYTES)), len(self.missing)))
            ) as scored:
                for (task, name), score in scored:
                    stored = {"asked": self.missing[task, name], "score": score._asdict()}
                    write_text(self.out / task / f"{name}.json", json.dumps(stored))
                    ended(task, name, score)

    def _scored(self, jobs: int) -> Generator[tuple[tuple[str, str], Score], None, None]:
        """Yield the missing scores in order. Each takes one process, because its trials are computed together."""
        todo = {
            (task, name): partial(
                _score, self.rules.scenario(task, name, asked["arm"]), self.out / task / name, self.rules.trial_seeds
            )
            for (task, name), asked in self.missing.items()
        }
        if jobs < 2:
            yield from ((key, score()) for key, score in todo.items())
            return
        preload_packages(with_gradients=True)
        pool = Pool(jobs, process_context())
        try:
            futures = {key: pool.submit(score) for key, score in todo.items()}
            yield from ((key, future.result()) for key, future in futures.items())
        except BrokenExecutor:
            raise ProcessLost("a process died, and all with it: memory may be short; try fewer --jobs") from None
        finally:
            pool.cancel()

    def scores(self) -> dict[str, dict[str, Score]]:
        """Return all that have ended, by task and entrant."""
        return {
            task: {
                file.stem: Score(**stored["score"])
                for file in sorted((self.out / task).glob("*.json"))
                if "score" in (stored := _read(file))
            }
            for task in self.rules.tasks
        }


def _score(data: Sections, folder: Path, trial_seeds: int) -> Score:
    try:
        return _tuned(data, folder, trial_seeds)
    except NoValueWorks as error:
        return Score(data, {}, [], [str(error)])
    except (InputError, RunError, OSError, MemoryError):  # of the directory or the machine
        raise
    except Exception as error:  # an entrant's code may raise anything
        return Score(data, {}, [], [located_error(error)])


def _tuned(data: Sections, folder: Path, trial_seeds: int) -> Score:
    name, arm = folder.name, data["arms"][folder.name]
    if arm.get("workers") == 1 and get_path(data, "problem.data.partition"):
        return Score(data, {}, [], ["One worker would have the data of all."])
    try:
        clock = run(data | {"repeats": 1, "seed": data.get("seed", 0) + data["repeats"]}, gradients=False, quiet=True)
    except (InputError, RunError) as error:
        return Score(data, {}, [], [_incompatibility(data, arm) or error_summary(error)])
    data["probe"] = {"every_s": two_digits(clock.probes["time_s"].max() / PROBES)}
    grid = {RATE: [get_path(data, RATE) * factor for factor in FACTORS]}
    tuned = tune(data, grid, folder, seeds=trial_seeds, quiet=True, figures=False, strict=False)
    results, data["optimizer"]["learning_rate"] = tuned.results, tuned.chosen[name][RATE]
    assert results.scenario.target is not None
    columns, runs = ["time_s", results.scenario.target.measure], results.manifest["runs"]
    return Score(
        data,
        {column: spent_to_target(results, column)[name] for column in MEASURES},
        [own[columns].to_numpy().T.tolist() for _, own in results.probes.groupby("seed")],
        [*tuned.warnings, *runs[0].get("warnings", []), *(each["error"] for each in runs if "error" in each)],
    )


def _incompatibility(data: Sections, arm: Sections) -> str | None:
    """Return the reason why the arm's algorithm rejects this benchmark, or None if it does not."""
    shared = {key: value for key, value in data.items() if key in Settings.model_fields}
    broken = violations(Arm, merged_arm(shared, arm))
    return next((violation.rule for violation in broken if violation.path == ("algorithm",)), None)


def _read(file: Path) -> dict[str, Any]:
    try:
        return dict(json.loads(file.read_text(encoding="utf-8")))
    except FileNotFoundError:
        return {}
    except (ValueError, TypeError):
        raise InputError(f"{file}: is damaged; delete it") from None
