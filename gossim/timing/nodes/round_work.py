"""The work of a worker for a round that may close without it.

A late worker that completed its steps would start the next round late too, and each round would bring it only one
timeout closer to the others. It therefore finishes the step that is under way, and skips the rest.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import simpy


class RoundWork:
    """Tells a worker that it is too late for its round, until it has handed in its result.

    Args:
        worker: The worker.
        closed: The event that the round accepts no more results.
        round_steps: Returns the number of steps that the round takes.
    """

    def __init__(self, worker: Any, closed: simpy.Event, round_steps: Callable[[], int]):
        self._worker = worker
        self._closed = closed
        self._round_steps = round_steps
        self._skipped_calls = 0
        self._is_handed_in = False
        if closed.callbacks is not None:
            closed.callbacks.append(self._end_planned_steps)

    @property
    def is_late(self) -> bool:
        return self._closed.triggered and not self._is_handed_in

    def hand_in(self) -> None:
        self._is_handed_in = True

    def skips_call(self) -> bool:
        """Return whether a call that would compute for this round returns at once, because the worker is late.

        No more calls are skipped than the round has steps. Otherwise, a loop that waits for the time to pass or for
        its step count to rise would never end.
        """
        if not self.is_late or self._skipped_calls >= self._round_steps():
            return False
        self._skipped_calls += 1
        return True

    def _end_planned_steps(self, closed: simpy.Event) -> None:
        if self.is_late and self._worker.step_plan is not None:
            self._worker.step_plan.cut()
