"""`gossim.plots.sweep_speedup.speedups`, which the examples of gossim 0.1 import."""

from __future__ import annotations

import pandas as pd

from ..analysis.measures.records import SweepData
from ..analysis.measures.summary import TIME_TO_TARGET


def speedups(results: SweepData) -> pd.DataFrame:
    """Compute the speedup in time to target of a sweep's first arm over each other arm.

    The speedup is the other arm's time divided by the first arm's time in the same seed, so values above 1 mean that
    the first arm is faster. The times omit the final average; the figure uses `median_speedups`, which includes it
    and compares each arm with the baseline.

    A pair of arms is omitted at a sweep point if either arm missed the target in any seed, because the missing times
    would be the longest. It is also omitted if a seed diverged or failed (even after reaching the target), or if the
    target was met before the first step.

    Args:
        results: The results of a sweep.

    Returns:
        One row per sweep point, arm other than the first, and seed. There is one column per swept key, followed by
            `arm`, `seed` and `speedup`. The table is empty if the scenario has no target.
    """
    keys = list(results.sweep.keys)
    first, *others = results.scenario.arms
    columns = [*keys, "arm", "seed", "speedup"]
    if TIME_TO_TARGET not in results.table:
        return pd.DataFrame(columns=columns)
    met = (results.table["status"] == "complete") & (results.table[TIME_TO_TARGET] > 0)
    times = results.table.loc[met, [*keys, "arm", "seed", TIME_TO_TARGET]]
    firsts = times[times["arm"] == first].drop(columns="arm")
    both = times[times["arm"] != first].merge(firsts, on=[*keys, "seed"], suffixes=("", "_first"))
    both["speedup"] = both[TIME_TO_TARGET] / both[f"{TIME_TO_TARGET}_first"]
    counts = both.groupby([*keys, "arm"], dropna=False)["speedup"].transform("count")
    # Sorted by arm, then in the order of the grid.
    order = both["arm"].map({arm: index for index, arm in enumerate(others)}).sort_values(kind="stable").index
    return both.loc[order][counts.loc[order] == results.scenario.repeats][columns].reset_index(drop=True)
