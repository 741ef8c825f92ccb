"""When the arms with phases switched from one to the next."""

from __future__ import annotations

from statistics import median

import numpy as np
import pandas as pd

from ...tables.run_data import RunData
from ...timing.core.summary import Observed

COLUMNS = ["seed", "number", "time_s", "end_s", "gradient_steps"]


def _switches(results: RunData, arm: str) -> pd.DataFrame:
    rows = []
    for entry in results.manifest.get("runs", ()):
        observed = Observed.of_entry(entry) if entry["arm"] == arm else None
        for number, switch in enumerate(observed.switches if observed else ()):
            rows.append([entry["seed"], number, *switch])
    return pd.DataFrame(rows, columns=COLUMNS)


def typical_switches(results: RunData, arm: str) -> pd.DataFrame:
    """Return a row for each switch.

    `time_s`, `gradient_steps` and `steps_per_worker` are medians over the seeds. In all seeds, the switch lies between
    `first_s` and `last_s`.
    """
    if not results.scenario.arms[arm].has_phases:
        return pd.DataFrame()
    by_number = _switches(results, arm).astype(float).groupby("number")
    table = by_number[["time_s", "gradient_steps"]].median()
    table["steps_per_worker"] = table["gradient_steps"] / results.scenario.arms[arm].workers
    return table.assign(first_s=by_number["time_s"].min(), last_s=by_number["end_s"].max())


def probes_around_switches(results: RunData, arm: str, times_s: np.ndarray) -> np.ndarray:
    """Return the indices of the probe of each switch and of the next one, given the probe times of the first seed."""
    switches = _switches(results, arm)
    ends_s = switches.loc[switches["seed"] == results.scenario.seed, "end_s"].to_numpy(dtype=float)
    following = np.searchsorted(times_s, ends_s, side="right")
    return np.union1d(following - 1, following).clip(0, len(times_s) - 1)


def switching_share(results: RunData, arm: str, durations_s: dict[int, float]) -> float:
    """Return the median share of a run that its switches took. `durations_s` has the length of the run by seed."""
    if not results.scenario.arms[arm].has_phases:
        return 0.0
    switches = _switches(results, arm)
    spent_s = (switches["end_s"] - switches["time_s"]).groupby(switches["seed"]).sum()
    return median([spent_s.get(seed, 0.0) / total_s for seed, total_s in durations_s.items() if total_s > 0] or [0.0])
