"""The numeric plane of several runs of one problem: one bank, so that their gradients meet in the same waves."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from ..errors import Diverged
from ..problems.problem import Problem
from ..process.global_rng import PROCESS
from ..profiling import Stopwatch
from ..program import Op
from ..scenario.arm import Arm
from ..tables.probe_rows import Observations
from .batched import ParameterBuffer
from .planes import Executed, Gradients, Snapshot
from .profiled import TimedGradients, settle_with
from .recorder import Recorder, Rows
from .runtime import repeatable, threads_for


class Lane:
    """One run in a shared bank. Once it has `diverged`, its probes are skipped, and the others go on."""

    diverged: Diverged | None = None

    def __init__(self, buffer: ParameterBuffer, clock: int, lane: int, recorder: Recorder):
        self.buffer, self.clock, self.lane, self.recorder = buffer, clock, lane, recorder

    def measure(self, rows: Rows, stats: Any) -> None:
        try:
            if self.diverged is None:
                with self.buffer.watch.share("probes"):
                    self.recorder.measure(rows, stats)
        except Diverged as error:
            self.diverged = error

    def snapshot(self, rows: Sequence[int]) -> Snapshot:
        """Return the contents of these rows, for a checkpoint."""
        return Snapshot({}, [self.buffer.read(self.buffer.tenants[self.clock], rows, self.lane).cpu().numpy()])


class SharedBuffer:
    """Executes the windows of several `clocks`. Each is an arm, a seed, and what each of its lanes has observed."""

    def __init__(self, clocks: Sequence[tuple[Arm, int, list[Observations]]], stopwatch: Stopwatch | None):
        arm, built = clocks[0][0], dict[tuple[int, int], Problem]()
        for own, seed, _ in clocks:
            if (own.workers, seed) not in built:
                built[own.workers, seed] = Gradients({"": own}, "batched").problem(
                    own, seed, next(iter(built.values()), None)
                )
        problems = [built[own.workers, seed] for own, seed, _ in clocks]
        self.problem, self.dtype = problems[0].joined(problems), arm.dtype
        self.tuned = Executed(problems[0], None, arm.dtype).tuned
        self.buffer = ParameterBuffer(
            TimedGradients(stopwatch, self.problem) if stopwatch else self.problem, len(clocks[0][2])
        )
        if stopwatch:
            self.buffer.watch = settle_with(stopwatch, self.problem.device)
        self.lanes: list[list[Lane]] = []
        workers = 0
        for clock, ((own, seed, observed), problem) in enumerate(zip(clocks, problems, strict=True)):
            recorders = [Recorder.of(problem, each, own, seed) for each in observed]
            self.lanes.append([Lane(self.buffer, clock, lane, each) for lane, each in enumerate(recorders)])
            self.buffer.admit(problem.initial(), [lane.measure for lane in self.lanes[-1]], workers)
            workers += own.workers

    def run(self, windows: Iterable[tuple[int, Sequence[Op], Sequence[int]]]) -> None:
        """Execute a window of some clocks: the number of each, its operations, and the rows still read after them."""
        with PROCESS, threads_for(self.problem), repeatable(self.problem.device, self.dtype):
            self.buffer.run([(self.buffer.tenants[clock], ops, live) for clock, ops, live in windows])
