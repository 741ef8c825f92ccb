"""Summarize the table `logs`. Nodes log at different times, so means are taken over the latest value of each node."""

from __future__ import annotations

import numpy as np
import pandas as pd

from ...tables.run_data import RunData
from ...timing.settings.measure_names import LOGGED

LAST = "_last"
"""The suffix of a summary's columns, without which the log `a_se` would collide with the standard error of `a`."""

MAX_SHOWN_LOGS = 8
"""The number of names that a figure or a printed table shows."""

MAX_TIMES = 1000
MAX_CELLS = 2**22
"""The maximum number of times in a curve, and of times multiplied by nodes."""

RUN = ["arm", "seed"]


def logged_name(column: str) -> str | None:
    """Return the name of the log that a column of `per_seed` summarizes, or None for any other column."""
    if column.startswith(LOGGED) and column.endswith(LAST):
        return column.removeprefix(LOGGED).removesuffix(LAST)
    return None


def last_logged(results: RunData) -> pd.DataFrame:
    """Return the mean of each node's last value, with a row per arm and seed, and a column `logged_<name>_last`."""
    keys = [*RUN, "name", "worker"]
    pieces = results.pieces("logs", [*keys, "value"])
    last = pd.concat(chunk.drop_duplicates(keys, keep="last") for chunk in pieces).drop_duplicates(keys, keep="last")
    groups = last.assign(is_missing=last["value"].isna()).groupby([*RUN, "name"])
    means = groups["value"].mean().mask(groups["is_missing"].any())
    return means.unstack("name").rename(columns=lambda name: f"{LOGGED}{name}{LAST}")


def logged_names(results: RunData) -> list[str]:
    """Return the sorted names under which a finite number was logged."""
    pieces = results.pieces("logs", ["name", "value"])
    return sorted({name for chunk in pieces for name in chunk.loc[np.isfinite(chunk["value"]), "name"].unique()})


def logged_curves(results: RunData, name: str) -> pd.DataFrame:
    """Return the mean, over the nodes that have logged `name` so far, of their latest values.

    Returns:
        The columns `arm`, `seed`, `time_s` and `value`. A task's rows reach from its first log to its end.
    """
    rows = pd.concat(chunk[chunk["name"] == name] for chunk in results.pieces("logs"))
    ends_s = pd.concat([results.probes[[*RUN, "time_s"]], rows[[*RUN, "time_s"]]]).groupby(RUN)["time_s"].max()
    count = max(2, min(MAX_TIMES, MAX_CELLS // rows["worker"].nunique()))
    curves = []
    for arm, of_arm in rows.groupby("arm"):
        times_s = np.unique(of_arm["time_s"])
        if len(times_s) > count:
            times_s = np.linspace(times_s[0], times_s[-1], count)
        for seed, of_task in of_arm.groupby("seed"):
            end_s = ends_s[arm, seed]
            grid_s = np.append(times_s[(of_task["time_s"].min() <= times_s) & (times_s < end_s)], end_s)
            means = _latest_means(of_task, grid_s)
            curves.append(pd.DataFrame({"arm": arm, "seed": seed, "time_s": grid_s, "value": means}))
    return pd.concat(curves, ignore_index=True)


def _latest_means(rows: pd.DataFrame, times_s: np.ndarray) -> np.ndarray:
    """Return the mean over nodes at each time, given the logs of one name and task in the order of their times."""
    nodes, distinct = pd.factorize(rows["worker"])
    latest = np.full((len(times_s), len(distinct)), -1)
    np.maximum.at(latest, (np.searchsorted(times_s, rows["time_s"]), nodes), np.arange(len(rows)))
    latest = np.maximum.accumulate(latest, axis=0)
    with np.errstate(invalid="ignore", over="ignore"):  # a diverging run logs infinite values
        return np.asarray(np.mean(rows["value"].to_numpy()[latest], axis=1, where=latest >= 0))
