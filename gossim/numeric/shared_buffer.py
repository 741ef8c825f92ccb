"""The numeric plane of several runs of one problem. They share a parameter buffer, so their gradients are batched."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Iterable, Sequence
from copy import copy
from functools import partial
from typing import Any

from ..base.errors import Diverged
from ..base.process.global_rng import GLOBAL_RNG_LOCK
from ..problems.problem import Problem
from ..profiling import Stopwatch
from ..program import Op
from ..scenario.arm import Arm
from .arrays import OnProbe, Rows
from .batched import ParameterBuffer
from .plane_protocol import Snapshot
from .planes import TrainingFactory, require_gradients, training_context
from .profiled import TimedGradients, synchronize_stopwatch
from .runtime import repeatable, thread_context

NewRecorder = Callable[[Problem], OnProbe]
"""Takes the problem of a run, and returns the function that records its probes."""


class Lane:
    """One run in a shared buffer. Once it has `diverged`, its probes are skipped, and the other runs continue."""

    diverged: Diverged | None = None

    def __init__(self, buffer: ParameterBuffer, simulation: int, lane: int, record: OnProbe):
        self.buffer = weakref.proxy(buffer)  # it holds `measure`, and a cycle would keep its tensors after the run
        self.simulation = simulation
        self.lane = lane
        self.record = record

    def measure(self, rows: Rows, stats: Any) -> None:
        try:
            if self.diverged is None:
                with self.buffer.stopwatch.share("probes"):
                    self.record(rows, stats)
        except Diverged as error:
            self.diverged = copy(error)  # without its traceback, whose frames hold the buffer

    def snapshot(self, rows: Sequence[int]) -> Snapshot:
        """Return the contents of these rows, for a checkpoint."""
        tenant = self.buffer.tenants[self.simulation]
        return Snapshot({}, [self.buffer.read(tenant, rows, self.lane).cpu().numpy()])


class SharedBuffer:
    """Executes the programs of several simulations together.

    Each entry of `simulations` is an arm, a seed, and a recorder for each learning rate that it trains with.

    `auto` is the device type that the run has chosen for `device: auto`.
    """

    def __init__(
        self,
        simulations: Sequence[tuple[Arm, int, Sequence[NewRecorder]]],
        auto: str | None,
        stopwatch: Stopwatch | None = None,
    ):
        first_arm, _, first_recorders = simulations[0]
        dtype = first_arm.dtype

        built: dict[tuple[int, int], Problem] = {}
        for arm, seed, _ in simulations:
            if (arm.workers, seed) not in built:
                first = next(iter(built.values()), None)
                built[arm.workers, seed] = TrainingFactory({"": arm}, "batched", auto=auto).problem(arm, seed, first)
        problems = [built[arm.workers, seed] for arm, seed, _ in simulations]
        self.problem = problems[0].concatenate(problems)

        self.dtype = dtype
        for arm, seed, _ in simulations:
            require_gradients(self.problem, arm, seed)

        self.run_context = partial(training_context, problems[0], dtype)
        executed = TimedGradients(stopwatch, self.problem) if stopwatch else self.problem
        self.buffer = ParameterBuffer(executed, lanes=len(first_recorders))
        if stopwatch:
            self.buffer.stopwatch = synchronize_stopwatch(stopwatch, self.problem.device)

        self.lanes: list[list[Lane]] = []
        first_worker = 0
        for simulation, ((arm, _, recorders), problem) in enumerate(zip(simulations, problems, strict=True)):
            lanes = [Lane(self.buffer, simulation, lane, new(problem)) for lane, new in enumerate(recorders)]
            self.lanes.append(lanes)
            self.buffer.admit(problem.initial(), [lane.measure for lane in lanes], first_worker)
            first_worker += arm.workers

    def run(self, windows: Iterable[tuple[int, Sequence[Op], Sequence[int]]]) -> None:
        """Execute one window per simulation, given as its index, its operations, and the rows that stay in use."""
        with GLOBAL_RNG_LOCK, thread_context(self.problem), repeatable(self.problem.device, self.dtype):
            self.buffer.run([(self.buffer.tenants[simulation], ops, live) for simulation, ops, live in windows])
