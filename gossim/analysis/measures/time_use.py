"""Measure how the workers of each arm spent their time, and how long their steps took."""

from __future__ import annotations

from collections.abc import Mapping

import pandas as pd

from ...tables.run_data import RunData
from .records import StepTimes
from .samples import counted_until, rows_at
from .sharing import shared
from .slow_workers import SLOW_FACTOR, slow_by_seed

ACTIVITIES = ("computing", "waiting", "sending", "down")


NOTABLE_SHARE = 0.05
"""A share of the workers' time below this explains nothing."""

MIN_STEPS = 5
"""A worker's step time is known once it has taken this many steps."""


MANY_STEPS = 50
"""From this many steps of each worker on, an unfinished one hardly distorts their mean time."""


@shared
def time_shares(results: RunData) -> dict[str, dict[str, float]]:
    """Return the median share of each activity in the time of the workers, for each arm that has stored it."""
    columns = [f"{activity}_s" for activity in ACTIVITIES]
    task = ["arm", "seed"]
    parts = [chunk.groupby(task)[columns].sum() for chunk in results.pieces("activities", [*task, *columns])]
    seconds = pd.concat(parts).groupby(task).sum()

    by_task = seconds.div(seconds.sum(axis="columns"), axis="index").dropna()
    medians = by_task.groupby("arm").median()
    return {str(arm): dict(zip(ACTIVITIES, shares, strict=True)) for arm, shares in medians.iterrows()}


def computing_times(results: RunData, tasks: pd.DataFrame) -> tuple[dict[str, float], dict[str, StepTimes]]:
    """Return each arm's median share of the time spent computing, and its step times, both until the target."""
    columns = ["worker", "steps", "busy_s"]
    at_target = rows_at(results, "workers", counted_until(tasks), columns)
    totals = at_target.groupby(["arm", "seed"])[["busy_s", "time_s"]].sum()
    shares = (totals["busy_s"] / totals["time_s"]).groupby("arm").median().to_dict()

    # Step times explain waiting, or the speed of a single worker. They are costly in a large cluster.
    arms = results.scenario.arms
    has_single = any(arm.workers == 1 for arm in arms.values())
    explained = {name for name, share in shares.items() if has_single or 1 - share >= NOTABLE_SHARE / 2}
    if not explained:
        return shares, {}

    at_end = rows_at(results, "workers", tasks.dropna(subset="time_s"), columns).groupby("arm")
    step_times = {}
    for name, workers in at_target.groupby("arm"):
        if name in explained:
            step_times[name] = _step_times(results, name, workers, slow_by_seed(arms[name], at_end.get_group(name)))
    return shares, step_times


def _step_times(results: RunData, name: str, workers: pd.DataFrame, slow: Mapping[int, list[int]]) -> StepTimes:
    steps = workers["steps"].where(workers["steps"] >= MIN_STEPS)
    step_s = workers.assign(step_s=workers["busy_s"] / steps).pivot(index="worker", columns="seed", values="step_s")
    fewest_steps = steps.groupby(workers["worker"]).mean().min()
    times = _relative_times(step_s, slow)._replace(error=1 / fewest_steps)
    if fewest_steps >= MANY_STEPS:
        return times

    # The time of a probe includes unfinished steps. The timeline has each finished one, but only for the first seed.
    seed = results.scenario.seed
    finished = _finished_steps(results, name, workers[workers["seed"] == seed])
    if finished is None:
        return times
    exact = _relative_times(finished["mean"].to_frame(seed), slow)
    factors = {worker: factor for worker, factor in exact.slow_factors.items() if worker in times.slow_factors}
    errors = finished["sem"] / finished["mean"]
    return exact._replace(slow_factors=factors, noise=round(2 * errors.fillna(0).max(), 4))


def _relative_times(step_s: pd.DataFrame, slow: Mapping[int, list[int]]) -> StepTimes:
    """Compare the slow workers with the others, given the time of each worker (row) in each seed (column)."""
    is_slow = pd.DataFrame({seed: step_s.index.isin(slow[seed]) for seed in step_s}, step_s.index)
    fast_s = step_s.mask(is_slow).median()

    # A slow worker explains a result only if its steps were long before the target, and in every seed.
    factors = (step_s.where(is_slow) / fast_s).dropna().mean(axis=1)
    return StepTimes(factors[factors.round(2) >= SLOW_FACTOR].to_dict(), fast_s.dropna().to_dict())


def _finished_steps(results: RunData, name: str, workers: pd.DataFrame) -> pd.DataFrame | None:
    """Describe the times of the steps that `workers` have finished at a probe, if the timeline has an interval each."""
    intervals = results.timeline
    intervals = intervals[(intervals["arm"] == name) & (intervals["activity"] == "computing")]
    intervals = intervals[intervals["end_s"] < workers["time_s"].max()]  # the end of a run cuts the last ones off
    times_s = (intervals["end_s"] - intervals["start_s"]).groupby(intervals["worker"]).agg(["count", "mean", "sem"])

    uncounted = times_s["count"] - workers.set_index("worker")["steps"]
    return times_s if len(uncounted) and (uncounted.abs() <= 1).all() else None
