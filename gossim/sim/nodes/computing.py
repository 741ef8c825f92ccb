"""A worker that computes gradients and takes steps along them."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

import simpy

from ...cluster.compute_time import RecordOver
from ...errors import RunError
from ...optimizers import Optimizer, optimizer_for
from ...units import ticks
from ..core.clock import Completion
from ..core.timeline import Activity
from ..network.link_sharing import NEVER
from ..state.context import Context
from ..state.protocols import Peers
from .planned_steps import PlannedSteps
from .recovery import Recovering


class Computing(Recovering):
    """Computes gradients at its own pace, and takes steps along them."""

    optimizer: Optimizer | None = None
    stretch: PlannedSteps | None = None
    spell = (0, 0)
    """The ticks at which the last `compute` began and will end."""
    # Not from the common pool, because rows that change hands would make workers' gradients depend on each other.
    _spare_row: int | None = None
    computed_s = 0.0  # spent on the gradients that `compute` has begun

    def __init__(self, context: Context, index: int, alpha: Any, peers: Peers):
        super().__init__(context, index, alpha, peers)
        settings = context.settings
        if context.with_gradients and settings.optimizer:
            self.optimizer = optimizer_for(
                settings.optimizer.of_worker(index), context.program, self.row, context.clock
            )
        self.taken = 0  # counted steps; use `steps` to read their number
        self.gradients = 0
        self.activity = Activity(context.timeline, index)
        self.pace = settings.gradient_s(context.seed, index)

    @property
    def workers(self) -> int:
        """The number of workers, this one included."""
        return self.context.settings.workers

    @property
    def alone(self) -> bool:
        """Whether there is only one worker."""
        return self.workers == 1

    @property
    def steps(self) -> int:
        """The number of gradient steps that it has taken."""
        if self.stretch is not None:
            self.stretch.settle()
        return self.taken

    @property
    def mean_gradient_s(self) -> float:
        """The mean time of this worker's gradients so far, in seconds; 0 before the first."""
        return self.computed_s / self.gradients if self.gradients else 0.0

    def gradient(self, at: int | None = None) -> int:
        """Return the gradient on this worker's next minibatch. This takes no simulated time; `compute` does.

        Args:
            at: The row at which to take it, with its content at this instant; by default the worker's parameters.

        Returns:
            The row of the gradient.
        """
        self._require_idle()
        spare, self._spare_row = self._spare_row, None
        row = self.context.program.rows.allocate() if spare is None else spare
        self.context.program.grad(row, self.row if at is None else at, self.index, self.gradients)
        self.gradients += 1
        self.drafts[row] = None
        return row

    def compute(self) -> simpy.Event:
        """Wait for the time of one gradient. Use `yield`.

        Raises:
            RunError: If the time is less than a picosecond.
        """
        self._require_idle()
        ends = self._end_of_gradient()
        self.spell = self.context.clock.now, ends
        return Completion(self.context.clock, ends, self.index)

    def wait(self, seconds: float) -> simpy.Event:
        """Wait for `seconds`, whatever the worker does meanwhile. Use `yield`, as in `yield computed | w.wait(0.1)`."""
        return self.context.clock.wait(seconds)

    def compute_unless_newer(self) -> Generator[simpy.Event, Any, bool]:
        """Wait for the time of one gradient, but stop as soon as newer parameters of a server arrive. Use `yield from`.

        The worker takes over (`adopt`s) newer parameters when they arrive, and discards older ones. Parameters that
        arrive at exactly the tick at which the gradient ends still stop it.

        Returns:
            Whether the gradient is finished. If not, the worker has given it up, and its row must be given back.
        """
        computed = self.compute()
        while True:
            yield computed | self.news()
            if computed.processed:
                return True
            if self.adopt():
                return False

    def _end_of_gradient(self) -> int:
        """Return the tick at which a gradient that begins now is finished.

        It is NEVER if the worker has no more recorded times. The run then ends with this instant.
        """
        self.activity.enter("computing")
        clock = self.context.clock
        try:
            seconds = self.pace(clock.now_s)
        except RecordOver:
            self.context.steps.end()
            return NEVER
        if not (lasts := ticks(seconds)):
            raise RunError(f"a gradient of {seconds} s is shorter than a picosecond, by which the clock counts")
        self.computed_s += seconds
        return clock.now + lasts

    def _require_idle(self) -> None:
        if self.stretch is not None:
            raise RunError(
                f"worker {self.index} computes a gradient while it takes local steps: only one process at a time can"
            )

    def step(self, gradient: int, own: bool = True, scale: float = 1.0) -> None:
        """Take one step of the optimizer along a gradient, and give its row back.

        Args:
            gradient: The row of the gradient.
            own: Whether the gradient is this worker's own, or contains it. Only then does the step count.
            scale: Multiplies the learning rate of this step.
        """
        if self.optimizer:
            self.optimizer.step(gradient, scale)
        self.give_back(gradient)
        if own:
            self.count_step()

    def count_step(self) -> None:
        """Count a step of this worker, because one of its gradients has changed parameters, here or elsewhere."""
        self.taken += 1
        self.context.steps.stepped(self.index)

    def give_back(self, row: int) -> None:
        """Give up a row. It is kept for this worker's next gradient if nothing else holds it."""
        rows = self.context.program.rows
        self.drafts.pop(row, None)
        if self._spare_row is None and rows.give_back(row):
            self._spare_row = row
        else:
            rows.release(row)
