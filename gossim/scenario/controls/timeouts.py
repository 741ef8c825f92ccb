"""The timeouts that gossim proposes for an unreliable cluster, and how quickly its rivals detect a failure.

The controls, the map, the ranking, the playground and the hint for a rejected scenario all follow these rules.
"""

from __future__ import annotations

import math
from functools import cached_property
from statistics import fmean, median

from ...algorithms import Algorithm
from ...algorithms._preview import preview
from ...algorithms.allreduce import AllReduce
from ...base.formatting import round_significant
from ...cluster.durations import Distribution
from ...cluster.network.over_time import LatencyOverTime
from ...cluster.outages import scheduled_outages
from ...timing.state.recipe import Recipe
from ..arm import Arm
from ..estimates.average_cost import average_over_links
from ..estimates.cost import mean_gradient_s, run_length
from ..scenario import Scenario
from .replayed import moments_s, typical_latency_s
from .synchronous import ROUNDS, SAMPLE_STEPS, draws_for, round_timeout_s, timing_of

HEARTBEAT = "heartbeat_timeout_s"

MAX_DOUBLINGS = 20
"""A timeout is lengthened by at most a factor of a million."""

TIMED_WORKERS = 1024
TIMED_STEPS = 64
"""The number of workers, and of the steps of each, among which the slowest worker is sought."""


class Timeouts:
    """The timeouts that suit a cluster.

    Attributes:
        step_s: The mean time of a step.
    """

    def __init__(self, cluster: Arm):
        self.cluster = cluster
        self.step_s = mean_gradient_s(cluster, math.inf)

    @cached_property
    def exchange_s(self) -> float:
        """The time of an average in which no message is late or lost. An exchange of two workers takes as long."""
        steady = with_steady_links(self.cluster)
        moments = enumerate(moments_s(steady, draws_for(steady)))  # a replayed bandwidth still changes
        return median(average_over_links(steady, seed, time_s).time_s for seed, time_s in moments)

    @cached_property
    def slow_step_s(self) -> float:
        """The mean time of a step of the slowest worker, while all its slowdowns apply."""
        return max(_step_while_slow_s(self.cluster, worker) for worker in _distinct_workers(self.cluster))

    def of_round_s(self, steps: int = 1) -> float:
        """Return a timeout that a slow worker can meet, if it takes this many steps in a round."""
        return round_timeout_s(steps * self.slow_step_s + self.exchange_s)

    @property
    def has_unreliable_replies(self) -> bool:
        """Whether a reply may be lost or late."""
        network = self.cluster.network
        is_erratic = network is not None and (network.has_random_delays or network.is_sampled_over_time)
        return self.cluster.has_outages or is_erratic

    @property
    def idle_reply_s(self) -> float:
        """The time to wait for a reply. It need not cover a step, because a peer replies while it computes."""
        return round_timeout_s(max(self.exchange_s, self.step_s / 100))

    @property
    def overlapped_reply_s(self) -> float:
        """The same for a worker that computes meanwhile. It need never idle, because a late reply still counts."""
        return round_significant(self.step_s / 2, 2)

    def of_reply_s(self, algorithm: Algorithm) -> float | None:
        """Return the timeout of an algorithm that asks other workers, or None for any other algorithm."""
        methods = preview(algorithm, self.cluster).methods
        if algorithm.servers or not methods & {"ask", "pull"}:
            return None
        return self.overlapped_reply_s if "answered" in methods else self.idle_reply_s


def with_steady_links(arm: Arm) -> Arm:
    """Return the arm without jitter, loss and partitions, and with the typical value of a replayed latency."""
    network = arm.network
    if network is None:
        return arm
    steady: dict[str, object] = {"jitter_s": None, "loss": None, "partitions": ()}
    if network.is_sampled_over_time and isinstance(network.latency_s, LatencyOverTime):
        steady["latency_s"] = typical_latency_s(arm, network.latency_s)
    return arm.model_copy(update={"network": network.model_copy(update=steady)})


def steps_in_round(arm: Arm) -> int:
    """Return the most steps that a worker takes between two exchanges. A period in epochs depends on its data."""
    recipe = Recipe(arm, arm.algorithm, 0)
    algorithms = map(recipe.algorithm_of, range(arm.workers))
    counts = [getattr(algorithm, key, 1) for algorithm in algorithms for key in ("period", "local_steps")]
    return max(count if isinstance(count, int) else 1 for count in counts)


def harmless_timeout_s(arm: Arm, shortest_s: float) -> float:
    """Double a timeout until it changes nothing in a short simulation without failures, loss and partitions.

    An algorithm that reads values cannot be timed, and keeps `shortest_s`.
    """
    if arm.algorithm.reads_values():
        return shortest_s
    network = arm.network and arm.network.model_copy(update={"loss": None, "partitions": ()})
    healthy = arm.model_copy(update={"network": network, "faults": (), "restart": None})
    steps = max(SAMPLE_STEPS, ROUNDS * steps_in_round(arm) * arm.workers)

    def outcome(timeout_s: float | None) -> tuple[object, ...]:
        world = timing_of(healthy, arm.algorithm.model_copy(update={"timeout_s": timeout_s}), steps)
        return world.clock.now, world.network.messages_sent, world.context.updates.discarded, world.staleness()

    expected = outcome(None)
    candidates = (round_significant(shortest_s * 2**doublings, 2) for doublings in range(MAX_DOUBLINGS))
    return next((timeout_s for timeout_s in candidates if outcome(timeout_s) == expected), shortest_s)


def loses_all_workers(arm: Arm, seeds: range) -> bool:
    """Return whether, in some seed, every worker crashes permanently before the time limit."""
    end_s = arm.until.time_s or math.inf
    outages = scheduled_outages(arm.faults, arm.workers)
    fatal = [outage for outage in outages if outage.up_s == math.inf and outage.down_s <= end_s]
    lost_by_seed = ({worker for outage in fatal for worker in outage.workers(seed)} for seed in seeds)
    return any(len(lost) == arm.workers for lost in lost_by_seed)


def _distinct_workers(arm: Arm) -> set[int]:
    """Return the workers whose steps are timed: the first ones, the last, and those that a rule names."""
    named = {worker for rule in arm.compute.stragglers for worker in rule.workers or () if worker < arm.workers}
    return {*range(min(arm.workers, TIMED_WORKERS)), arm.workers - 1, *named}


def _step_while_slow_s(arm: Arm, worker: int) -> float:
    """Return the mean time of a worker's step in the first seed, if its passing slowdowns all coincide."""
    compute = arm.compute
    healthy = arm.without_stragglers()
    if isinstance(compute.time_s, Distribution) or compute.time_s == "measured":  # it is the same for all workers
        step_s = mean_gradient_s(healthy, math.inf)
    else:
        pace = healthy.gradient_s(0, worker)
        step_s = fmean(pace(0.0) for _ in range(TIMED_STEPS))

    gradient_s = step_s / arm.accumulate
    for number, rule in enumerate(compute.stragglers):
        if not rule.applies_to(worker, arm.workers, 0, number):
            continue
        profile = rule.profile(worker)
        if profile.drawn_from is not None:
            gradient_s = rule.lengthen(0, number, worker)(gradient_s, 0.0)
        elif profile.is_constant:
            gradient_s = profile.factor * gradient_s + profile.extra_s
        elif profile.share:
            gradient_s = max(gradient_s, profile.factor * gradient_s + profile.extra_s)
    return arm.accumulate * gradient_s


def with_detector_of_arms(cluster: Scenario, scenario: Scenario) -> tuple[Scenario, list[str]]:
    """Let a cluster detect failures as quickly as the scenario's arms do, unless it has a detector of its own.

    The delay is the shortest `heartbeat_timeout_s` of an arm, or `timeout_s` of an all-reduce.

    Returns:
        The cluster, and a note if it has changed.
    """
    if not cluster.has_outages or cluster.restart or cluster.heartbeat_timeout_s:
        return cluster, []
    delays = []
    for name, arm in scenario.arms.items():
        if arm.has_outages and arm.heartbeat_timeout_s:
            delays.append((arm.heartbeat_timeout_s, name))
        elif arm.faults and isinstance(arm.algorithm, AllReduce) and arm.algorithm.timeout_s:
            delays.append((arm.algorithm.timeout_s, name))
    if not delays:
        return cluster, []

    delay_s, name = min(delays)
    note = (
        f"the arms that gossim adds detect a failure after {delay_s:g} s, as the arm '{name}' does; to give this "
        f"detector to all arms, set {HEARTBEAT}"
    )
    return cluster._with_sections({HEARTBEAT: delay_s}, "the controls", alone=False), [note]


def undetected_failures(cluster: Arm) -> int:
    """Estimate how many workers are down at once without having been detected. A backup worker hides each."""
    delay_s = cluster.heartbeat_timeout_s or 0.0
    at_once = 0  # in the largest outage that is worth its own backup workers
    on_average = 0.0  # in all others
    for fault in cluster.faults:
        if rate := fault.rate:
            on_average += fault.count(cluster.workers) * min(delay_s, rate.down_s) / rate.cycle_s

    outages = [
        each for each in scheduled_outages(cluster.faults, cluster.workers, cluster.end_s) if not each.is_absence
    ]
    run_s = _synchronous_run_s(cluster) if outages and delay_s else math.inf
    for outage in outages:
        # Backups drop gradients throughout the run, which may cost more than one wait.
        wait_s = min(delay_s, outage.up_s - outage.down_s)
        if wait_s > run_s * outage.size / max(1, cluster.workers - outage.size):
            at_once = max(at_once, outage.size)
        elif outage.down_s < run_s:
            on_average += outage.size * wait_s / run_s
    return at_once + math.ceil(on_average)


def _synchronous_run_s(cluster: Arm) -> float:
    """Estimate the duration of a run that averages after each step."""
    steps, _ = run_length(cluster, size_bytes=0)
    times = Timeouts(cluster)
    return min(cluster.until.time_s or math.inf, steps / cluster.workers * (times.step_s + times.exchange_s))
