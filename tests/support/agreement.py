"""Carries out an arm in every way that gossim has, and checks that they agree."""

from __future__ import annotations

from typing import Any, NamedTuple

import torch

from gossim import RunError
from gossim.numeric.batched import batched_executor
from gossim.numeric.reference import Reference
from gossim.program import Probe
from gossim.scenario.derived import message_bytes, steps_limit
from gossim.timing.world import World
from support.engine import gradients_of, reader_of
from support.ledger import recorded


class Outcome(NamedTuple):
    """What a run gives: the error in which it ends, if it does, all that the timing plane records, and the rows of each
    probe."""

    error: str | None
    stats: list[Any]
    recorded: tuple[Any, ...]
    intervals: list[Any]
    rows: list[torch.Tensor]


def event_by_event(arm, seed):
    """Event by event, one event per step. Rows are poisoned the moment they are freed or handed out afresh.

    Checks besides that time does not decrease and that no message on its way has lost its rows.
    """
    assert arm.problem is not None
    stats: list[Any] = []
    probed: list[torch.Tensor] = []

    def measure(rows: torch.Tensor, known: Any) -> None:
        stats.append(known)
        probed.append(rows.clone())

    problem = gradients_of(arm, seed)
    world = World(arm, arm.algorithm, seed, message_bytes(arm), steps_limit(arm), stepwise=True, timeline_limit=10**6)
    reference, rows = Reference(problem, measure), world.program.rows
    nothing = torch.full((problem.dim,), torch.nan, dtype=torch.float64)
    error, before = None, world.clock.now
    try:
        for _ in world.events(reference.run, reader_of(problem, reference)):
            assert world.clock.now >= before
            before = world.clock.now
            assert all(rows.holders[row] for message in world.network.in_flight for row in message.rows)
            for row in reference.rows:
                if not (rows.holders[row] and rows.written[row]):
                    reference.rows[row] = nothing
    except RunError as broken:
        error = str(broken)
    reference.run(world.program.take())
    return Outcome(error, stats, recorded(world), world.timeline.intervals, probed)


def by_the_batched(arm, seed, window, timeline_limit):
    """Run in windows. Steps after the recorded timeline are planned together."""
    assert arm.problem is not None
    outcome = Outcome(None, [], (), [], [])

    def measure(rows: torch.Tensor, known: Any) -> None:
        outcome.stats.append(known)
        outcome.rows.append(rows.clone())

    world = World(arm, arm.algorithm, seed, message_bytes(arm), steps_limit(arm), timeline_limit=timeline_limit)
    problem = gradients_of(arm, seed)
    batched = batched_executor(problem, measure, reads=arm.algorithm.reads_values())
    error = None
    try:
        for ops in world.event_loop(window, 10**9, reader_of(problem, batched)):
            batched.run(ops)
    except RunError as broken:
        error = str(broken)
    return outcome._replace(error=error, recorded=recorded(world), intervals=world.timeline.intervals)


def by_the_clock(arm, seed, timeline_limit):
    """Run a timing-only simulation, without gradients and rows."""
    options: dict[str, Any] = {"with_gradients": False, "timeline_limit": timeline_limit}
    world = World(arm, arm.algorithm, seed, message_bytes(arm), steps_limit(arm), **options)
    stats: list[Any] = []
    error = None
    try:
        for ops in world.event_loop(10**9, 10**9):
            stats += [op.stats for op in ops if isinstance(op, Probe)]
    except RunError as broken:
        error = str(broken)
    return Outcome(error, stats, recorded(world), world.timeline.intervals, [])


def agree(arm, seed, window, timeline_limit=0):
    """Check that all ways to run an arm agree, the timing results exactly. Returns the result of the reference."""
    plain = event_by_event(arm, seed)
    fast = by_the_batched(arm, seed, window, timeline_limit)
    if not arm.algorithm.reads_values():
        assert by_the_clock(arm, seed, timeline_limit)[:-1] == fast[:-1]
    assert (fast.error, fast.stats, fast.recorded) == (plain.error, plain.stats, plain.recorded)
    assert len(fast.rows) == len(plain.rows) == len(plain.stats)
    assert plain.error or len(plain.rows) >= 2
    for one, other in zip(fast.rows, plain.rows, strict=True):
        torch.testing.assert_close(one, other, rtol=1e-10, atol=1e-12)
    return plain
