"""A worker that takes many steps by itself."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

import simpy

from ...rng import PeerRandom
from .companion import WithCompanion
from .planned_steps import OneStep, PlannedSteps


class WithLocalSteps(WithCompanion):
    """Takes steps on its own gradients, one after the other. They are planned ahead if possible."""

    rng: PeerRandom
    listens = False  # whether a message ends its local steps

    def local_steps(self, count: int | None = None) -> Generator[simpy.Event, Any, None]:
        """Take steps on its own gradients. Use `yield from`.

        Args:
            count: The number of steps; without it, the worker never stops.
        """
        self.listens = False
        while count is None or count > 0:
            steps = self._begin_steps(count)
            yield steps
            taken = self._end_steps(steps)
            count = None if count is None else count - taken

    def local_steps_until(self, probability: float) -> Generator[simpy.Event, Any, bool]:
        """Take at least one step on its own gradients, until a random event happens or a message arrives. Use `yield
        from`.

        After each step, the worker draws one of its own random numbers. A single worker draws none and never stops.

        Args:
            probability: The worker stops after a step if the drawn number is below this.

        Returns:
            True if it stopped at a random number, False if there is a message in the mailbox.
        """
        if self.alone:
            yield from self.local_steps()
        self.listens = True
        while True:
            until, will_stop = self.rng.ahead_until(probability)
            steps = self._begin_steps(1 if self.mailbox else until)
            yield steps
            taken = self._end_steps(steps)
            if isinstance(steps, PlannedSteps):
                self.rng.skip(taken)
                stops = will_stop and taken == until
            else:  # a request handler may have drawn from `rng` during the step
                stops = self.rng.random() < probability
            if stops:
                return True
            if self.mailbox:
                return False

    def _begin_steps(self, limit: int | None) -> PlannedSteps | OneStep:
        """Return the steps that can be planned at once: at least one, and at most `limit`. Use `yield`."""
        self._require_idle()
        plannable = self.context.steps.plannable(self)
        known = min(self.pace.ahead(), limit or plannable, plannable) if plannable else 0
        if known:
            self.activity.enter("computing")
            self.stretch = PlannedSteps(self, known)
            return self.stretch
        gradient = self.gradient()
        return OneStep(self, self._end_of_gradient(), gradient, limit == 1)

    def _end_steps(self, steps: PlannedSteps | OneStep) -> int:
        """End these steps and return how many there were."""
        if isinstance(steps, PlannedSteps):
            self.pace.skip(steps.planned)
            return steps.planned
        self.step(steps.gradient)
        return 1

    def heard(self) -> None:
        if self.stretch is not None and self.listens:
            self.stretch.cut()

    def stop_stepping(self) -> None:
        if self.stretch is not None:
            taken = self.stretch.abandon()
            self.pace.skip(taken + 1)
            if self.listens:
                self.rng.skip(taken)
