"""Attempts to refute the published map: its task with more workers, and its decisive cells under other conditions."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from gossim.analysis.significance import compare_times, median
from gossim.decide.map.contest import TRIAL_OFFSET
from gossim.decide.map.decision import column_of
from gossim.decide.map.entrants import FAMILIES, SYNC, entrants_of
from gossim.decide.map.grid import Cell, cell_scenario
from gossim.decide.study.axes import Grid
from gossim.decide.study.candidate import Candidate
from gossim.decide.study.score import SCORE, Score
from gossim.decide.study.trials import evaluate
from gossim.files.atomic import write_text
from gossim.scenario.scenario import Scenario

Row = dict[str, Any]

SEEDS = 6
FIRST_SEED = 100
"""No seed of the map is used again."""

WORKERS = (1, 8, 16, 32, 64)

CHANGES: dict[str, dict[str, Any]] = {
    "25% jitter": {"compute.time_s.s": 0.25},
    "mnist5k to 90%": {
        "problem.data.name": "mnist5k",
        "problem.data.validation": 0.2,
        "problem.evaluate": {"train_samples": 16},
        "target.averaged_test_accuracy": 0.9,
    },
    "64 workers": {
        "workers": 64,
        "until.gradient_steps": 50000,
        "probe.every_s": 0.5,
        "probe.running_average.half_life_s": 1,
    },
}


def stored(path: Path, compute: Callable[[], Row]) -> Row:
    """Return a row, and compute it only if it is not stored yet."""
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        write_text(path, json.dumps(compute()))
    row: Row = json.loads(path.read_text(encoding="utf-8"))
    print(row, flush=True)
    return row


def tuned(cluster: Scenario, arm: Mapping[str, Any], grid: Grid) -> Score:
    """Search an arm's values as the map does, but with one seed for the full search, and evaluate it."""
    data = cluster.written() | {"seed": FIRST_SEED, "repeats": SEEDS, "arms": {"arm": arm}}
    return Candidate(data, grid, FIRST_SEED + TRIAL_OFFSET).results(SCORE, {}, limits=False)[SCORE]


def steps_by_workers(scenario: Scenario, out: Path) -> Iterator[Row]:
    """Yield the steps of tuned all-reduce. Probes and the running average span the same number of samples."""

    def row(workers: int) -> Row:
        scale = scenario.workers / workers
        cluster = scenario.override(
            {
                "workers": workers,
                "until": {"gradient_steps": 20000},
                "probe.every_s": scale,
                "probe.running_average.half_life_s": 2 * scale,
            }
        )
        arm = {"algorithm": {"name": "allreduce"}}
        score = tuned(cluster, arm, Grid(0.03 / scale**0.5, [], []))
        return {"workers": workers, "steps": median(score.spent["gradient_steps"]) / workers}

    for workers in WORKERS:
        yield stored(out / f"steps, {workers} workers.json", partial(row, workers))


def equivalent_algorithms(scenario: Scenario, out: Path) -> Row:
    """Return the times of all-reduce, and of the DiLoCo that takes the same steps."""

    def row() -> Row:
        outer = {"learning_rate": 0.1, "momentum": 0.9, "nesterov": True}
        arms = {
            "allreduce": {"algorithm": {"name": "allreduce"}, "optimizer": {"learning_rate": 0.03}},
            "diloco": {
                "algorithm": {"name": "diloco", "period": 1, "outer": outer},
                "optimizer": {"learning_rate": 0.3, "momentum": 0, "nesterov": False},
            },
        }
        data = scenario.written() | {"seed": FIRST_SEED, "repeats": 10}
        scores = {name: evaluate(data | {"arms": {name: arm}}, limits=False) for name, arm in arms.items()}
        found = compare_times(scores["allreduce"].times(), scores["diloco"].times(), 1)
        medians = {f"{name}_s": median(score.times_s) for name, score in scores.items()}
        return medians | {"low": found.low, "high": found.high}

    return stored(out / "equivalent algorithms.json", row)


def repeated_cell(scenario: Scenario, cell: Cell, finalists: Mapping[str, str], change: str) -> Row:
    """Tune the `finalists` of a cell again after one of the `CHANGES`, and return their times and speedups."""
    cluster = cell_scenario(scenario.override(CHANGES[change]), cell)
    entrants = entrants_of(cluster).by_name
    scores = {family: tuned(cluster, *entrants[finalists[family]][1:]) for family in FAMILIES}
    row: Row = {"change": change, "synchronous_s": median(scores[SYNC].times_s)}
    for family in FAMILIES[:-1]:
        found = compare_times(scores[SYNC].times(), scores[family].times(), 1)
        name = column_of(family)
        row[f"{name}_s"] = median(scores[family].times_s)
        row |= {f"{name}_speedup": found.estimate, f"{name}_low": found.low, f"{name}_high": found.high}
    return row | {column_of(family): f"{finalists[family]}: {scores[family].chosen}" for family in FAMILIES}
