"""When the arms with phases switched from one to the next."""

from __future__ import annotations

from statistics import median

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
    """Return the medians over the seeds for each switch: `time_s`, `end_s`, `gradient_steps` and `steps_per_worker`."""
    if not results.scenario.arms[arm].has_phases:
        return pd.DataFrame()
    medians = _switches(results, arm).groupby("number")[COLUMNS[2:]].median()
    return medians.assign(steps_per_worker=medians["gradient_steps"] / results.scenario.arms[arm].workers)


def switching_share(results: RunData, arm: str, durations_s: dict[int, float]) -> float:
    """Return the median share of a run that its switches took. `durations_s` has the length of the run by seed."""
    if not results.scenario.arms[arm].has_phases:
        return 0.0
    switches = _switches(results, arm)
    spent_s = (switches["end_s"] - switches["time_s"]).groupby(switches["seed"]).sum()
    return median([spent_s.get(seed, 0.0) / total_s for seed, total_s in durations_s.items() if total_s > 0] or [0.0])
