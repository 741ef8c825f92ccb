"""Collects everything that the timing plane records."""

from __future__ import annotations

from typing import Any

from gossim.base.errors import RunError
from gossim.program import Probe
from gossim.scenario.arm import Arm
from gossim.scenario.derived import message_bytes, steps_limit
from gossim.tables.probe_rows import activities, exchanges
from gossim.timing.world import World


def ledger(arm: Arm, seed: int, with_gradients: bool, window: int) -> Any:
    """Return everything that the timing plane records in a run, or its error. The program is not executed."""
    assert not arm.algorithm.reads_values()
    world = World(
        arm, arm.algorithm, seed, message_bytes(arm), steps_limit(arm), timeline_limit=60, with_gradients=with_gradients
    )
    stats: list[Any] = []
    error = None
    try:
        for ops in world.event_loop(window, 10**9):
            # The weight of each worker in x̄ is not a timing result.
            stats += [op.stats._replace(counts_for=None) for op in ops if isinstance(op, Probe)]
    except RunError as broken:
        error = str(broken)
    return (error, stats, world.timeline.intervals, *recorded(world))


def recorded(world: World) -> tuple[Any, ...]:
    """Return what a world has recorded at the end of its run, except probes and intervals."""
    summary = world.summary()
    return list(exchanges(summary)), list(activities(summary)), world.network.messages_lost, world.staleness()
