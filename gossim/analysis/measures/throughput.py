"""The throughput by which timing-only runs are compared. Steps that a restart has undone are not useful."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np
import pandas as pd

from ...scenario.arm import Arm
from ...tables.run_data import RunData
from .records import ArmDiagnostics

THROUGHPUT = "steps_per_s"
USEFUL_THROUGHPUT = "useful_steps_per_s"

SAMPLE_RATE = "samples_per_s"
MINIBATCH_RATE = "minibatches_per_s"

WORK_RATES = (SAMPLE_RATE, MINIBATCH_RATE)
"""The throughputs of a timing-only run whose steps hold unequal work. Only its comparison has them."""

THROUGHPUTS = {
    SAMPLE_RATE: "samples per second",
    MINIBATCH_RATE: "minibatches per second",
    USEFUL_THROUGHPUT: "useful steps per second",
    THROUGHPUT: "gradient steps per second",
}
"""The columns in order of preference, each with its words."""


def has_useful_steps(results: RunData) -> bool:
    """Return whether an arm can restart, and the undone steps are known. A stored run may lack them."""
    arms = results.scenario.arms
    with_totals = [entry for entry in results.manifest["runs"] if "messages_lost" in entry]
    are_known = all("undone_steps" in entry for entry in with_totals if arms[entry["arm"]].can_restart)
    return results.scenario.has_restarts and are_known


def useful_steps(results: RunData, probes: pd.DataFrame) -> pd.Series:
    """Return the gradient steps at each of some probes, without those that restarts had undone by then."""
    steps = probes["gradient_steps"].copy()
    for entry in results.manifest["runs"]:
        if undone := entry.get("undone_steps"):
            is_of_task = (probes["arm"] == entry["arm"]) & (probes["seed"] == entry["seed"])
            times_s, counts = zip(*undone, strict=True)
            restarts = np.searchsorted(times_s, probes.loc[is_of_task, "time_s"], side="right")
            steps[is_of_task] -= np.cumsum([0, *counts])[restarts]
    return steps


def with_work_rate(tasks: pd.DataFrame, arms: Sequence[tuple[Arm, ArmDiagnostics]]) -> pd.DataFrame:
    """Add the samples or the minibatches per second to timing-only tasks, if their steps hold unequal work.

    `arms` has the settings and the diagnostics of the arm of each task.
    """
    if tasks["consensus_distance"].count():
        return tasks

    if all(diagnostics.counts_samples for _, diagnostics in arms):
        column = SAMPLE_RATE
        works = (diagnostics.work.get(seed) for seed, (_, diagnostics) in zip(tasks["seed"], arms, strict=True))
        per_step = [work.final_samples if work else math.nan for work in works] / tasks["gradient_steps"].astype(float)
    else:
        column = MINIBATCH_RATE
        per_step = pd.Series([arm.accumulate for arm, _ in arms], tasks.index)
    if per_step.nunique() <= 1:
        return tasks

    steps_per_s = tasks.get(USEFUL_THROUGHPUT, tasks[THROUGHPUT])
    return tasks.assign(**{column: steps_per_s * per_step.fillna(0)})
