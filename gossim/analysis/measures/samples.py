"""Count the training samples that the steps of a run have used."""

from __future__ import annotations

import numpy as np
import pandas as pd

from ...tables.run_data import RunData


def why_uncounted(results: RunData, name: str) -> str | None:
    """Return why the samples of an arm cannot be counted, as a predicate of that arm, or None if they can."""
    problem = results.scenario.arms[name].problem
    if not (problem and problem.data):
        return "has no data"
    if problem.batch_size == "all":
        return "uses whole shares, whose sizes are not stored"
    if any(entry.get("chosen_samples") for entry in results.manifest["runs"] if entry["arm"] == name):
        return "chooses its own samples"
    return None


def samples_at(results: RunData, name: str, probes: pd.DataFrame) -> np.ndarray:
    """Return the samples that an arm has used at some of its `probes`.

    A step counts as the samples of its minibatches. A gradient that was discarded is not a step.
    """
    arm = results.scenario.arms[name]
    per_step = np.multiply(arm.batch_sizes, arm.accumulate)
    if len(set(per_step)) == 1:
        return probes["gradient_steps"].to_numpy(dtype=float) * int(per_step[0])
    workers = rows_at(results, "workers", name, probes, ["worker", "steps"])
    samples = workers["steps"] * per_step[workers["worker"]]
    totals = samples.groupby([workers["seed"], workers["time_s"]]).sum()
    return np.asarray(totals.reindex(pd.MultiIndex.from_frame(probes[["seed", "time_s"]])), dtype=float)


def rows_at(results: RunData, table: str, name: str, times: pd.DataFrame, columns: list[str]) -> pd.DataFrame:
    """Return an arm's rows of a table at some probes, which `times` identifies by `seed` and `time_s`."""
    keys = ["seed", "time_s"]
    pieces = results.pieces(table, ["arm", *keys, *columns])
    return pd.concat([piece[piece["arm"] == name].merge(times[keys]) for piece in pieces], ignore_index=True)
