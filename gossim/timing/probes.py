"""The probes of a world: their times, what each records, and the samples of the consensus distance between them."""

from __future__ import annotations

import math
from collections import deque
from functools import partial
from typing import Any, Protocol

from ..base.units import PER_SECOND, ticks
from .nodes.server import Server
from .nodes.stagnation import PROBES_WITHOUT_GRADIENT
from .nodes.worker import Worker
from .state.accounting import accounting_totals
from .state.context import Context
from .state.distance_samples import SampleTimes
from .state.probe_stats import ByWorker, Population, ProbeStats, sitting_out


class Probed(Protocol):
    """The nodes of the current phase, and their state."""

    workers: list[Worker]
    servers: list[Server]

    def by_worker(self) -> ByWorker: ...

    def taking_part(self) -> list[bool]: ...

    def alpha_in_flight(self) -> Any: ...


class Probes:
    """Records a world at the times of its grid, and whenever the world asks.

    Attributes:
        due_s: The time on the grid that was last returned by `advance`.
        last_tick: The tick of the last probe, or −1.
        sample_times: If it is set, the consensus distance is sampled between the probes.
        sample_positions: If it is set, it receives the position in the schedule of each sample.
        count_steps_at_s: Ascending times at which to count the steps, if no probe does.
        steps_between: These times, each with its count.
    """

    def __init__(self, context: Context, world: Probed):
        self._context = context
        self._world = world
        self._clock = context.clock
        self._grid = context.settings.probe.grid
        self._scheduled = 0

        self.due_s = 0.0
        self.last_tick = -1
        self.sample_times: SampleTimes | None = None
        self.sample_positions: list[int] | None = None
        self.count_steps_at_s: deque[float] = deque()
        self.steps_between: list[tuple[float, int]] = []

        # The first probe shows the workers' own starts, even if they exchange parameters at time 0.
        self._start_rows: list[int] = []
        if context.starts:
            self._start_rows = [context.program.copy(node.row) for node in (*world.workers, *world.servers)]

    def advance(self) -> float:
        """Return the next time on the grid."""
        self.due_s = self._grid.time_s(self._scheduled)
        self._scheduled += 1
        return self.due_s

    def has_lost_patience(self, time_s: float) -> bool:
        """Return whether the probe at this time should check that the workers still compute gradients."""
        grid = self._grid
        if grid.max_every_s:  # the dense probes at the start must not shorten the patience
            return time_s >= (PROBES_WITHOUT_GRADIENT - 1) * max(grid.every_s, grid.max_every_s)

        # A growing grid takes too long to reach that many probes, so also check after that many times its even part.
        is_late = time_s >= PROBES_WITHOUT_GRADIENT * grid.every_s * (grid.thin_after or math.inf)
        return is_late or self._scheduled % PROBES_WITHOUT_GRADIENT == 0

    def record(self, time_s: float, is_last: bool) -> None:
        context = self._context
        world = self._world
        network = context.network
        self.last_tick = self._clock.now

        rows = list(self._start_rows) or [node.row for node in (*world.workers, *world.servers)]
        if context.output is not None:
            rows.append(context.output.row)
        if context.observed.has_output_at(time_s) != (context.output is not None):
            context.observed.output_changes_s.append(time_s)

        alpha_in_flight = world.alpha_in_flight()
        stats = ProbeStats(
            time_s=time_s,
            gradient_steps=context.steps.taken,
            bytes_sent=network.bytes_sent,
            bytes_carried=network.bytes_carried,
            messages_sent=network.messages_sent,
            alpha_in_flight=alpha_in_flight,
            alpha_lost=None if alpha_in_flight is None else network.alpha_lost,
            by_worker=world.by_worker(),
            served=len(rows) > len(world.workers),
            counts_for=context.counts_for,
            accounts=self._accounts(time_s),
            is_last=is_last,
            sample_shares=self.sample_times.shares(self._clock.now) if self.sample_times else (),
            sitting_out=sitting_out(world.workers) if world.servers else (),
        )

        context.program.probe_copies(rows, stats)
        while self._start_rows:
            context.program.rows.release(self._start_rows.pop())

    def _accounts(self, time_s: float) -> dict[str, float] | None:
        context = self._context
        if not context.settings.accounts:
            return None
        workers = self._world.workers
        useful = sum(worker._tally.useful_ticks(self._clock.now) for worker in workers)
        useful -= context.lost_work(workers).ticks
        return accounting_totals(context.settings, context.network, time_s, useful / len(workers) / PER_SECOND)

    def schedule_samples(self) -> None:
        """Schedule the samples up to the next probe. None is pending at a probe, where it would hide a deadlock."""
        clock = self._clock
        next_s = min(self._grid.time_s(self._scheduled), self._context.settings.until.time_s or math.inf)
        while self.count_steps_at_s and self.count_steps_at_s[0] < next_s:
            time_s = self.count_steps_at_s.popleft()
            if clock.now < ticks(time_s) < ticks(next_s):
                clock.after_all(time_s, partial(self._count_steps, time_s))

        if self.sample_times is not None:
            for tick in self.sample_times.between(clock.now, ticks(next_s), self._context.steps.taken):
                clock.after_instant(tick, self._sample)

    def _count_steps(self, time_s: float) -> None:
        steps = self._context.steps
        steps.update_staleness()
        self.steps_between.append((time_s, steps.taken))

    def _sample(self) -> None:
        assert self.sample_times is not None
        context = self._context
        steps = context.steps.taken
        self.sample_times.count_sample()
        if self.sample_positions is not None:
            self.sample_positions.append(context.schedule.run_position(steps))

        workers = self._world.workers
        population = Population(self._world.taking_part(), context.counts_for, self._clock.now_s, steps)
        if self._world.servers:  # they do not count, and may be nearly all workers
            workers = [workers[index] for index in population.participants]
            population = population.of_participants()
        context.program.probe_copies([worker.row for worker in workers], population)
