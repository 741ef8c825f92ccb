"""The position of a run in a learning-rate schedule that follows all workers."""

from __future__ import annotations

from fractions import Fraction

from ..settings import Settings


class MeanSteps:
    """Converts the steps of all workers into the mean steps of one.

    Without a time limit, the run counts the steps of all M workers, so each is 1/M, and the schedule ends with the run.
    With one, a step is one over the number of workers that are up. Otherwise, a crash would slow the decay.
    """

    def __init__(self, settings: Settings):
        until = settings.until
        self._counts_all = until.time_s is None and bool(until.steps or until.gradient_steps or until.epochs)
        self.workers = settings.workers  # those among which a step is shared
        self._total = 0  # the steps when the number of workers last changed
        self._mean: Fraction | int = 0  # their mean

    def of(self, total: int) -> Fraction:
        """Return the mean after this many steps of all workers together."""
        return self._mean + Fraction(total - self._total, max(1, self.workers))

    def whole(self, total: int) -> int:
        """Return the mean, rounded down. This is faster as long as no worker has failed."""
        return int(self.of(total)) if self._total else total // max(1, self.workers)

    def add_workers(self, count: int, total: int) -> None:
        """Record that workers have come up, or gone down if `count` is negative, after `total` steps."""
        if self._counts_all:
            return
        self._mean = self.of(total)
        self._total = total
        self.workers += count
