"""The synchronous baselines: the collective, the buckets, the backup workers, and the workers to leave out.

Choices that have no formula are made in short timing-only simulations.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterator, Sequence
from statistics import fmean
from typing import Any, NamedTuple

import numpy as np
from pydantic import TypeAdapter, ValidationError

from ...algorithms import ALGORITHMS, Algorithm, AnyAlgorithm
from ...algorithms._by_path import algorithm_class, is_path
from ...algorithms._preview import is_built_in, passes_on
from ...algorithms.allreduce import AllReduce
from ...base.errors import InputError, error_line
from ...base.formatting import round_significant
from ...base.process.call_cache import call_cache
from ...cluster.collectives.base import Collective
from ...cluster.collectives.buckets import DDP_BYTES
from ...cluster.collectives.standard import HierarchicalCollective, OneHop, RecursiveDoubling
from ...cluster.compute.compute_time import first_step_times
from ...cluster.outages import scheduled_outages
from ...cluster.topology import Complete
from ...timing.core.clock import Clock
from ...timing.core.timeline import Timeline
from ...timing.inspection.code import methods_used
from ...timing.network.network import Network
from ...timing.settings import ProbeSettings, Settings, Until
from ...timing.world import World
from ..arm import Arm
from ..derived import message_bytes, window_size
from ..estimates.average_cost import average_over_links, lean_collectives, simulate_collective
from ..overrides import ScenarioDict
from .replayed import moments_s
from .subcluster import drawn_stragglers, relative_step_times

FINISH_STEP: ScenarioDict = {"stop": False}
"""The rule for late workers in every arm that gossim proposes. A machine cannot leave a stall when a round closes."""

BUCKET_COUNTS = (4, 16, 32)

ROUNDS = 4
"""The rounds that compare collectives."""

SAMPLE_STEPS = 1600
"""The gradient steps that compare numbers of backup workers and timeouts, whose effects depend on luck."""

DRAWN_WORKERS = 512
"""Where delays are random, a collective is timed so often that about this many workers take part in all."""

MOMENTS = 16
"""On a replayed network, a short simulation is divided among this many moments of the run."""

CLEAR_GAIN = 1.01
"""A less common configuration is chosen only if it is faster by this factor."""

WORTH_AN_ARM = 1.1
"""A candidate is worth an arm of its own if it raises the throughput by this factor."""

CENTERS = 8
LINK_GAP = 1.5
"""Well-connected workers are searched around this many workers, up to a link that is slower by this factor."""

SAMPLED_STEP_TIMES = 32

TIMEOUT_ROUNDS = 3
"""A timeout that is not tuned lasts this many mean round times."""

SHORTER_TIMEOUTS = (0.25, 0.5, 0.75, 1.0, 1.25, 1.5, 2.0)
"""The other timeouts that are tried for all-reduce, in mean round times."""


def draws_for(cluster: Settings) -> int:
    """Return the number of draws over which a collective's time is averaged. A single one may be lucky."""
    if cluster.network is not None and cluster.network.is_sampled_over_time:
        return max(MOMENTS, DRAWN_WORKERS // cluster.workers)
    is_random = cluster.network is not None and cluster.network.has_random_delays
    return max(ROUNDS, DRAWN_WORKERS // cluster.workers) if is_random else 1


def best_allreduce(
    arm: Arm, overlap: bool = True, one_hop: bool = False, draws: int = 1, **fixed: Any
) -> dict[str, Any]:
    """Return the section `algorithm` of the `allreduce` with the shortest rounds on an arm's cluster.

    It chooses the collective and the buckets. If workers can fail, it also chooses a timeout, unless the scenario has
    `restart` or `heartbeat_timeout_s`.

    Args:
        arm: The cluster, of at least two workers. Its algorithm is ignored.
        overlap: Whether the collective may overlap with the backward pass.
        one_hop: Whether the collective `one_hop` is a candidate.
        draws: The number of times that each candidate is timed; see `draws_for`.
        **fixed: Further parameters of `allreduce`, such as `reduction_s_per_byte`.

    Raises:
        InputError: If the network loses every message.
    """
    assert arm.network is not None
    if arm.network.loss_rate == 1:
        raise InputError("the network loses every message")
    size_bytes = message_bytes(arm)
    can_overlap = overlap and not fixed.get("backup")
    bucket_choices = _bucket_choices(size_bytes) if can_overlap else []
    collectives = [_fastest_collective(arm, size_bytes, one_hop, draws)]
    if bucket_choices:  # a bucket is smaller, which may favour another collective
        collectives.append(_fastest_collective(arm, math.ceil(size_bytes / 16), one_hop, draws))

    candidates = []
    speeds: list[float] = []
    for buckets in (None, *bucket_choices):
        first = len(speeds)
        for collective in dict.fromkeys(collectives):
            overlapping = {"buckets": buckets} if buckets else {}
            candidates.append({"name": "allreduce", "collective": _written(collective), **overlapping, **fixed})
            speeds.append(allreduce_steps_per_s(arm, candidates[-1], max(ROUNDS, draws) * arm.workers))
        # Each bucket waits for its own latest message, so more of them would be slower still, and costly to simulate.
        if draws > 1 and isinstance(buckets, int) and max(speeds[first:]) < max(speeds):
            break

    best = next(each for each, speed in zip(candidates, speeds, strict=True) if CLEAR_GAIN * speed >= max(speeds))
    if arm.faults and not (arm.restart or arm.heartbeat_timeout_s):
        best["timeout_s"] = best_timeout_s(arm, best)
    return best


def best_timeout_s(arm: Arm, algorithm: dict[str, Any]) -> float:
    """Return the shortest timeout that costs an `allreduce` no gradient of a working machine in a short simulation.

    A shorter one would leave out slow workers and their data, which is the job of the backup workers. If the speeds are
    different later or with another seed, that simulation says little about them, and the timeout is not tuned.
    """
    steps = _sample_steps(arm)
    plain = algorithm | {"buckets": None}  # the buckets do not change who is late
    speed = allreduce_steps_per_s(arm, plain, steps)
    round_s = (arm.workers - algorithm.get("backup", 0)) / speed
    if any(rule.profile(0).drawn_from or not rule.time_independent for rule in arm.compute.stragglers):
        return round_timeout_s(round_s)
    for rounds in SHORTER_TIMEOUTS:
        timeout_s = round_significant(rounds * round_s, 2)
        if math.isclose(allreduce_steps_per_s(arm, plain, steps, timeout_s), speed):
            return timeout_s
    return round_timeout_s(round_s)


def _sample_steps(arm: Arm) -> int:
    """Return the number of gradient steps for a comparison that depends on the spread of the step times."""
    steps = SAMPLE_STEPS
    if arm.network and arm.network.needs_messages:  # every message is simulated
        steps //= arm.workers
    return max(steps, ROUNDS * arm.workers)


def round_timeout_s(round_s: float) -> float:
    """Return the timeout for rounds that take `round_s` on average."""
    return round_significant(TIMEOUT_ROUNDS * round_s, 2)


class Backup(NamedTuple):
    """A number of backup workers.

    Attributes:
        workers: The number, at least 1, with which all-reduce uses most gradients per second.
        gain: The factor by which it uses more gradients per second than without backup workers.
    """

    workers: int
    gain: float


def best_backup(arm: Arm, **fixed: Any) -> Backup:
    """Choose the number of backup workers of `allreduce` on an arm's cluster. `fixed` is as in `best_allreduce`."""
    algorithm = best_allreduce(_undisturbed(arm), overlap=False, **fixed)
    workers = arm.workers
    counts = {0, 1, 2, 3, workers // 16, workers // 8, workers // 4, workers // 2}
    counts |= {rule.count(workers) for rule in arm.compute.stragglers}
    speeds = {k: sampled_steps_per_s(arm, algorithm | {"backup": k}) for k in sorted(counts) if k < workers}
    without = speeds.pop(0)
    best = max(speeds, key=speeds.__getitem__)
    return Backup(best, speeds[best] / without)


def fast_workers(cluster: Settings) -> list[int] | None:
    """Return the workers with which a round computes most gradients per second, or None if these are all, or one.

    Pass them to `fast_subcluster`. If the slow workers are drawn for each seed, only their number has a meaning.

    Raises:
        InputError: If the slow workers are drawn, and the workers are not interchangeable.
    """
    drawn = drawn_stragglers(cluster)
    if drawn and cluster.network and cluster.network.has_heterogeneous_links:
        raise InputError("the slow workers are drawn for each seed, and their links differ")
    members = known_fast_workers(cluster)
    count = len(members) - sum(rule.count(len(members)) for rule in drawn)
    return sorted(members[:count]) if 1 < count < cluster.workers else None


def known_fast_workers(cluster: Settings) -> list[int]:
    """Return the workers with which a round computes most gradients per second, fastest first.

    Only the speeds that are the same in every seed count, so these workers may include drawn stragglers.
    """
    times = relative_step_times(cluster)
    order = np.argsort(times, kind="stable")
    throughputs = np.arange(1, cluster.workers + 1) / times[order]
    count = cluster.workers - int(np.argmax(throughputs[::-1]))  # of equal throughputs, the one with most workers
    return [int(worker) for worker in order[:count]]


def with_fast_links(arm: Arm, members: list[int], draws: int = 1) -> list[int]:
    """Return those `members` with which all-reduce computes most gradients per second, given their links.

    The candidates are the workers that are nearest to one of a few others, up to a gap in the time of a message. Links
    that change over time or between seeds give no reason to leave out a worker.
    """
    assert arm.network is not None
    if not arm.network.has_heterogeneous_links or arm.network.changes or len(members) < 3:
        return members
    candidates = []
    for center in members[:: math.ceil(len(members) / CENTERS)]:
        others = [worker for worker in members if worker != center]
        seconds = _message_times_s(arm, center, others, seed=0)
        if not np.array_equal(seconds, _message_times_s(arm, center, others, seed=1)):
            return members
        ordered = np.sort(seconds)
        for limit_s in ordered[:-1][ordered[1:] > LINK_GAP * ordered[:-1]]:
            candidates.append(tuple(sorted([center, *np.compress(seconds <= limit_s, others).tolist()])))
    if not candidates:
        return members
    best = max(dict.fromkeys(candidates), key=lambda workers: len(workers) / round_of(arm, workers, draws).total_s)
    gain = len(best) / len(members) * round_of(arm, members, draws).total_s / round_of(arm, best, draws).total_s
    return list(best) if gain >= WORTH_AN_ARM else members


def _message_times_s(arm: Arm, center: int, others: list[int], seed: int) -> np.ndarray:
    """Return the time that a model takes from `center` to each other worker and back, over idle links."""
    assert arm.network is not None
    clock = Clock()
    network = Network(clock, arm.network, seed, Timeline(clock, 0), devices=arm.trace.devices() if arm.trace else ())
    size_bytes = message_bytes(arm)

    def one_way_s(sender: int, receiver: int) -> float:
        return network.message_delay_s(sender, receiver) + network.links.takes_s(sender, receiver, size_bytes)

    return np.array([one_way_s(center, other) + one_way_s(other, center) for other in others])


class Round(NamedTuple):
    """The mean step time of the slowest worker in a round of all-reduce, and the time of its collective."""

    step_s: float
    averaging_s: float

    @property
    def total_s(self) -> float:
        return self.step_s + self.averaging_s


def round_of(arm: Arm, members: Sequence[int], draws: int = 1) -> Round:
    """Estimate a round of all-reduce among some workers, without overlap."""
    times = relative_step_times(arm)
    slowest = max(members, key=times.__getitem__)
    steps_s = first_step_times(arm.gradient_s(0, slowest), SAMPLED_STEP_TIMES)
    step_s = float(np.mean(steps_s)) if steps_s else math.inf
    if draws == 1 or arm.network is None or len(members) == 1:
        return Round(step_s, average_over_links(_undisturbed(arm), members=members).time_s)
    collectives = lean_collectives(arm.network, len(members))
    return Round(step_s, min(_mean_time_s(arm, each, message_bytes(arm), members, draws) for each in collectives))


def collective_s(arm: Arm, members: Sequence[int], draws: int = 1) -> float:
    """Return the time that the collective of an arm's `allreduce` takes among some workers."""
    assert isinstance(arm.algorithm, AllReduce)
    return _mean_time_s(arm, arm.algorithm.collective, message_bytes(arm), members, draws)


def _mean_time_s(arm: Arm, collective: Collective, size_bytes: int, members: Sequence[int], draws: int) -> float:
    """Return the mean time of a collective over the first seeds, and over the run. Several controls ask for it."""
    quiet = _undisturbed(arm)
    assert quiet.network is not None
    if quiet.network.loss_rate == 1:
        return math.inf
    cache = call_cache()
    times_s = tuple(moments_s(quiet, draws))
    key = _mean_time_s, repr((quiet.network, arm.trace, arm.workers)), collective, size_bytes, tuple(members), times_s
    if key not in cache:
        charges = [simulate_collective(quiet, collective, size_bytes, [*members], *each) for each in enumerate(times_s)]
        cache[key] = np.mean([charge.time_s for charge in charges])
    return float(cache[key])


def gains_without_drawn(cluster: Settings, workers: int) -> bool:
    """Return whether `workers` can leave out their drawn stragglers, and then compute more gradients per second."""
    drawn = drawn_stragglers(cluster)
    if not drawn or (cluster.network and cluster.network.has_heterogeneous_links):
        return False
    remaining = workers - sum(rule.count(workers) for rule in drawn)
    slowdown = max(rule.profile(0).factor for rule in drawn)
    return remaining > max(1, workers / slowdown)


def fastest_worker(cluster: Settings) -> int:
    """Return the fastest of the workers that the fewest faults name. In a tie, it has the fewest straggler rules."""
    faults = np.zeros(cluster.workers)
    np.add.at(faults, [worker for fault in cluster.faults if fault.rate for worker in fault.workers or ()], 1)
    for outage in scheduled_outages(cluster.faults, cluster.workers, cluster.end_s):
        faults[list(outage.named)] += 1
    rules = np.zeros(cluster.workers)
    np.add.at(rules, [worker for rule in cluster.compute.stragglers for worker in rule.workers or ()], 1)
    return int(np.lexsort((rules, relative_step_times(cluster), faults))[0])


def allreduce_steps_per_s(arm: Arm, algorithm: dict[str, Any], steps: int, timeout_s: float | None = None) -> float:
    """Return the gradients that an `allreduce` uses per second in about `steps`, without faults or partitions."""
    return fmean(world.gradient_steps / world.clock.now_s for world in _simulated(arm, algorithm, steps, timeout_s))


def gain_without_waiting(arm: Arm, algorithm: dict[str, Any]) -> float:
    """Return the factor by which an `allreduce` would be faster if its workers did not wait for each other."""
    gains = []
    for world in _simulated(arm, algorithm, _sample_steps(arm)):
        waiting_s = float(np.mean([worker.activity.spent_s("waiting") for worker in world.workers]))
        gains.append(world.clock.now_s / (world.clock.now_s - waiting_s))
    return fmean(gains)


def _simulated(arm: Arm, algorithm: dict[str, Any], steps: int, timeout_s: float | None = None) -> Iterator[World]:
    """Yield a simulation of the first `steps`, or on a replayed network, one of fewer steps at each of some moments."""
    quiet = _undisturbed(arm)
    assert quiet.network is not None
    parsed = AllReduce.model_validate(algorithm | {"timeout_s": timeout_s})
    if not quiet.network.is_sampled_over_time:
        yield timing_of(quiet, parsed, steps)
        return

    for seed, time_s in enumerate(moments_s(quiet, MOMENTS)):
        later = quiet.model_copy(update={"network": quiet.network.shifted(time_s)})
        yield timing_of(later, parsed, max(steps // MOMENTS, ROUNDS * arm.workers), seed)


def timing_of(arm: Arm, algorithm: Algorithm, steps: int, seed: int = 0) -> World:
    """Simulate the first gradient steps of an algorithm on an arm's cluster, without computing them."""
    brief = arm.model_copy(update={"until": Until(gradient_steps=steps), "probe": ProbeSettings(every_s=1e9)})
    world = World(brief, algorithm, seed, message_bytes(arm), steps, with_gradients=False)
    deque(world.event_loop(*window_size(arm.workers, 1)), maxlen=0)
    return world


def sampled_steps_per_s(arm: Arm, algorithm: dict[str, Any]) -> float:
    """Like `allreduce_steps_per_s`, over enough steps to average over random step times."""
    return allreduce_steps_per_s(arm, algorithm, _sample_steps(arm))


def _bucket_choices(size_bytes: int) -> list[int | str]:
    """Return the values of `buckets` to try for a model of this size."""
    choices: list[int | str] = [count for count in BUCKET_COUNTS if count <= size_bytes]
    if size_bytes <= max(BUCKET_COUNTS) * DDP_BYTES:
        choices.insert(0, "ddp")
    return choices


def _undisturbed(arm: Arm) -> Arm:
    assert arm.network is not None
    network = arm.network.model_copy(update={"partitions": ()})
    return arm.model_copy(update={"network": network, "faults": (), "restart": None, "topology": Complete()})


def _fastest_collective(arm: Arm, size_bytes: int, one_hop: bool, draws: int) -> Collective:
    network = arm.network
    assert network is not None
    members = list(range(arm.workers))
    events = network.needs_messages
    regions = network.regions()
    collectives = [*lean_collectives(network, arm.workers), RecursiveDoubling(events=events)]
    if regions:
        first = sum(regions.get(member) == regions.get(0) for member in members)
        collectives.append(HierarchicalCollective(group_size=first, events=events))
    if one_hop and any(each.name == "direct" for each in collectives):  # both use every pair of workers
        collectives.append(OneHop(events=events))
    seconds = [_mean_time_s(arm, each, size_bytes, members, draws) for each in collectives]
    return next(each for each, time_s in zip(collectives, seconds, strict=True) if time_s <= CLEAR_GAIN * min(seconds))


def _written(collective: Collective) -> Any:
    parameters = collective.model_dump(mode="json", exclude_defaults=True)
    return {"name": collective.name, **parameters} if parameters else collective.name


def with_timeout(algorithm: ScenarioDict, timeout_s: float) -> ScenarioDict:
    """Return the algorithm's section with a default `timeout_s`, if the algorithm has that parameter."""
    kind = _class_of(algorithm)
    return {"timeout_s": timeout_s, **algorithm} if kind and "timeout_s" in kind.model_fields else algorithm


def stops_by_default(algorithm: ScenarioDict) -> bool:
    """Return whether the late workers of an algorithm abandon their gradients unless it has `stop: false`.

    In a custom class, `stop` may mean anything. It counts only if it is inherited, if it is seen to reach `w.group`,
    or if the workers let a server interrupt their gradients.
    """
    kind = _class_of(algorithm)
    field = kind.model_fields.get("stop") if kind else None
    if kind is None or field is None or field.annotation not in (bool, bool | None) or field.default is False:
        return False
    if any(is_built_in(base) and "stop" in getattr(base, "model_fields", ()) for base in kind.__mro__):
        return True
    if "compute_unless_newer" in methods_used(kind):
        return True
    try:
        return passes_on(kind.model_validate(algorithm), "stop")
    except ValidationError:  # the run reports it
        return False


def can_drop_gradients(algorithm: ScenarioDict) -> bool:
    """Return whether the rounds of such an algorithm can close while a worker computes."""
    return stops_by_default(algorithm) and bool(algorithm.get("backup") or algorithm.get("timeout_s"))


def parsed_algorithm(section: Any) -> Algorithm:
    """Validate the section `algorithm` without a cluster. Raises InputError."""
    try:
        algorithm: Algorithm = TypeAdapter(AnyAlgorithm).validate_python(section)
    except ValidationError as error:
        raise InputError(error_line(error)) from None
    return algorithm


def _class_of(algorithm: ScenarioDict) -> type[Algorithm] | None:
    name = str(algorithm.get("name"))
    return algorithm_class(name) if is_path(name) else ALGORITHMS.get(name)
