"""Simulate what one average of the workers' parameters costs on the links of an arm."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from ...algorithms.sgd import SGD
from ...base.units import PER_SECOND, ticks
from ...cluster.collectives.base import Collective
from ...cluster.collectives.standard import Direct, Rabenseifner, RingCollective, Tree
from ...cluster.network.section import NetworkSettings
from ...cluster.topology import Complete
from ...timing.collectives.timing import CollectiveRun
from ...timing.settings import Until
from ...timing.state.accounting import accounting_totals
from ...timing.state.context import Context
from ..arm import Arm
from ..derived import message_bytes

MAX_ALL_PAIRS = 64
MAX_RING = 1024
"""The most workers for which about M² messages are timed one by one, and for which a ring is timed by its rounds."""


class Charge(NamedTuple):
    """What one average adds to the cumulative columns of `probes` with the same names."""

    time_s: float = 0.0
    bytes_sent: float = 0.0
    cost: float = 0.0
    energy_kwh: float = 0.0


NEVER = Charge(math.inf, math.inf, math.inf, math.inf)
"""The charge on a network that loses every message."""


def average_over_links(arm: Arm, seed: int = 0, time_s: float = 0.0, members: Iterable[int] | None = None) -> Charge:
    """Simulate one average of the workers' parameters.

    Args:
        arm: The settings that give the links, the size of a message and the prices.
        seed: The seed for random latencies, bandwidths and losses.
        time_s: The simulated time at which the average starts.
        members: The workers that take part; by default all.
    """
    members = list(range(arm.workers) if members is None else members)
    network = arm.network
    if len(members) < 2 or network is None:
        return Charge()
    if network.loss_rate == 1:
        return NEVER
    is_uniform = not (network.has_heterogeneous_links or network.needs_messages)
    collectives = [Direct()] if is_uniform else lean_collectives(network, len(members))  # no formula beats Direct's
    size_bytes = message_bytes(arm)
    return min(simulate_collective(arm, each, size_bytes, members, seed, time_s) for each in collectives)


def lean_collectives(network: NetworkSettings, members: int) -> list[Collective]:
    """Return the collectives that send 2(M − 1) vectors, except those that would take long to simulate."""
    events = network.needs_messages
    is_uniform = not network.has_heterogeneous_links
    is_quick = {
        RingCollective: is_uniform or members <= MAX_RING,
        Direct: is_uniform or bool(network.places),
    }
    kinds: list[Any] = [kind for kind, quick in is_quick.items() if members <= MAX_ALL_PAIRS or (quick and not events)]
    return [kind(events=events) for kind in (*kinds, Rabenseifner, Tree)]


def simulate_collective(
    arm: Arm, collective: Collective, size_bytes: int, members: list[int], seed: int, time_s: float
) -> Charge:
    """Run one collective from `time_s`. If it meets a network partition, it starts again when that has ended."""
    only_links = {"algorithm": SGD(), "problem": None, "optimizer": None, "topology": Complete(), "times_of": None}
    arm = arm.model_copy(update=only_links | {"until": Until(time_s=1.0)})
    start = ticks(time_s)
    while True:
        context = Context(
            arm, arm.algorithm, seed, size_bytes,
            with_gradients=False, stepwise=True, gradient_steps=None, timeline_limit=0, finish=lambda time_s: None,
        )  # fmt: skip
        clock = context.clock
        done = context.clock.event()
        clock.at(start, CollectiveRun(context, collective, 0.0).begin, members, done.succeed)
        healed = None
        while not done.triggered and healed is None:
            clock.step()
            healed = _end_of_partition(context.network.settings, members, clock.now) if clock.now >= start else None
        if done.triggered:
            seconds = (clock.now - ticks(time_s)) / PER_SECOND
            totals = accounting_totals(arm, context.network, seconds, 0.0)
            return Charge(seconds, context.network.bytes_sent, totals.get("cost", 0.0), totals.get("energy_kwh", 0.0))
        assert healed is not None
        start = healed


def _end_of_partition(network: NetworkSettings, members: Sequence[int], tick: int) -> int | None:
    """Return the end of a partition that separates some `members` at `tick`, or None if no partition does."""
    for partition in network.partitions:
        is_active = ticks(partition.from_s) <= tick < ticks(partition.until_s)
        if is_active and len({partition.group_of(member) for member in members} - {None}) > 1:
            return ticks(partition.until_s)
    return None
