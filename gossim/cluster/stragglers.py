"""Stragglers: rules that make the gradients of chosen workers slower."""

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

Lengthen = Callable[[float, float], float]
"""Returns the seconds that a gradient takes, given its seconds of work and the time at which it begins."""


class Straggler(Chosen):
    """Which workers are slow, and how."""

    purpose: ClassVar[Purpose] = Purpose.STRAGGLERS
    timeless: ClassVar[bool] = True
    """Whether the result does not depend on the time at which a gradient begins."""
    name: str

    def lengthen(self, seed: int, number: int, worker: int) -> Lengthen:
        """Return the rule for one of the chosen workers."""
        raise NotImplementedError


class Persistent(Straggler):
    """Every gradient of the chosen workers takes `factor` times as long."""

    everyone: ClassVar[bool] = False
    name: Literal["persistent"] = "persistent"
    factor: PositiveQuantity

    def lengthen(self, seed: int, number: int, worker: int) -> Lengthen:
        return lambda work_s, now_s: work_s * self.factor


class RandomSlowdown(Straggler):
    """Each gradient takes `factor` times as long with probability `probability`, independently of all others.

    On average, gradients take 1 + q(f − 1) times as long.
    Source: Luo et al. 2019 (Hop), arXiv:1902.01064.
    """

    name: Literal["random_slowdown"] = "random_slowdown"
    probability: Probability
    factor: PositiveQuantity

    def lengthen(self, seed: int, number: int, worker: int) -> Lengthen:
        drawn = in_blocks(draw_uniform, seed, Purpose.STRAGGLERS, number, worker).__next__
        return lambda work_s, now_s: work_s * self.factor if drawn() < self.probability else work_s


MAX_INTERVALS = 300_000
"""Slow spells, and times between them, that one gradient may pass through."""


class Bursty(Straggler):
    """Workers are slow now and then for a while: during a slow spell, work takes `factor` times as long.

    Spells last exponentially distributed times with mean L = `mean_length_s`, and so do the times between them, with
    mean B = `mean_between_s`. This is a two-state Markov process that starts in its stationary state. A worker is slow
    for a share L/(L + B) of the time. Spells follow simulated time, whatever is computed in them.
    """

    timeless: ClassVar[bool] = False
    name: Literal["bursty"] = "bursty"
    mean_between_s: Lasting
    mean_length_s: Lasting
    factor: PositiveQuantity

    def lengthen(self, seed: int, number: int, worker: int) -> Lengthen:
        intervals = self.intervals(seed, number, worker)
        # Spells that end after the latest beginning of a gradient. A dropped gradient may begin again at the same time.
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
                        f"a gradient that begins at {now_s:g} s passes through more than {MAX_INTERVALS:,} spells of a "
                        f"bursty straggler, and {work_s:g} s of work are left: its compute time is too long for them"
                    )
            return at_s + work_s * pace - now_s

        return finish

    def intervals(self, seed: int, number: int, worker: int) -> Iterator[tuple[bool, float]]:
        """Yield endless spells in turn: whether the worker is slow, and until when, in seconds."""
        random = stream(seed, Purpose.STRAGGLERS, number, worker)
        slow = random.random() < self.mean_length_s / (self.mean_length_s + self.mean_between_s)
        end_s = 0.0
        while True:
            end_s += random.exponential(self.mean_length_s if slow else self.mean_between_s)
            yield slow, end_s
            slow = not slow


class Heterogeneous(Straggler):
    """Each worker has its own factor, drawn once from the distribution `factor`, whose values are pure numbers."""

    name: Literal["heterogeneous"] = "heterogeneous"
    factor: NumberDistribution

    def lengthen(self, seed: int, number: int, worker: int) -> Lengthen:
        factor = next(self.factor.draws(seed, Purpose.STRAGGLERS, number, worker))
        return lambda work_s, now_s: work_s * factor


STRAGGLERS: dict[str, type[Straggler]] = {
    "persistent": Persistent,
    "random_slowdown": RandomSlowdown,
    "bursty": Bursty,
    "heterogeneous": Heterogeneous,
}


AnyStraggler = Annotated[Straggler, ChosenBy("name", STRAGGLERS, unnamed="persistent")]
