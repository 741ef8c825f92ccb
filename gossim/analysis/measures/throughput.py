"""The throughput by which timing-only runs are compared. Steps that a restart has undone are not useful."""

from __future__ import annotations

import numpy as np
import pandas as pd

from ...tables.run_data import RunData

THROUGHPUT = "steps_per_s"
USEFUL_THROUGHPUT = "useful_steps_per_s"

THROUGHPUTS = {USEFUL_THROUGHPUT: "useful steps per second", THROUGHPUT: "gradient steps per second"}
"""The columns in order of preference, each with its words."""


def has_useful_steps(results: RunData) -> bool:
    """Return whether an arm can restart, and the undone steps are known. gossim 0.12 did not record them."""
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
