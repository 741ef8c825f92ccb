"""Stragglers: rules that slow down the gradient computations of selected workers."""

from __future__ import annotations

import itertools
from collections import deque
from collections.abc import Callable, Iterator
from typing import Annotated, ClassVar, Literal

from ..errors import RunError
from ..rng import Purpose, draw_uniform, in_blocks, stream
from ..schema.chosen import ChosenBy
from ..schema.fields import Lasting, PositiveQuantity, Probability
from .durations import NumberDistribution
from .selection import Chosen

Slowdown = Callable[[float, float], float]
"""Maps the undisturbed compute time and the start time of a gradient to its actual duration, all in seconds."""


class Straggler(Chosen):
    """A rule that specifies which workers are slow, and how."""

    purpose: ClassVar[Purpose] = Purpose.STRAGGLERS
    time_independent: ClassVar[bool] = True
    """Whether the slowdown is independent of the time at which a gradient starts."""
    name: str

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        """Return the slowdown function of a selected worker. `number` is the index of this rule in `stragglers`."""
        raise NotImplementedError


class Persistent(Straggler):
    """Every gradient of the selected workers takes `factor` times as long."""

    everyone: ClassVar[bool] = False
    name: Literal["persistent"] = "persistent"
    factor: PositiveQuantity

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        return lambda work_s, now_s: work_s * self.factor


class RandomSlowdown(Straggler):
    """Each gradient independently takes f = `factor` times as long with probability q = `probability`.

    On average, gradients take 1 + q(f − 1) times as long.
    Source: Luo et al. 2019 (Hop), arXiv:1902.01064.
    """

    name: Literal["random_slowdown"] = "random_slowdown"
    probability: Probability
    factor: PositiveQuantity

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        drawn = in_blocks(draw_uniform, seed, Purpose.STRAGGLERS, number, worker).__next__
        return lambda work_s, now_s: work_s * self.factor if drawn() < self.probability else work_s


MAX_INTERVALS = 300_000
"""The maximum number of slow and normal intervals that one gradient computation may span."""


class Bursty(Straggler):
    """Workers alternate between normal and slow intervals; in a slow interval, work takes `factor` times as long.

    Interval lengths are exponentially distributed, with mean L = `mean_length_s` for slow intervals and mean
    B = `mean_between_s` for normal ones. This is a two-state Markov process that starts from its stationary
    distribution, so a worker is slow for a fraction L/(L + B) of the time. The intervals are fixed in simulated time
    and do not depend on what the worker computes.
    """

    time_independent: ClassVar[bool] = False
    name: Literal["bursty"] = "bursty"
    mean_between_s: Lasting
    mean_length_s: Lasting
    factor: PositiveQuantity

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        intervals = self.intervals(seed, number, worker)
        # Intervals that end after the latest gradient start. They are kept because a dropped gradient may restart.
        ahead: deque[tuple[bool, float]] = deque()

        def finish(work_s: float, now_s: float) -> float:
            while ahead and ahead[0][1] <= now_s:
                ahead.popleft()
            at_s = now_s
            for place in itertools.count():
                if place == len(ahead):
                    ahead.append(next(intervals))
                slow, end_s = ahead[place]
                if end_s <= at_s:
                    continue
                pace = self.factor if slow else 1.0
                if at_s + work_s * pace <= end_s:
                    break
                work_s -= (end_s - at_s) / pace
                at_s = end_s
                if place >= MAX_INTERVALS:
                    raise RunError(
                        f"a gradient that starts at {now_s:g} s spans more than {MAX_INTERVALS:,} intervals of a "
                        f"bursty straggler, with {work_s:g} s of work left: they are too short for this compute time"
                    )
            return at_s + work_s * pace - now_s

        return finish

    def intervals(self, seed: int, number: int, worker: int) -> Iterator[tuple[bool, float]]:
        """Yield an infinite sequence of intervals: whether the worker is slow, and the end time in seconds."""
        random = stream(seed, Purpose.STRAGGLERS, number, worker)
        slow = random.random() < self.mean_length_s / (self.mean_length_s + self.mean_between_s)
        end_s = 0.0
        while True:
            end_s += random.exponential(self.mean_length_s if slow else self.mean_between_s)
            yield slow, end_s
            slow = not slow


class Heterogeneous(Straggler):
    """Each worker has a constant slowdown factor, sampled once from the dimensionless distribution `factor`."""

    name: Literal["heterogeneous"] = "heterogeneous"
    factor: NumberDistribution

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        factor = next(self.factor.draws(seed, Purpose.STRAGGLERS, number, worker))
        return lambda work_s, now_s: work_s * factor


STRAGGLERS: dict[str, type[Straggler]] = {
    "persistent": Persistent,
    "random_slowdown": RandomSlowdown,
    "bursty": Bursty,
    "heterogeneous": Heterogeneous,
}


AnyStraggler = Annotated[Straggler, ChosenBy("name", STRAGGLERS, unnamed="persistent")]
