"""How much synchronous SGD computes in a round: accumulated gradients, and batches that follow the workers' speeds."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np

from ...cluster.compute.work_time import WorkTime
from ..arm import Arm
from ..overrides import ScenarioDict
from .subcluster import relative_step_times, schedule_at_speed

ACCUMULATE = "optimizer.accumulate"

MAX_ACCUMULATION = 256


NOMINAL_BATCH = 100
"""The batch size that is divided among the workers if none is known."""

MIN_GAIN = 1.05
"""Batches are balanced only if the workers then compute more samples per second by this factor."""


def accumulation_for(averaging_s: float, step_s: float) -> int:
    """Return the gradients per round with which communication takes at most about half of the time."""
    return max(1, math.ceil(min(averaging_s / step_s, MAX_ACCUMULATION)))


def accumulating(cluster: Arm, count: int, timeout_s: float | None) -> ScenarioDict:
    """Return the values, by dotted key, with which an all-reduce has `count` times as many gradients per round.

    Limits in steps are divided by `count`, and schedules run `count` times as fast, so that both span the same samples
    as before.
    """
    values: ScenarioDict = {ACCUMULATE: cluster.accumulate * count}
    if timeout_s is not None:
        values["algorithm.timeout_s"] = timeout_s * count
    for limit in ("steps", "gradient_steps"):
        if steps := getattr(cluster.until, limit):
            values[f"until.{limit}"] = max(1, round(steps / count))
    return values | schedule_at_speed(cluster, count)


def proportional_times(cluster: Arm) -> np.ndarray:
    """Return relative step times whose inverses are the factors by which the batches can grow within the slowest step.

    If a part of a step's time is fixed, a fast worker can take more samples than its speed alone suggests.
    """
    times = relative_step_times(cluster)
    if cluster.problem is None or not _times_follow_batches(cluster):
        return times
    doubled = cluster.problem.model_copy(update={"batch_size": tuple(2 * size for size in cluster.batch_sizes)})
    per_batch = relative_step_times(cluster.model_copy(update={"problem": doubled})) - times
    available = per_batch + (times.max() - times)
    return np.divide(per_batch, available, out=np.ones(len(times)), where=available > 0)


def balanced_batches(
    cluster: Arm, times: np.ndarray, rules: Sequence[ScenarioDict], grows: bool
) -> ScenarioDict | None:
    """Return the sections that give each worker a batch in proportion to its speed, or None if that gains too little.

    Args:
        cluster: The cluster. A step is assumed to take time in proportion to its batch, unless the cluster says how.
        times: The relative step time of each worker.
        rules: The cluster's straggler rules, to which those for the new step times are added.
        grows: Whether the slowest worker keeps its batch, so that the global batch grows. Otherwise that is kept.
    """
    has_batches = bool(cluster.problem and cluster.problem.batch_size)
    before = np.array(cluster.batch_sizes if has_batches else [NOMINAL_BATCH] * cluster.workers)
    per_sample = times / before
    sizes = np.round(times.max() / per_sample, 6).astype(int) if grows else _divided(before.sum(), per_sample)
    if times.max() * (sizes.sum() / before.sum()) < MIN_GAIN * (sizes * per_sample).max():
        return None
    balanced: ScenarioDict = {}
    if has_batches:
        balanced["problem"] = {"batch_size": sizes.tolist()}
        if _times_follow_batches(cluster):
            return balanced
    factors = sizes / before
    rules = list(rules)
    for factor in np.unique(factors).tolist():
        rules.append({"workers": np.flatnonzero(factors == factor).tolist(), "factor": factor})
    return balanced | {"compute": {"stragglers": rules}}


def _divided(samples: int, per_sample: np.ndarray) -> np.ndarray:
    """Divide a global batch so that the workers finish as nearly together as they can."""
    sizes: np.ndarray = np.maximum(1, (samples / per_sample / (1 / per_sample).sum()).astype(int))
    while sizes.sum() > samples:  # a very slow worker still has one sample
        sizes[sizes.argmax()] -= 1
    while sizes.sum() < samples:
        sizes[((sizes + 1) * per_sample).argmin()] += 1
    return sizes


def _times_follow_batches(cluster: Arm) -> bool:
    """Return whether the cluster computes its step times from the batch sizes."""
    source = cluster.compute.time_s
    if isinstance(source, WorkTime):
        return not source.samples_per_gradient
    if source == "trace" and cluster.trace:
        return not cluster.trace.samples_per_gradient
    return False
