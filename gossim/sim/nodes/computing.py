"""Gradient computation and optimizer steps."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

import simpy

from ...cluster.compute_time import RecordingExhausted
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
    """The part of a worker that computes gradients, waits for their compute time, and applies them."""

    optimizer: Optimizer | None = None
    step_plan: PlannedSteps | None = None
    compute_span = (0, 0)
    """The ticks at which the last `compute` began and will end."""
    # Each worker reuses one gradient row. Rows from the shared pool would create dependencies between workers.
    _spare_row: int | None = None
    computed_s = 0.0  # total compute time of the gradients started so far

    def __init__(self, context: Context, index: int, alpha: Any, peers: Peers):
        super().__init__(context, index, alpha, peers)
        settings = context.settings
        if context.with_gradients and settings.optimizer:
            self.optimizer = optimizer_for(
                settings.optimizer.of_worker(index), context.program, self.row, context.clock
            )
        self.taken = 0  # steps counted so far; `steps` also includes finished planned steps
        self.gradients = 0
        self.activity = Activity(context.timeline, index)
        self.pace = settings.gradient_s(context.seed, index)

    @property
    def workers(self) -> int:
        """The number of workers M, including this one."""
        return self.context.settings.workers

    @property
    def alone(self) -> bool:
        """Whether there is only one worker."""
        return self.workers == 1

    @property
    def steps(self) -> int:
        """The number of steps that this worker has taken."""
        if self.step_plan is not None:
            self.step_plan.settle()
        return self.taken

    @property
    def mean_gradient_s(self) -> float:
        """The mean compute time of this worker's gradients so far, in seconds; 0 before the first."""
        return self.computed_s / self.gradients if self.gradients else 0.0

    def gradient(self, at: int | None = None) -> int:
        """Return the gradient on this worker's next minibatch. This takes no simulated time; `compute` waits for it.

        Args:
            at: The row whose current value is the point of evaluation. Defaults to the worker's parameters.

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
        """Wait for the compute time of one gradient. Use `yield`.

        Raises:
            RunError: If the time is less than a picosecond.
        """
        self._require_idle()
        ends = self._end_of_gradient()
        self.compute_span = self.context.clock.now, ends
        return Completion(self.context.clock, ends, self.index)

    def wait(self, seconds: float) -> simpy.Event:
        """Return an event that occurs after `seconds`. Use `yield`, as in `yield computed | w.wait(0.1)`.

        This does not change the activity that the timeline records for the worker.
        """
        return self.context.clock.wait(seconds)

    def compute_unless_newer(self) -> Generator[simpy.Event, Any, bool]:
        """Wait for the compute time of one gradient, or until newer server parameters arrive. Use `yield from`.

        The worker calls `adopt` on arriving parameters, so it loads newer ones and discards older ones. Parameters that
        arrive exactly when the gradient finishes still interrupt it.

        Returns:
            Whether the gradient was finished. If not, release its row with `give_back`.
        """
        computed = self.compute()
        while True:
            yield computed | self.news()
            if computed.processed:
                return True
            if self.adopt():
                return False

    def _end_of_gradient(self) -> int:
        """Return the tick at which a gradient that starts now finishes.

        If the worker has no recorded compute times left, return NEVER and stop the run at the end of this instant.
        """
        self.activity.enter("computing")
        clock = self.context.clock
        try:
            seconds = self.pace(clock.now_s)
        except RecordingExhausted:
            self.context.steps.end()
            return NEVER
        if not (lasts := ticks(seconds)):
            raise RunError(f"a gradient of {seconds} s is shorter than a picosecond, the resolution of the clock")
        self.computed_s += seconds
        return clock.now + lasts

    def _require_idle(self) -> None:
        if self.step_plan is not None:
            raise RunError(
                f"worker {self.index} computes a gradient during its local steps: only one process may compute on it"
            )

    def step(self, gradient: int, own: bool = True, scale: float = 1.0) -> None:
        """Apply a gradient with one optimizer step, and release its row.

        Args:
            gradient: The row of the gradient.
            own: Whether the row is or includes this worker's gradient. Only then is the step counted.
            scale: A factor on the learning rate of this step.
        """
        if self.optimizer:
            self.optimizer.step(gradient, scale)
        self.give_back(gradient)
        if own:
            self.count_step()

    def count_step(self) -> None:
        """Count a step for this worker. Call this when one of its gradients is applied other than by `step`."""
        self.taken += 1
        self.context.steps.stepped(self.index)

    def give_back(self, row: int) -> None:
        """Release a gradient row. If nothing else refers to it, it is reused for this worker's next gradient."""
        rows = self.context.program.rows
        self.drafts.pop(row, None)
        if self._spare_row is None and rows.give_back(row):
            self._spare_row = row
        else:
            rows.release(row)
