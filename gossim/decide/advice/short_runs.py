"""Plan short timing-only runs for a large cluster.

The cost of a run grows with the number of workers, but its statistical error does not. On a large cluster, each arm
therefore runs for a limited number of its periods, instead of as long as the arm with the longest period. A *period*
is the number of steps between two exchanges of a worker, and lengths are in rounds: steps per worker.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from functools import partial
from typing import NamedTuple

import numpy as np
import pandas as pd

from ...cluster.compute.replay import Replay
from ...cluster.durations import Distribution
from ...cluster.network.over_time import OverTime
from ...cluster.outages import scheduled_outages
from ...scenario.arm import Arm
from ...scenario.disturbances import disturbances_of
from ...scenario.overrides import ScenarioDict
from ...timing.settings import Settings
from .run_length import STANDARD_ERROR, StepLog

MAX_SMALL_CLUSTER = 32
"""Runs with at most this many workers are never shortened."""

EXCHANGES = 16_000
"""The budget of exchanges per arm, over all workers and seeds."""

MIN_EXCHANGES = 32
"""The minimum number of exchanges per worker and seed."""

PREFERRED_EXCHANGES = 100
"""Below this many exchanges per worker and seed, fewer seeds are used, unless the user has set their number."""

MIN_SEEDS = 3
"""The fewest seeds, except on a very large cluster."""

VERY_LARGE_CLUSTER = 256
"""The mean over more workers hardly varies, so two seeds suffice, or one if step times and links are not random."""

GOSSIP_SHARE = 1 / 3
"""Gossip has no barrier, and gets this share of the exchanges that a barrier needs if step times have a heavy tail."""

MIN_LONG_PERIODS = 8
"""The minimum number of periods of local SGD and push gossip, whose time per step has no start-up phase."""

SAMPLED_STEPS = 2**19
"""The number of step times that are drawn to estimate the statistical error of a run."""

LOG_TOLERANCE = 0.01
"""The relative error at which a run represents its log."""

RING_TOLERANCE = 0.05
"""The same for the effect of a barrier on gossip on a ring.

A ring waits less than a barrier, so that error is only an upper estimate.
"""

LAG_FACTOR = 1.1
"""A ring has not settled if its slowest worker consistently takes this multiple of the mean time per step."""


class RunLength(NamedTuple):
    """The rounds of a run, and the relative error with which they represent a log of step times, if there is one."""

    rounds: int
    log_error: float = 0.0


def is_steady(cluster: Settings) -> bool:
    """Return whether nothing in the cluster depends on how much simulated time has passed."""
    network = cluster.network
    source = cluster.compute.time_s
    if network is None or cluster.faults or cluster.restart or cluster.times_of:
        return False
    return (
        not (network.partitions or network.changes)
        and all(rule.time_independent for rule in cluster.compute.stragglers)
        and not (isinstance(source, Replay) and source.at_end == "stop")
    )


def has_scheduled_changes(cluster: Arm) -> bool:
    """Return whether a partition, an outage, a slowdown or a replayed trace changes the cluster at stated times."""
    has_outages = any(not outage.is_absence for outage in scheduled_outages(cluster.faults, cluster.workers))
    has_trace = cluster.network is not None and cluster.network.changes
    return has_outages or has_trace or bool(disturbances_of(cluster))


def is_repeatable(cluster: Settings) -> bool:
    """Return whether step times and links are the same in every seed, so that only the algorithms' draws differ."""
    network = cluster.network
    if network is None or network.has_jitter_or_loss or cluster.faults or cluster.trace:
        return False

    rates = network.bandwidth_bytes_per_s
    values = (cluster.compute.time_s, network.latency_s, rates, getattr(rates, "up", 0), getattr(rates, "down", 0))
    is_fixed = all(rule.constant_factor and rule.fraction is None for rule in cluster.compute.stragglers)
    starts_at_random = any(isinstance(value, OverTime) and value.start == "random" for value in values)
    return is_fixed and not starts_at_random and not any(isinstance(value, Distribution) for value in values)


def is_periodic(cluster: Settings, arm: ScenarioDict) -> bool:
    """Return whether every update of an arm takes the same time on a steady cluster."""
    source = cluster.compute.time_s
    algorithm = arm["algorithm"]
    if algorithm["name"] not in ("allreduce", "sgd") or algorithm.get("backup") or not is_repeatable(cluster):
        return False
    if not isinstance(source, Replay):
        return True
    log = StepLog(source, cluster.workers)
    return all(np.ptp(times) == 0 for times in log.times)


def can_shorten(cluster: Settings) -> bool:
    """Return whether the cluster is large and steady."""
    return cluster.workers > MAX_SMALL_CLUSTER and is_steady(cluster)


class ShortRuns:
    """The run lengths for a cluster for which `can_shorten` is true. `full_rounds` is the length without shortening."""

    def __init__(self, cluster: Settings, full_rounds: int):
        self.workers = cluster.workers
        self.full_rounds = full_rounds
        if cluster.workers <= VERY_LARGE_CLUSTER:
            self.min_seeds = MIN_SEEDS
        else:
            self.min_seeds = 1 if is_repeatable(cluster) else 2

        source = cluster.compute.time_s
        self.log = StepLog(source, cluster.workers) if isinstance(source, Replay) else None
        # Step times with a heavy tail need more exchanges, because a barrier waits for the slowest worker.
        self.barriers_needed = 0.0 if self.log else (_barrier_variation(cluster) / STANDARD_ERROR) ** 2
        self.exchanges = max(EXCHANGES / self.workers, GOSSIP_SHARE * self.barriers_needed)
        """The budget of exchanges per worker, over all seeds."""

    def seeds(self, at_most: int) -> int:
        """Return the number of seeds that the budget allows."""
        return min(at_most, max(self.min_seeds, int(self.exchanges / PREFERRED_EXCHANGES)))

    def length(self, arm: ScenarioDict, seeds: int, fraction: float = 1.0) -> RunLength:
        """Return the length of an arm's runs, or of runs with a `fraction` of its exchanges."""
        algorithm = arm["algorithm"]
        period = period_of(arm)

        exchanges = max(MIN_EXCHANGES, self.exchanges / seeds)
        if isinstance(algorithm.get("collective"), str):  # its time has a formula, so more barriers cost little
            exchanges = max(exchanges, self.barriers_needed / seeds)

        # This holds for accumulation, local SGD, DiLoCo and push gossip, whose intervals have other names.
        if period > 1 and "local_steps" not in algorithm:
            # Equal rounds give about the error of all-reduce. Twice as many make the last, partial period negligible.
            exchanges = min(exchanges, max(MIN_LONG_PERIODS, 2 * exchanges / period))

        periods = math.ceil(fraction * min(exchanges, self.full_rounds // period))
        if self.log is None:
            return RunLength(_rounds(periods, period))
        return _representative_length(self.log, arm, max(1, periods))


def accumulation_of(arm: ScenarioDict) -> int:
    """Return the number of the cluster's steps that make one gradient step of an arm."""
    return int(arm.get("optimizer", {}).get("accumulate", 1))


def period_of(arm: ScenarioDict) -> int:
    """Return the mean number of steps between two exchanges of a worker."""
    algorithm = arm["algorithm"]
    probability = algorithm.get("push_probability")
    if probability:
        return round(1 / probability)
    return int(algorithm.get("period") or algorithm.get("local_steps") or accumulation_of(arm))


def steps_of(arm: ScenarioDict, rounds: int, workers: int) -> int:
    """Return the gradient steps that an arm takes in `rounds`, without the dropped gradients of backup workers."""
    accumulated = accumulation_of(arm)
    if accumulated > 1:
        rounds = max(1, math.ceil((rounds - 1) / accumulated))
    contributing_workers = arm.get("workers", workers) - arm["algorithm"].get("backup", 0)
    return int(rounds * contributing_workers)


def _rounds(periods: int, period: int) -> int:
    """Return the rounds of these periods, plus one if needed so that the run includes the last exchange."""
    rounds = max(1, periods) * period
    return rounds + 1 if period > 1 else rounds


def _barrier_variation(cluster: Settings) -> float:
    """Return the coefficient of variation of the slowest step time in a round."""
    rounds = max(MIN_EXCHANGES, SAMPLED_STEPS // cluster.workers)
    slowest = np.zeros(1)
    for worker in range(cluster.workers):
        pace = cluster.gradient_s(0, worker)
        slowest = np.maximum(slowest, [pace(0.0) for _ in range(rounds)])
    return float(slowest.std() / slowest.mean())


def _representative_length(log: StepLog, arm: ScenarioDict, periods: int) -> RunLength:
    """Return a short run of at least `periods` periods that represents the log, or else the most accurate one."""
    algorithm = arm["algorithm"]
    period = period_of(arm)

    periods_per_pass = math.ceil(log.length / period)
    choices = {count for count in (periods_per_pass, 2 * periods_per_pass) if count >= periods}
    limit = max(2 * periods, 2 * periods_per_pass)
    while periods <= limit:
        choices.add(periods)
        periods = math.ceil(1.05 * periods)

    skipped = algorithm.get("backup", 0) if algorithm.get("stop", True) else 0  # otherwise every stall counts
    barrier_error = partial(log.barrier_error, period=period, backup=skipped)
    lengths = []
    for count in sorted(choices):
        rounds = _rounds(count, period)
        error = barrier_error(rounds) if "collective" in algorithm else log.asynchronous_error(rounds)
        ring_error = barrier_error(rounds) if algorithm["name"] == "dpsgd" else 0.0
        lengths.append(RunLength(rounds, max(error, ring_error)))
        if error <= LOG_TOLERANCE and ring_error <= RING_TOLERANCE:
            return lengths[-1]
    return min(lengths, key=lambda length: length.log_error)


def with_lengths(
    arms: Mapping[str, ScenarioDict], lengths: Mapping[str, RunLength], workers: int
) -> dict[str, ScenarioDict]:
    """Return the arms, each set to stop after its length."""
    return {
        name: arm | {"until": {"gradient_steps": steps_of(arm, lengths[name].rounds, workers)}}
        for name, arm in arms.items()
    }


def settled_step_s(workers: pd.DataFrame, is_short: bool) -> float | None:
    """Return the time per step that a ring approaches, or None if the run already shows that time.

    In the long run, no worker of a ring is faster than the slowest one. But a delay spreads by only one worker per
    exchange, so in a large ring most workers run ahead for hundreds of exchanges.

    Args:
        workers: The rows of one run in the table `workers`.
        is_short: Whether the run is so short that random variation alone leaves the last worker well behind.
    """
    steps = workers.groupby("time_s")["steps"].agg(["min", "mean"])
    if not is_short:
        return float(steps.index[-1] / steps["min"].iloc[-1]) if steps["min"].iloc[-1] else None
    if len(steps) < 8:
        return None

    middle = len(steps) // 2
    halves = (steps["min"].iloc[:middle], steps["min"].iloc[middle:])
    mean_rate = steps["mean"].iloc[-1] / steps.index[-1]
    # A single stall, or random variation, holds back the slowest worker mostly in one half.
    if not all(mean_rate > LAG_FACTOR * _slope(half) > 0 for half in halves):
        return None
    return 1 / _slope(steps["min"])


def _slope(steps: pd.Series) -> float:
    """Return the steps per second, by least squares over the probes."""
    return float(np.polyfit(steps.index, steps, 1)[0])
