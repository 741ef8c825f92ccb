"""Local steps that are planned together as one event.

Between two exchanges, the times of a worker's steps are known in advance. `PlannedSteps` are such steps with one
event at its end, instead of one for each step. Everything that happens meanwhile finds the worker as if each step had
been an event: reading its row or counting its steps first brings them up to date (`settle`). A message that it listens
for lets it finish only the current gradient (`cut`), and a crash loses that gradient (`abandon`).

Only built-in algorithms plan steps, because they are tested never to modify a worker in the middle of them.
"""

from __future__ import annotations

from bisect import bisect_right
from typing import Protocol

from ...cluster.compute_time import Pace
from ...optimizers import Optimizer
from ..core.clock import Completion
from ..core.timeline import Activity
from ..state.context import Context


class StepTaker(Protocol):
    """A worker, as its planned steps see it.

    `taken` steps are counted. `gradients` are begun, without those that are only planned.
    """

    context: Context
    index: int
    row: int
    taken: int
    gradients: int
    pace: Pace
    activity: Activity
    optimizer: Optimizer | None
    stretch: PlannedSteps | None


class OneStep(Completion):
    """The end of one step, along the row `gradient`. Unless it `is_last`, another is to follow."""

    __slots__ = ("gradient", "is_last")

    def __init__(self, worker: StepTaker, tick: int, gradient: int, is_last: bool):
        self.gradient, self.is_last = gradient, is_last
        super().__init__(worker.context.clock, tick, worker.index)


class PlannedSteps(Completion):
    """A run of `planned` consecutive local steps whose durations are already drawn, scheduled as a single event.

    If the worker learns, each step is x ← cx − ηg with the same numbers. `done` is the number of steps that are in the
    program.

    Step k, counted from 0, ends at the tick origin + sums[place + k] of the worker's pace. The pace does not move while
    the worker has this stretch, so nothing else may draw from it. It is moved on when the stretch is over.
    """

    __slots__ = ("done", "first", "origin", "planned", "worker")

    def __init__(self, worker: StepTaker, count: int):
        context, pace = worker.context, worker.pace
        self.worker, self.planned, self.done, self.first = worker, count, 0, worker.gradients
        self.origin = context.clock.now - (int(pace.sums[pace.place - 1]) if pace.place else 0)
        super().__init__(context.clock, self._end(count - 1), worker.index)
        worker.gradients += 1  # begun
        context.steps.ahead += count
        if context.with_gradients:  # a run without gradients has no rows
            context.program.behind[worker.row] = self.settle

    def settle(self) -> None:
        """Add the steps that are over by now to the program and to the count."""
        clock, pace = self.worker.context.clock, self.worker.pace
        begin, end = pace.place + self.done, pace.place + self.planned
        over = bisect_right(pace.sums, clock.now - self.origin, begin, end) - pace.place
        if over > self.done and not clock.over(self._end(over - 1), self.worker.index):
            over -= 1
        if over > self.done:
            self._commit(over)

    def cut(self) -> None:
        """End the stretch with the current step."""
        self.settle()
        if self.done + 1 < self.planned:
            self.worker.context.steps.ahead -= self.planned - self.done - 1
            self.planned = self.done + 1
            Cut(self, self._end(self.done))

    def abandon(self) -> int:
        """Give up the current step and all later ones. Returns the number of steps that were taken."""
        self.settle()
        self.worker.context.steps.ahead -= self.planned - self.done
        self.worker.context.program.gradients += self.done + 1
        self._detach()
        return self.done

    def _end(self, step: int) -> int:
        """Return the tick at which a step ends."""
        pace = self.worker.pace
        return self.origin + int(pace.sums[pace.place + step])

    def come(self) -> None:
        if self.worker.stretch is not self:
            return  # it was cut or abandoned
        if self.done < self.planned:
            self._commit(self.planned)
        self.worker.context.program.gradients += self.planned
        self._detach()

    def _commit(self, over: int) -> None:
        worker, pace, begin, count = self.worker, self.worker.pace, self.done, over - self.done
        self.done = over  # first, because counting the steps may cut this stretch
        if worker.optimizer and worker.optimizer.plain:
            program = worker.context.program
            program.local_steps(worker.row, worker.index, self.first + begin, count, *worker.optimizer.plain)
            worker.optimizer.steps += count
        worker.taken += count
        worker.gradients = self.first + over + (over < self.planned)
        ends = pace.sums[pace.place + begin : pace.place + over]
        followed = count - (over == self.planned)  # what the worker does next ends the interval of the last step
        if followed and worker.activity.since <= worker.context.timeline.open_until:
            worker.activity.stepped((ends[:followed] + self.origin).tolist())
        worker.context.steps.stepped_at(ends, self.origin)

    def _detach(self) -> None:
        self.worker.stretch = None
        self.worker.context.program.behind.pop(self.worker.row, None)


class Cut(Completion):
    """The end of a stretch that was cut short, at which the process that waits for `stretch` continues."""

    __slots__ = ("stretch",)

    def __init__(self, stretch: PlannedSteps, tick: int):
        super().__init__(stretch.worker.context.clock, tick, stretch.worker.index)
        self.stretch = stretch

    def come(self) -> None:
        stretch = self.stretch
        if stretch.worker.stretch is not stretch:
            return
        stretch.come()
        # When its planned end comes, no process waits for it any more.
        waiting, stretch.callbacks = stretch.callbacks, []
        for callback in (waiting or ())[1:]:
            callback(stretch)
