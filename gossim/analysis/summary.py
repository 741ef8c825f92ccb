"""Summary statistics of a run: the final values of each arm, with mean and standard error over seeds."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Sequence
from typing import Any

import numpy as np
import pandas as pd

from ..scenario.scenario import Scenario
from ..settings import Target
from ..tables.run_data import RunData

FINAL = (
    "time_s",
    "gradient_steps",
    "bytes_sent",
    "train_loss",
    "test_loss",
    "test_accuracy",
    "consensus_distance",
)
"""The columns of `probes` whose final values are summarised."""


def final_columns(scenario: Scenario) -> list[str]:
    """Return FINAL, with the scenario's metric columns inserted after the accuracy."""
    position = FINAL.index("test_accuracy") + 1
    return [*FINAL[:position], *scenario.metric_columns, *FINAL[position:]]


TIME_TO_TARGET = "time_to_target_s"
"""The name of the column that holds the simulated time to reach the scenario's target, in seconds."""


def to_target_columns(scenario: Scenario) -> dict[str, str]:
    """Map the cumulative columns of `probes` (time, cost, energy) to the summary columns for their value at target."""
    names = {"time_s": TIME_TO_TARGET, "cost": "cost_to_target", "energy_kwh": "energy_to_target_kwh"}
    return {column: name for column, name in names.items() if scenario.target and column in final_columns(scenario)}


def format_counts(counts: pd.Series) -> str:
    """Format the range of some counts, for example as `3` or `2 to 3`."""
    low, high = int(counts.min()), int(counts.max())
    return f"{high}" if low == high else f"{low} to {high}"


def time_to_target(probes: pd.DataFrame, target: Target, higher: bool, column: str = "time_s") -> float:
    """Return the simulated time, in seconds, of the first probe that reaches the target, or NaN if none does.

    Args:
        probes: The probes of one arm and seed.
        target: The measure and the value that it must reach.
        higher: Whether higher values of the measure are better.
        column: The column to return. Any non-decreasing column can be used instead of the time.
    """
    measured = probes[target.measure]
    met = measured >= target.goal if higher else measured <= target.goal
    return float(probes.loc[met, column].min()) if met.any() else math.nan


def is_higher_better(scenario: Scenario, measure: str) -> bool:
    """Return whether higher values of a measure are better.

    If no arm has the measure, as in a timing-only run, the result is True only for `test_accuracy`.
    """
    known = scenario.measured.get(measure)
    return known.better == "higher" if known else measure == "test_accuracy"


def _idle_share(results: RunData) -> pd.Series:
    """Return the fraction of the workers' time spent waiting rather than computing, by arm and seed."""
    keys, durations = ["arm", "seed", "worker"], ["busy_s", "waiting_s"]
    last: pd.DataFrame | None = None
    for piece in results.pieces("workers", [*keys, *durations]):
        latest = piece.groupby(keys)[durations].last()
        last = latest if last is None else pd.concat([last, latest]).groupby(level=keys).last()
    assert last is not None
    total = last.groupby(["arm", "seed"]).sum()
    return total["waiting_s"] / (total["busy_s"] + total["waiting_s"])


def staleness(exchanges: pd.DataFrame, by: Sequence[str] = ("arm", "seed", "receiver")) -> pd.DataFrame:
    """Compute the mean staleness of merged messages.

    Args:
        exchanges: The `exchanges` table of a run.
        by: The columns to group by. Receivers that are aggregated in the table form one group.

    Returns:
        One row per group, indexed by `by`, with the number of `merged` messages and their mean staleness in steps
            (`staleness_steps`) and in seconds (`staleness_s`). Groups without merged messages are omitted.
    """
    ages = ["staleness_steps", "staleness_s"]
    merged = exchanges[exchanges["merged"] > 0]
    summed = merged.assign(**{age: merged[age] * merged["merged"] for age in ages})
    totals = summed.groupby(list(by), sort=False, dropna=False)[["merged", *ages]].sum()
    return totals.assign(**{age: totals[age] / totals["merged"] for age in ages})


def per_seed(results: RunData) -> pd.DataFrame:
    """Return the final values of each arm and seed.

    Args:
        results: The results of a run.

    Returns:
        One row per arm and seed that has a probe, in scenario order, including tasks that did not complete. The columns
            are:

        - `arm`, `seed`.
        - `time_s`, `gradient_steps`, `bytes_sent`, `train_loss`, `test_loss`, `test_accuracy`, the scenario's metrics
            and `consensus_distance`: their values at the last probe.
        - `steps_per_s`: gradient steps of all workers per simulated second.
        - `idle_share`: the fraction of the workers' time spent waiting rather than computing.
        - `time_to_target_s`, if the scenario has a target; NaN if it was not reached. If cost or energy is recorded,
            there is also `cost_to_target` or `energy_to_target_kwh`.
    """
    target, final = results.scenario.target, final_columns(results.scenario)
    higher = target is not None and is_higher_better(results.scenario, target.measure)
    last_probes: dict[Any, pd.Series] = {}
    reached: dict[Any, float] = defaultdict(lambda: math.nan)
    to_target = to_target_columns(results.scenario)
    for piece in results.pieces("probes"):
        for key, probes in piece.groupby(["arm", "seed"], sort=False):
            last_probes[key] = probes.iloc[-1]
            for column, name in to_target.items():
                assert target is not None
                reached[key, name] = np.fmin(reached[key, name], time_to_target(probes, target, higher, column))
    rows, idle = [], _idle_share(results)
    for (arm, seed), last in last_probes.items():
        row = {"arm": arm, "seed": seed, **{name: last[name] for name in final}}
        row["steps_per_s"] = last["gradient_steps"] / last["time_s"] if last["time_s"] else math.nan
        row["idle_share"] = idle[arm, seed]
        rows.append(row | {name: reached[(arm, seed), name] for name in to_target.values()})
    columns = ["arm", "seed", *final, "steps_per_s", "idle_share", *to_target.values()]
    frame = pd.DataFrame(rows, columns=columns)
    order = {name: position for position, name in enumerate(results.scenario.arms)}
    return frame.sort_values(["arm", "seed"], key=lambda c: c.map(order) if c.name == "arm" else c, ignore_index=True)


def summarise(results: RunData) -> pd.DataFrame:
    """Return one row per arm, indexed by name, with means and standard errors over seeds.

    `seeds` is the number of requested seeds, and `finished` and `diverged` count the seeds with that outcome. Each
    measure has a column for its mean over the finished seeds and one for its standard error (suffix `_se`; NaN with a
    single seed). `reached` counts the seeds that reached the target. The time to target is NaN unless all seeds reached
    it, because a mean over only the successful seeds would be biased in the arm's favour.
    """
    runs, status = per_seed(results), pd.DataFrame(results.manifest["runs"], columns=["arm", "seed", "status"])
    finished = runs.merge(status[status["status"] == "complete"], on=["arm", "seed"])
    rows, to_target = [], to_target_columns(results.scenario).values()
    for arm in results.scenario.arms:
        arm_runs = finished[finished["arm"] == arm]
        diverged = ((status["arm"] == arm) & (status["status"] == "diverged")).sum()
        row = {"arm": arm, "seeds": results.scenario.repeats, "finished": len(arm_runs), "diverged": int(diverged)}
        for name in runs.columns[2:]:
            values = arm_runs[name].astype(float)
            if name == TIME_TO_TARGET:
                row["reached"] = int(values.notna().sum())
            if name in to_target:
                values = values if row["reached"] == row["seeds"] else values.iloc[:0]
            with np.errstate(invalid="ignore", over="ignore"):  # an infinite loss has no standard error
                row[name] = values.mean()
                row[f"{name}_se"] = (values - values.min()).sem()  # exactly 0 if all are equal
        rows.append(row)
    return pd.DataFrame(rows).set_index("arm")
