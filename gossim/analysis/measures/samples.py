"""Count the training samples that the steps of a run have used."""

from __future__ import annotations

import math

import numpy as np
import pandas as pd

from ...tables.run_data import RunData
from .records import Work
from .summary import TIME_TO_TARGET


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
    workers = rows_at(results, "workers", probes, ["worker", "steps"])
    samples = workers["steps"] * per_step[workers["worker"]]
    totals = samples.groupby([workers["seed"], workers["time_s"]]).sum()
    return np.asarray(totals.reindex(pd.MultiIndex.from_frame(probes[["seed", "time_s"]])), dtype=float)


def work_by_arm(results: RunData, tasks: pd.DataFrame) -> dict[str, dict[int, Work]]:
    """Return the work of the completed ones of some `finished_tasks`, by arm and seed."""
    at_target = rows_at(results, "probes", counted_until(tasks), ["gradient_steps"])
    work = {}
    for name, probes in at_target.groupby("arm"):
        samples = np.full(len(probes), math.nan)
        final_samples = samples
        if not why_uncounted(results, name):
            samples = samples_at(results, name, probes)
            final_samples = samples_at(results, name, probes[["arm", "seed"]].merge(tasks))
        records = map(Work, probes["time_s"], probes["gradient_steps"], samples, final_samples)
        work[name] = dict(zip(probes["seed"], records, strict=True))
    return work


def counted_until(tasks: pd.DataFrame) -> pd.DataFrame:
    """Return the `arm`, the `seed` and the `time_s` at which each completed task reached the target, or else ended."""
    time_s = tasks[TIME_TO_TARGET].fillna(tasks["time_s"]) if TIME_TO_TARGET in tasks else tasks["time_s"]
    return tasks[["arm", "seed"]].assign(time_s=time_s.astype(float)).dropna()


def rows_at(results: RunData, table: str, probes: pd.DataFrame, columns: list[str]) -> pd.DataFrame:
    """Return the rows of a table at some `probes`, which are identified by `arm`, `seed` and `time_s`."""
    keys = ["arm", "seed", "time_s"]
    chunks = []
    for chunk in results.pieces(table, [*keys, *columns]):
        chunks.append(chunk[chunk["time_s"].isin(probes["time_s"])].merge(probes[keys]))
    return pd.concat(chunks, ignore_index=True)
