"""Rank algorithms: tune every entrant on every benchmark with the same budget, then evaluate it on held-out seeds.

The ranking's directory contains `rules.json`, which stores the benchmarks under the key `tasks`, and a tuned run in
each `BENCHMARK/ENTRANT`. Next to that run, `ENTRANT.json` stores the entrant's configuration and input hashes (`asked`)
and, once the run has finished, its `Score`.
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
from ..estimates.limits import processors
from ..estimates.machine import machine_bytes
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
from .candidates import LEARNING_RATE, Sections, error_summary, round_2_digits, with_timeout
from .standings import spent_to_target

FACTORS = [2.0**power for power in range(-4, 5)]
"""The tuning grid, as multiples of the entrant's learning rate."""

MEASURES = {"time_s": "time", "gradient_steps": "steps", "bytes_sent": "bytes"}

PROBES, TIMEOUT_S, MAX_S_PER_STEP = 64, 1.0, 1.0
"""Probes per run, the timeout for failed workers, and the mean time per step above which a run is cut off as stuck."""
PROCESS_BYTES = 1.5e9
"""The memory to allow for each parallel process."""

TUNING_OVERHEAD = 1.0
"""The ratio of a tuned run's total time to the estimate for full trials, as measured on the small ranking."""


class Rules(NamedTuple):
    """The rules of a ranking.

    Attributes:
        tasks: The scenario of each benchmark, without arms.
        trial_seeds: The number of seeds on which each learning rate is tried.
    """

    tasks: dict[str, Sections]
    trial_seeds: int

    @classmethod
    def of(cls, size: str, changes: Mapping[str, Any]) -> Rules:
        """Return the rules for a `size`, "small" or "full", with the overrides of `--set`. Raises InputError."""
        config, tasks = read_scenario(Path(__file__).with_name("tasks.yaml")), {}
        for benchmark, overrides in config["tasks"].items():
            tasks[benchmark] = plain_copy(config["shared"])
            for key, value in [*config["sizes"][size]["set"].items(), *overrides.items(), *changes.items()]:
                set_path(tasks[benchmark], key, value, "--set")
            placeholder = {"algorithm": {"name": "gosgd_push", "push_probability": 0}}
            checked = Scenario.parse(
                tasks[benchmark] | {"probe": {"every_s": 1}, "arms": {"any": placeholder}}, f"benchmark {benchmark}"
            )
            if not (checked.target and checked.until.gradient_steps and checked.repeats > 1):
                raise InputError("--set: a ranking needs a target, until.gradient_steps and at least 2 repeats")
        return cls(tasks, config["sizes"][size]["trial_seeds"])

    def scenario(self, benchmark: str, name: str, arm: Sections) -> Sections:
        """Return the scenario that runs one entrant on one benchmark."""
        data, arm = plain_copy(self.tasks[benchmark]), plain_copy(arm)
        data["optimizer"] |= arm.pop("optimizer", {})
        if data.get("faults"):
            arm["algorithm"] = with_timeout(arm["algorithm"], TIMEOUT_S)
        data["until"].setdefault("time_s", data["until"]["gradient_steps"] * MAX_S_PER_STEP)
        return {**data, "probe": {"every_s": data["until"]["time_s"] / PROBES}, "arms": {name: arm}}


class Score(NamedTuple):
    """The result of one entrant on one benchmark.

    Attributes:
        scenario: The scenario that ran on the held-out seeds.
        spent: For each of `MEASURES`, its value at the target by seed, or NaN where the target was missed. Empty if the
            entrant cannot run.
        curves: For each seed, the probe times and the values of the target's metric.
        notes: The reason why the entrant cannot run, or the warnings and errors of its runs.
    """

    scenario: Sections
    spent: dict[str, list[float]]
    curves: list[list[list[float]]]
    notes: list[str]


class Ranking:
    """The directory of a ranking, and the runs that it still lacks for the given entrants.

    Attributes:
        missing: The configuration and input hashes of each run without a score, by benchmark and entrant.
        outdated: The runs whose stored results must be deleted first.
        work_s: The estimated CPU time of the missing runs.

    Raises:
        InputError: If an entrant is invalid, or the directory conflicts with the rules or an entrant.
    """

    def __init__(self, out: Path, rules: Rules, entrants: Mapping[str, Sections], force: bool = False):
        self.out, self.rules = out, rules
        self.outdated: set[tuple[str, str]] = set()
        self.missing: dict[tuple[str, str], dict[str, Any]] = {}
        self.work_s = 0.0
        with path_errors(out):
            if out.exists() and any(out.glob("[!.]*")) and _read(out / "rules.json") != rules._asdict():
                raise InputError(
                    f"{out}: contains other files, or a ranking with different rules; "
                    "choose another directory with --out"
                )
        for name, arm in entrants.items():
            first = Scenario.parse(rules.scenario(next(iter(rules.tasks)), name, arm), name)
            if type(get_path(arm, LEARNING_RATE) or 1) not in (int, float):
                raise InputError(f"{name}: {LEARNING_RATE} must be one number, the centre of the tuning grid")
            request = {"arm": plain_copy(arm), "inputs": inputs(first)}
            for benchmark in rules.tasks:
                stored = {} if force else _read(out / benchmark / f"{name}.json")
                if (differs := stored.get("asked", request) != request) and get_path(stored, "score.spent"):
                    raise InputError(
                        f"{name} is in {out} with different settings or code; rename it, or replace it with --force"
                    )
                self.outdated |= {(benchmark, name)} if force or differs else set()
                if differs or "score" not in stored:
                    self.missing[benchmark, name] = request
                    self.work_s += (
                        TUNING_OVERHEAD
                        * cost(first.arms[name]).work_s
                        * (len(FACTORS) * rules.trial_seeds + first.repeats)
                    )

    def complete(self, jobs: int | None, on_score: Callable[[str, str, Score], None]) -> None:
        """Execute the missing runs, and call `on_score` with the benchmark, entrant and score of each."""
        with path_errors(self.out):
            self.out.mkdir(parents=True, exist_ok=True)
        with locked(self.out):
            write_text(self.out / "rules.json", json.dumps(self.rules._asdict()))
            for (benchmark, name), request in self.missing.items():
                (self.out / benchmark).mkdir(exist_ok=True)
                if (benchmark, name) in self.outdated and (self.out / benchmark / name).exists():
                    shutil.rmtree(self.out / benchmark / name)
                write_text(self.out / benchmark / f"{name}.json", json.dumps({"asked": request}))
            with closing(
                self._compute_scores(
                    min(
                        jobs
                        or int(
                            min(
                                processors(data.get("device", "auto") for data in self.rules.tasks.values()),
                                machine_bytes() / PROCESS_BYTES,
                            )
                        ),
                        len(self.missing),
                    )
                )
            ) as scored:
                for (benchmark, name), score in scored:
                    stored = {"asked": self.missing[benchmark, name], "score": score._asdict()}
                    write_text(self.out / benchmark / f"{name}.json", json.dumps(stored))
                    on_score(benchmark, name, score)

    def _compute_scores(self, jobs: int) -> Generator[tuple[tuple[str, str], Score], None, None]:
        """Yield the missing scores in order. Each uses one process, because its trials are computed as a batch."""
        pending = {
            (benchmark, name): partial(
                _score,
                self.rules.scenario(benchmark, name, request["arm"]),
                self.out / benchmark / name,
                self.rules.trial_seeds,
            )
            for (benchmark, name), request in self.missing.items()
        }
        if jobs < 2:
            yield from ((key, score()) for key, score in pending.items())
            return
        preload_packages(with_gradients=True)
        pool = Pool(jobs, process_context())
        try:
            futures = {key: pool.submit(score) for key, score in pending.items()}
            yield from ((key, future.result()) for key, future in futures.items())
        except BrokenExecutor:
            raise ProcessLost("a process died, possibly for lack of memory; try fewer --jobs") from None
        finally:
            pool.cancel()

    def scores(self) -> dict[str, dict[str, Score]]:
        """Return the scores of all finished runs, by benchmark and entrant."""
        return {
            benchmark: {
                file.stem: Score(**stored["score"])
                for file in sorted((self.out / benchmark).glob("*.json"))
                if "score" in (stored := _read(file))
            }
            for benchmark in self.rules.tasks
        }


def _score(data: Sections, folder: Path, trial_seeds: int) -> Score:
    """Tune and evaluate one entrant. A failure of its code becomes a score with an explanatory note."""
    try:
        return _tune_and_score(data, folder, trial_seeds)
    except NoValueWorks as error:
        return Score(data, {}, [], [str(error)])
    except (InputError, RunError, OSError, MemoryError):  # problems with the directory or the machine, not the entrant
        raise
    except Exception as error:  # an entrant's code may raise anything
        return Score(data, {}, [], [located_error(error)])


def _tune_and_score(data: Sections, folder: Path, trial_seeds: int) -> Score:
    name, arm = folder.name, data["arms"][folder.name]
    if arm.get("workers") == 1 and get_path(data, "problem.data.partition"):
        return Score(data, {}, [], ["A single worker would have access to all workers' data."])
    try:
        timing = run(data | {"repeats": 1, "seed": data.get("seed", 0) + data["repeats"]}, gradients=False, quiet=True)
    except (InputError, RunError) as error:
        return Score(data, {}, [], [_incompatibility(data, arm) or error_summary(error)])
    data["probe"] = {"every_s": round_2_digits(timing.probes["time_s"].max() / PROBES)}
    grid = {LEARNING_RATE: [get_path(data, LEARNING_RATE) * factor for factor in FACTORS]}
    tuned = tune(data, grid, folder, seeds=trial_seeds, prune=True, quiet=True, figures=False, strict=False)
    results, data["optimizer"]["learning_rate"] = tuned.results, tuned.chosen[name][LEARNING_RATE]
    assert results.scenario.target is not None
    columns, runs = ["time_s", results.scenario.target.measure], results.manifest["runs"]
    return Score(
        data,
        {column: spent_to_target(results, column)[name] for column in MEASURES},
        [probes[columns].to_numpy().T.tolist() for _, probes in results.probes.groupby("seed")],
        [*tuned.warnings, *runs[0].get("warnings", []), *(entry["error"] for entry in runs if "error" in entry)],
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
        raise InputError(f"{file}: is corrupt; delete it") from None
