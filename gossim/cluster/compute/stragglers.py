"""Stragglers: rules that slow down the gradient computations of selected workers."""

from __future__ import annotations

import itertools
import math
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from typing import Annotated, Any, ClassVar, Literal, NamedTuple

from pydantic import Discriminator, Tag, model_validator

from ...base.errors import RunError
from ...base.limits import BURSTY_INTERVALS
from ...base.rng import Purpose, draw_uniform, in_blocks, stream
from ...base.validation.bounds import Bounds
from ...base.validation.chosen import ChosenBy
from ...base.validation.fields import AS_TUPLE, Frozen, Lasting, PositiveQuantity, Probability, Quantity, must
from ...base.validation.violations import broken_at
from ..durations import Distribution, NumberDistribution
from ..selection import Chosen

Slowdown = Callable[[float, float], float]
"""Maps the undisturbed compute time and the start time of a gradient to its actual duration, all in seconds."""


class Profile(NamedTuple):
    """How a rule slows down one selected worker: while it is slow, a gradient of time t takes factor · t + extra_s.

    Attributes:
        factor: The factor, or 1 if it is drawn.
        extra_s: The seconds that are added to a gradient.
        share: The share of the time, or of the gradients, in which the worker is slow between `from_s` and `until_s`.
        from_s: The time before which the worker is never slow.
        until_s: The time after which the worker is never slow.
        changes_per_s: The rate at which recurring slow intervals start or end.
        drawn_from: The distribution of the factor, if it differs between seeds.
    """

    factor: float
    extra_s: float = 0.0
    share: float = 1.0
    from_s: float = 0.0
    until_s: float = math.inf
    changes_per_s: float = 0.0
    drawn_from: Distribution | None = None

    @property
    def is_constant(self) -> bool:
        """Whether the worker is always slow, by the same amount in every seed."""
        return self.is_constant_until(math.inf)

    def is_constant_until(self, end_s: float) -> bool:
        """Return whether that holds in a run that ends at `end_s`."""
        return self.share == 1 and self.from_s == 0 and self.until_s >= end_s and self.drawn_from is None


class Straggler(Chosen):
    """A rule that specifies which workers are slow, and how.

    A subclass defines `lengthen` for the simulation, and `profile` for everything else. If the slowdown depends on the
    time, it overrides `time_independent`. If it depends on the worker's number, it overrides `is_uniform` and
    `renumbered`.

    Attributes:
        factor: The factor by which work takes longer while a worker is slow; 2 means half the speed.
    """

    purpose: ClassVar[Purpose] = Purpose.STRAGGLERS
    name: str

    @property
    def time_independent(self) -> bool:
        """Whether the slowdown is independent of the time at which a gradient starts."""
        return True

    @property
    def interval_s(self) -> tuple[float, float]:
        """The times outside of which the rule slows nothing down."""
        return 0.0, math.inf

    @property
    def is_uniform(self) -> bool:
        """Whether all workers have the same profile. Otherwise, only its `factor` and `extra_s` differ."""
        return True

    @property
    def constant_factor(self) -> float | None:
        """The factor by which every gradient of every selected worker takes longer, if there is one."""
        profile = self.profile(0)
        return profile.factor if self.is_uniform and profile.is_constant and not profile.extra_s else None

    def profile(self, worker: int) -> Profile:
        """Describe what `lengthen` does to a worker if it is selected."""
        raise NotImplementedError

    def profiles(self, workers: int) -> Iterator[Profile]:
        """Yield the profile of each of `workers` workers, or only one if the rule is uniform."""
        return map(self.profile, range(1 if self.is_uniform else workers))

    def renumbered(self, members: Sequence[int]) -> Straggler:
        """Return the rule in which worker n has the profile of worker `members[n]`. The selection is unchanged."""
        return self

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        """Return the slowdown function of a selected worker. `number` is the index of this rule in `stragglers`."""
        raise NotImplementedError


class Persistent(Straggler):
    """Every gradient of the selected workers takes `factor` times as long."""

    everyone: ClassVar[bool] = False
    name: Literal["persistent"] = "persistent"
    factor: PositiveQuantity

    def profile(self, worker: int) -> Profile:
        return Profile(self.factor)

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        return lambda work_s, now_s: work_s * self.factor


class Temporary(Straggler):
    """During a given time interval, work takes `factor` times as long.

    If a gradient is computed partly within this interval, only that part of the computation is slowed down.

    Attributes:
        from_s: The simulated time at which the slowdown starts, in seconds.
        until_s: The simulated time at which the slowdown ends, in seconds. With null, it lasts until the end of the
            run.
    """

    everyone: ClassVar[bool] = False
    name: Literal["temporary"] = "temporary"
    factor: PositiveQuantity
    from_s: Quantity
    until_s: PositiveQuantity | None = None

    @model_validator(mode="after")
    def _check_interval(self) -> Temporary:
        if self.until_s is not None and self.until_s <= self.from_s:
            raise broken_at(("until_s",), self.until_s, f"must be above from_s, {self.from_s:g}")
        return self

    @property
    def time_independent(self) -> bool:
        return self.from_s == 0 and self.until_s is None

    @property
    def interval_s(self) -> tuple[float, float]:
        return self.from_s, self.until_s or math.inf

    def profile(self, worker: int) -> Profile:
        return Profile(self.factor, from_s=self.from_s, until_s=self.until_s or math.inf)

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        until_s = math.inf if self.until_s is None else self.until_s

        def duration(work_s: float, now_s: float) -> float:
            begin_s = max(now_s, self.from_s)
            remaining_s = work_s - (begin_s - now_s)
            slowed_s = max(0.0, min(remaining_s, (until_s - begin_s) / self.factor))
            return work_s + slowed_s * (self.factor - 1)

        return duration


class RandomSlowdown(Straggler):
    """Each gradient is slow with a given probability, independently of all others.

    With the probability q and the slowdown f = `factor`, gradients take 1 + q(f − 1) times as long on average.
    Source: Luo et al. 2019 (Hop), arXiv:1902.01064.

    Attributes:
        probability: The probability q that a gradient is slow.
    """

    name: Literal["random_slowdown"] = "random_slowdown"
    probability: Probability
    factor: PositiveQuantity

    def profile(self, worker: int) -> Profile:
        return Profile(self.factor, share=self.probability)

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        drawn = in_blocks(draw_uniform, seed, Purpose.STRAGGLERS, number, worker).__next__
        return lambda work_s, now_s: work_s * self.factor if drawn() < self.probability else work_s


class Bursty(Straggler):
    """Workers alternate between normal and slow intervals; in a slow interval, work takes `factor` times as long.

    Interval lengths are exponentially distributed, with mean L = `mean_length_s` for slow intervals and mean
    B = `mean_between_s` for normal ones. This is a two-state Markov process that starts from its stationary
    distribution, so a worker is slow for a fraction L/(L + B) of the time. The intervals are fixed in simulated time
    and do not depend on what the worker computes.

    Attributes:
        mean_between_s: The mean length B of a normal interval between two slow ones, in seconds.
        mean_length_s: The mean length L of a slow interval, in seconds.
    """

    name: Literal["bursty"] = "bursty"
    mean_between_s: Lasting
    mean_length_s: Lasting
    factor: PositiveQuantity

    @property
    def time_independent(self) -> bool:
        return False

    def profile(self, worker: int) -> Profile:
        cycle_s = self.mean_length_s + self.mean_between_s
        return Profile(self.factor, share=self.mean_length_s / cycle_s, changes_per_s=2 / cycle_s)

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        intervals = self.intervals(seed, number, worker)
        # Intervals that end after the latest gradient start. They are kept because a dropped gradient may restart.
        ahead: deque[tuple[bool, float]] = deque()

        def finish(work_s: float, now_s: float) -> float:
            while ahead and ahead[0][1] <= now_s:
                ahead.popleft()

            at_s = now_s
            for index in itertools.count():
                if index == len(ahead):
                    ahead.append(next(intervals))
                slow, end_s = ahead[index]
                if end_s <= at_s:
                    continue

                pace = self.factor if slow else 1.0
                if at_s + work_s * pace <= end_s:
                    break
                work_s -= (end_s - at_s) / pace
                at_s = end_s
                if index >= BURSTY_INTERVALS.maximum:
                    raise RunError(
                        f"a gradient that starts at {now_s:g} s spans more than {BURSTY_INTERVALS.maximum:,} "
                        f"intervals of a bursty straggler, with {work_s:g} s of work left: they are too short for this "
                        "compute time"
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
    """Each worker has a constant slowdown, which is drawn once from a distribution.

    Attributes:
        factor: The distribution of the slowdown. Each worker draws one value per seed, which multiplies all its compute
            times.
    """

    name: Literal["heterogeneous"] = "heterogeneous"
    factor: NumberDistribution

    def profile(self, worker: int) -> Profile:
        return Profile(1.0, drawn_from=self.factor)

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        factor = next(self.factor.draws(seed, Purpose.STRAGGLERS, number, worker))
        return lambda work_s, now_s: work_s * factor


class PowerLaw(Frozen):
    """The number `scale` · (m + 1)^`power` for worker m."""

    power: Annotated[float, Bounds("between -10 and 10", ge=-10, le=10)]
    scale: PositiveQuantity = 1.0


def _form(value: Any) -> str:
    if isinstance(value, dict | PowerLaw):
        return "a mapping"
    if isinstance(value, list | tuple):
        return "a list"
    return "a number"


def _by_worker(number: Any) -> Any:
    """Return the type of a key that holds one `number` for all workers, a list of them, or a `PowerLaw`."""
    listed = Annotated[tuple[number, ...], must("a list with at least one number", bool), AS_TUPLE, Tag("a list")]
    return Annotated[
        Annotated[number, Tag("a number")] | listed | Annotated[PowerLaw, Tag("a mapping")], Discriminator(_form)
    ]


FactorByWorker = _by_worker(PositiveQuantity)
SecondsByWorker = _by_worker(Quantity)


class PerWorker(Straggler):
    """Each worker has its own slowdown and its own extra delay.

    A gradient that would take the time t takes `factor` · t + `extra_s` instead. Both keys accept a list with a value
    for each worker. A list that is too short is repeated.

    Attributes:
        factor: The slowdown, as a number or a list. With `{power: p, scale: c}`, worker m has the slowdown c · (m +
            1)^p.
        extra_s: The extra delay per gradient in seconds, as a number or a list. With `{power: p, scale: c}`, worker m
            has the delay c · (m + 1)^p.
    """

    name: Literal["per_worker"] = "per_worker"
    factor: FactorByWorker = 1.0  # type: ignore[valid-type]
    extra_s: SecondsByWorker = 0.0  # type: ignore[valid-type]

    def describe_out_of_range(self, workers: int) -> str | None:
        for key, given in (("factor", self.factor), ("extra_s", self.extra_s)):
            if isinstance(given, tuple) and len(given) > workers:
                return f"{key} has a number for worker {workers}"
        return super().describe_out_of_range(workers)

    @property
    def is_uniform(self) -> bool:
        return _form(self.factor) == _form(self.extra_s) == "a number"

    def profile(self, worker: int) -> Profile:
        return Profile(_number_of(self.factor, worker), _number_of(self.extra_s, worker))

    def renumbered(self, members: Sequence[int]) -> Straggler:
        factors = tuple(_number_of(self.factor, worker) for worker in members)
        extra_s = tuple(_number_of(self.extra_s, worker) for worker in members)
        return self.model_copy(update={"factor": factors, "extra_s": extra_s})

    def lengthen(self, seed: int, number: int, worker: int) -> Slowdown:
        factor = _number_of(self.factor, worker)
        extra_s = _number_of(self.extra_s, worker)
        return lambda work_s, now_s: work_s * factor + extra_s


def _number_of(given: float | tuple[float, ...] | PowerLaw, worker: int) -> float:
    if isinstance(given, PowerLaw):
        return float(given.scale * (worker + 1) ** given.power)
    return given[worker % len(given)] if isinstance(given, tuple) else given


STRAGGLERS: dict[str, type[Straggler]] = {
    "persistent": Persistent,
    "temporary": Temporary,
    "random_slowdown": RandomSlowdown,
    "bursty": Bursty,
    "heterogeneous": Heterogeneous,
    "per_worker": PerWorker,
}


AnyStraggler = Annotated[Straggler, ChosenBy("name", STRAGGLERS, unnamed="persistent")]
