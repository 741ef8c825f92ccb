"""How far the parameters of a worker have come, and how much work has gone into models that have lost."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from .useful_time import NO_WORK, Work


@dataclass(frozen=True, order=True)
class Progress:
    """The number of `means` of all workers that have led to some parameters, like the `step` of torchft.

    It goes wherever the parameters go. In a run with a goodput, `work` is what these means hold. It decides nothing.
    """

    means: int = 0
    work: Work = field(default=NO_WORK, compare=False)

    def after_mean(self, work: Work) -> Progress:
        return Progress(self.means + 1, self.work.plus(work))


NO_PROGRESS = Progress()


class Branches:
    """Adds up the work in all means. While the best worker is down, the others may continue from an older model."""

    def __init__(self) -> None:
        self._total = NO_WORK
        self._contributed: dict[int, Work] = {}

    def contribute(self, kept: Mapping[int, Work]) -> Work:
        """Return the work that is new in a mean, given all that each of its contributors has kept so far."""
        new = NO_WORK
        for worker, work in kept.items():
            new = new.plus(work.minus(self._contributed.get(worker, NO_WORK)))
        self._contributed |= kept
        return new

    def add_mean(self, work: Work) -> None:
        self._total = self._total.plus(work)

    def lost(self, held: Iterable[Progress]) -> Work:
        """Return the work in those means that have not led to the best of the `held` models."""
        best = max(held, key=lambda progress: (progress.means, progress.work), default=None)
        if best is None or best.work.steps >= self._total.steps:
            return NO_WORK
        return self._total.minus(best.work)
