"""What may explain a verdict: where an arm's time went, as measured, and the settings in which two arms differ."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

import pandas as pd

from ...formatting import format_share, format_workers, joined, round_significant
from ..comparisons.paired_tasks import RunComparison
from ..comparisons.speedups import counted_until
from ..measures.samples import rows_at
from ..measures.slow_workers import ROUNDING, SLOW_FACTOR, slow_by_seed

NOTABLE_SHARE = 0.05
"""A share of the workers' time below this explains nothing."""

MIN_STEPS = 5
"""A worker's step time is known once it has taken this many steps."""

EXACT_STEPS = 50
"""With fewer steps per worker, the ratio of two step times is called approximate."""


def describe_shares(shares: Mapping[str, float]) -> str:
    """Describe the shares of at least 1%, largest first, as in `62% of the time waiting and 38% computing`."""
    largest, *others = sorted(shares, key=lambda activity: -shares[activity])
    parts = [f"{format_share(shares[largest])} of the time {largest}"]
    parts += [f"{format_share(shares[activity])} {activity}" for activity in others if shares[activity] >= 0.01]
    return joined(parts)


def where_time_went(comparison: RunComparison, name: str, show: Callable[[str], str] = str) -> str | None:
    """Say how an arm's workers spent their time, and which of them were slow while others waited.

    `show` formats the arm's name.
    """
    results = comparison.results
    workers = _workers_at_target(comparison, name)
    if not workers["time_s"].sum():
        return None

    shares = comparison.conduct[name].time_shares
    computing = workers["busy_s"].sum() / workers["time_s"].sum()
    if shares and abs(shares["computing"] - computing) < NOTABLE_SHARE:
        text = f"{show(name)} spends {describe_shares(shares)}"
        waiting = shares["waiting"]
    else:  # the whole run is not typical of the part that counts, and probes record only these two shares
        waiting = 1 - computing
        shares = {"computing": computing, "not computing": waiting}
        text = f"Until the target, {show(name)} spends {describe_shares(shares)}"

    arm = results.scenario.arms[name]
    if (at_once := arm.algorithm.training_at_once(arm.workers)) < arm.workers:
        text += f", with {at_once:g} of its {arm.workers:,} workers training at a time"
    if any("discarded" in entry for entry in results.manifest["runs"] if entry["arm"] == name):
        return f"{text}."  # the time of discarded gradients belongs to no step
    if waiting < NOTABLE_SHARE:
        return f"{text}."

    # A slow worker explains the waiting only if its steps were long before the target, and in every seed.
    times = _step_times(comparison, name)
    slow = (times.slow_s / times.fast_s).dropna().mean(axis=1)
    slow = slow[slow.round(2) >= SLOW_FACTOR]
    if slow.empty:
        return f"{text}."

    factors = _format_factors([slow.min(), slow.max()], times.fewest_steps)
    verb = "takes" if len(slow) == 1 else "take"
    reference = "the fast worker" if len(slow) == len(times.slow_s) - 1 else "the fast workers"
    workers_named = format_workers(slow.index, "slowest")
    subject = workers_named[0].upper() + workers_named[1:]
    rules = results.scenario.arms[name].compute.stragglers
    is_constant = rules and all(rule.profile(0).is_constant for rule in rules)
    qualifier = "" if is_constant else ", on average"
    return f"{text}. {subject} {verb} {factors}× as long per step as {reference}{qualifier}."


def slow_single_worker(
    comparison: RunComparison, name: str, other: str, show: Callable[[str], str] = str
) -> str | None:
    """Say so if an arm has one worker, and that is slower than the fast workers of the `other` arm.

    `show` formats the names of the arms.
    """
    alone = comparison.scenario.arms[name]
    cluster = comparison.scenario.arms[other]
    if alone.has_full_batches or cluster.has_full_batches:
        return None
    if alone.workers > 1 or cluster.workers == 1 or set(alone.batch_sizes) != set(cluster.batch_sizes):
        return None

    own = _step_times(comparison, name)
    others = _step_times(comparison, other)
    slowdown = (own.fast_s / alone.accumulate / (others.fast_s / cluster.accumulate)).dropna()
    if slowdown.empty or slowdown.median() < SLOW_FACTOR:
        return None

    factor = _format_factors([slowdown.median()], min(own.fewest_steps, others.fewest_steps))
    return (
        f"{show(name)} runs on a slow worker, whose gradients take {factor}× as long as those of a fast one "
        f"in {show(other)}."
    )


def _workers_at_target(comparison: RunComparison, name: str) -> pd.DataFrame:
    runs, _ = comparison.paired(name, name)
    return rows_at(comparison.results, "workers", name, counted_until(runs), ["worker", "steps", "busy_s"])


class _StepTimes(NamedTuple):
    """The mean compute times of a step until the target.

    Attributes:
        slow_s: The time of each worker in each seed, which is NaN unless the worker is slow.
        fast_s: The median time of the other workers in each seed.
        fewest_steps: The fewest steps from which a worker's time is known, on average over the seeds.
    """

    slow_s: pd.DataFrame
    fast_s: pd.Series
    fewest_steps: float


def _step_times(comparison: RunComparison, name: str) -> _StepTimes:
    workers = _workers_at_target(comparison, name)
    steps = workers["steps"].where(workers["steps"] >= MIN_STEPS)
    fewest_steps = steps.groupby(workers["worker"]).mean().min()

    workers["step_s"] = workers["busy_s"] / steps
    step_s = workers.pivot(index="worker", columns="seed", values="step_s")
    slow = slow_by_seed(comparison.results, name, step_s.columns)
    is_slow = pd.DataFrame({seed: step_s.index.isin(slow[seed]) for seed in slow}, step_s.index)
    return _StepTimes(step_s.where(is_slow), step_s.mask(is_slow).median(), fewest_steps)


def _format_factors(factors: Sequence[float], steps: float) -> str:
    """Format a ratio of step times, or a range of them, with no more digits than this many `steps` determine.

    A worker's compute time includes its unfinished step, so the ratio can be off by a factor of 1 + 1/`steps`.
    """
    error = 1 + 1 / steps
    texts = []
    for factor in factors:
        shown = round_significant(factor, 1)
        if not factor / error <= shown <= factor * error * (1 + ROUNDING):
            shown = round_significant(factor, 2)
        texts.append(f"{shown:,g}")

    text = " to ".join(dict.fromkeys(texts))
    return f"about {text}" if steps < EXACT_STEPS else text
