"""Find the model that the losses and metrics of a run refer to, and the scores of the workers' own models."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
import pandas as pd

from ...scenario.scenario import Scenario
from ...tables.manifest import TaskEntry
from ...tables.run_data import RunData
from ...timing.core.summary import Observed
from .censored import median
from .final_measures import sign_of
from .own_scores import final_own_scores
from .samples import rows_at


def arms_with_output(results: RunData) -> list[str]:
    """Return the arms whose probes score a server's model or the algorithm's output, instead of the mean model."""
    records = [(entry["arm"], Observed.of_entry(entry)) for entry in results.manifest.get("runs", ())]
    chosen = {arm for arm, record in records if record and record.output_changes_s}
    arms = results.scenario.arms
    return [name for name, arm in arms.items() if name in chosen or arm.algorithm.servers_among(arm.workers)]


def scored_model(results: RunData) -> str:
    """Return the name of the scored model, for the label of an axis."""
    return "mean or server model" if any(map(arms_with_output, results.runs)) else "mean model"


def active_workers(results: RunData, tasks: pd.DataFrame) -> dict[str, float]:
    """Return the median number of each arm's workers that take part at the end: those that are up and sound."""
    arms = results.scenario.arms
    counts: dict[str, float] = {name: arm.workers for name, arm in arms.items()}
    reduced = [name for name, arm in arms.items() if arm.faults or arm.byzantine]
    ends = tasks[tasks["arm"].isin(reduced)].dropna(subset="time_s")
    if ends.empty:
        return counts

    by_task = rows_at(results, "workers", ends, ["distance"]).groupby(["arm", "seed"])["distance"].count()
    return counts | by_task.groupby("arm").median().to_dict()


def own_scores(
    scenario: Scenario, tasks: Sequence[Mapping[str, Any]], entries: Sequence[TaskEntry]
) -> dict[str, float]:
    """Return the median final scores of the workers' own models, given the rows and the entries of an arm's tasks."""
    by_seed = {entry["seed"]: entry for entry in entries}
    by_task = [final_own_scores(scenario, task, by_seed[task["seed"]]) for task in tasks]

    medians = {}
    for column in (*scenario.measured, "workers", "own_statistics"):
        values = np.array([each.get(column, math.nan) for each in by_task], dtype=float)
        if not np.isnan(values).all():
            sign = sign_of(scenario, column)
            medians[column] = sign * median(sign * values)
    return medians
