"""The compute time of each worker's gradients."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import cache, lru_cache, partial
from typing import Annotated, Any, Literal, NamedTuple

import numpy as np
from pydantic import Discriminator, Tag

from ...base.intervals import Intervals
from ...base.rng import LARGEST_BLOCK, Blocks, Purpose
from ...base.units import PER_SECOND, ticks
from ...base.validation.fields import AS_TUPLE, AtLeastATick, Frozen, tagged
from ..durations import Distribution, DurationDistribution
from .replay import Recorded, Replay
from .stragglers import AnyStraggler, Slowdown
from .work_time import ByOperations, PerSample, WorkTime

MIN_DURATION_S = 1 / PER_SECOND
MAX_DURATION_S = 2**50 / PER_SECOND
"""Steps whose compute time is outside these limits are not planned ahead. Shorter times are below one clock tick, and
the sum over a block of longer times (above about twenty minutes) could overflow a 64-bit tick count.
"""

NO_RULES: Sequence[Slowdown] = ()

FEW_RULES = 8
"""Applying this many straggler rules takes less time than looking up those that are in force."""


def _union_tag(value: Any) -> str:
    # These names appear in pydantic's error paths, so they must not be possible keys of the data.
    keys = {*value} if isinstance(value, dict) else {*type(value).model_fields}
    kinds = {
        "a distribution": {"distribution"},
        "by samples": {"fixed_s", "per_sample_s"},
        "by operations": {"flops_per_s", "efficiency"},
    }
    return (
        "recorded times"
        if "replay" in keys
        else next((kind for kind, required in kinds.items() if keys & required), "a distribution")
    )


_Drawn = Annotated[
    Annotated[DurationDistribution, Tag("a distribution")]
    | Annotated[Replay, Tag("recorded times")]
    | Annotated[PerSample, Tag("by samples")]
    | Annotated[ByOperations, Tag("by operations")],
    Discriminator(_union_tag),
]
ComputeTime = Annotated[
    Annotated[AtLeastATick, Tag("a number")]
    | Annotated[_Drawn, Tag("a mapping")]
    | Annotated[Literal["trace", "measured"], Tag("a word")],
    tagged("trace", "measured"),
]


class ComputeSettings(Frozen):
    """The time that a worker needs to compute one gradient.

    Attributes:
        time_s: The time to compute one gradient. Give a number of seconds, or a distribution. To replay a log, write
            `{replay: steps.csv, worker: rank, column: seconds}`. To derive the time from the batch size, give `fixed_s`
            and `per_sample_s`. To derive it from the model's operations, give `flops_per_s` and `efficiency`. The value
            `trace` takes the times from the scenario's section `trace`. With `--real`, the value `measured` lets each
            gradient take as long as it really does.
        stragglers: Rules that slow down gradient computations, applied in order.
    """

    time_s: ComputeTime
    stragglers: Annotated[tuple[AnyStraggler, ...], AS_TUPLE] = ()

    def pace(self, seed: int, worker: int, workers: int, work_s: float | None = None) -> Pace:
        """Return the sequence of compute times of `worker`.

        `work_s` is the time per gradient that follows from the device trace or from the workload, if either is used.
        The random draws for the k-th gradient are the same under every algorithm.
        """
        rules: list[Slowdown] = []
        intervals_s = []
        time_independent = True
        for number, rule in enumerate(self.stragglers):
            if rule.applies_to(worker, workers, seed, number):
                rules.append(rule.lengthen(seed, number, worker))
                intervals_s.append(rule.interval_s)
                time_independent &= rule.time_independent
        if len(rules) > FEW_RULES and not time_independent:
            rules = [partial(_apply_rules_in_force, rules, Intervals(intervals_s))]
        if isinstance(self.time_s, Replay):
            return ReplayedPace(seed, worker, self.time_s.of_worker(worker), rules, time_independent)
        distribution = work_s if isinstance(self.time_s, str | WorkTime) else self.time_s
        assert distribution is not None
        return Pace(seed, worker, distribution, rules, time_independent)


def _apply_rules_in_force(rules: Sequence[Slowdown], intervals_s: Intervals, seconds: float, now_s: float) -> float:
    """Apply in their order the rules that a gradient meets. Each can lengthen it into the interval of a later one."""
    applied = -1
    while later := [number for number in intervals_s.between(now_s, now_s + seconds) if number > applied]:
        applied = min(later)
        seconds = rules[applied](seconds, now_s)
    return seconds


class Uneven(NamedTuple):
    """A block of compute times that are not all known in advance.

    Attributes:
        work_s: The time of each gradient before straggler rules are applied.
        seconds: The times with the straggler rules applied, if none of them depends on simulated time.
        unplanned: The sorted indices of the gradients whose times are outside the limits for planning ahead.
    """

    work_s: np.ndarray
    seconds: np.ndarray
    unplanned: np.ndarray


class Pace(Blocks):
    """The sequence of one worker's compute times.

    Calling it with the start time of a gradient returns that gradient's duration in seconds, and raises RunError if the
    sampled value is not a valid duration. If no straggler rule depends on the start time (`time_independent`), the next
    durations are known in advance (see `ahead`): `sums` holds the cumulative ticks of the current block, and `cursor`
    is the index of the next gradient in it.
    """

    __slots__ = ("_uneven", "cursor", "distribution", "rules", "sums", "time_independent")

    accumulating = 0
    """The ticks that the last gradient took before its last minibatch began."""

    def __init__(
        self, seed: int, worker: int, distribution: Distribution | float, rules: list[Slowdown], time_independent: bool
    ):
        super().__init__(seed, Purpose.COMPUTE, worker)
        self.distribution = distribution
        self.rules = rules or NO_RULES
        self.time_independent = time_independent
        self._uneven: Uneven | None = None
        self.sums = _no_ticks()
        self.cursor = 0

    def __call__(self, now_s: float) -> float:
        self._load()
        cursor = self.cursor
        self.cursor = self.cursor + 1
        if self._uneven is None:
            return int(self.sums.item(cursor) - (self.sums.item(cursor - 1) if cursor else 0)) / PER_SECOND
        work_s = float(self._uneven.work_s[cursor])
        if isinstance(self.distribution, Distribution):
            self.distribution.duration(work_s)
        return (
            float(self._uneven.seconds[cursor]) if self.time_independent else self._apply_straggler_rules(work_s, now_s)
        )

    def ahead(self) -> int:
        """Return the number of upcoming gradients whose times are known, possibly 0, without consuming them."""
        if not self.time_independent:
            return 0
        self._load()
        end = len(self.sums)
        if self._uneven is not None:
            unplanned = self._uneven.unplanned
            following = int(unplanned.searchsorted(self.cursor))
            end = int(unplanned[following]) if following < len(unplanned) else end
        return end - self.cursor

    def skip(self, count: int) -> None:
        """Consume `count` of the gradients that `ahead` reported."""
        self.cursor += count

    def _load(self) -> None:
        """Sample the next block if the current one is exhausted."""
        if self.cursor < len(self.sums):
            return
        self.cursor = 0
        if not (isinstance(self.distribution, Distribution) or self.rules):
            self.sums, self._uneven = _constant_block(self.distribution)
            return
        self._set_block_with_stragglers(
            self.take(self.distribution.draw)
            if isinstance(self.distribution, Distribution)
            else np.full(LARGEST_BLOCK, self.distribution)
        )

    def _set_block_with_stragglers(self, work_s: np.ndarray) -> None:
        """Apply the straggler rules to these times and make them the current block."""
        if not self.rules:
            self.sums, self._uneven = _plan_block(work_s, work_s)
        elif self.time_independent:
            self.sums, self._uneven = _plan_block(
                work_s, np.array([self._apply_straggler_rules(float(time_s), 0.0) for time_s in work_s])
            )
        else:
            self.sums, self._uneven = np.zeros(len(work_s), dtype=np.int64), Uneven(work_s, work_s, _no_ticks())

    def _apply_straggler_rules(self, seconds: float, now_s: float) -> float:
        for rule in self.rules:
            seconds = rule(seconds, now_s)
        return seconds


class AccumulatedPace(Pace):
    """The compute times of gradients that each consist of `count` minibatches, whose times `minibatches` draws."""

    __slots__ = ("accumulating", "count", "minibatches")

    def __init__(self, seed: int, worker: int, minibatches: Pace, count: int):
        super().__init__(seed, worker, 0.0, [], time_independent=False)  # such steps are never planned ahead
        self.minibatches = minibatches
        self.count = count
        self.accumulating = 0

    def __call__(self, now_s: float) -> float:
        total = 0
        for _ in range(self.count):
            self.accumulating = total
            total += ticks(self.minibatches(now_s + total / PER_SECOND))
        return total / PER_SECOND


class RecordingExhausted(Exception):
    """Raised when a worker starts a gradient after its recorded times are exhausted."""


class ReplayedPace(Pace):
    """Compute times replayed from one worker's `recorded` times, of which the first `read` have been loaded.

    Calling it raises RecordingExhausted if no times are left.
    """

    __slots__ = ("read", "recorded")

    def __init__(self, seed: int, worker: int, recorded: Recorded, rules: list[Slowdown], time_independent: bool):
        super().__init__(seed, worker, 0.0, rules, time_independent)
        self.recorded = recorded
        self.read = 0

    def __call__(self, now_s: float) -> float:
        self._load()
        if self.cursor == len(self.sums):
            raise RecordingExhausted
        return super().__call__(now_s)

    def _load(self) -> None:
        seconds, wraps = self.recorded
        if self.cursor < len(self.sums) or (self.read == len(seconds) and not wraps):
            return
        end = self.read + LARGEST_BLOCK if wraps else min(self.read + LARGEST_BLOCK, len(seconds))
        block = np.take(seconds, np.arange(self.read, end), mode="wrap")
        self.read = end % len(seconds) if wraps else end
        self.cursor = 0
        self._set_block_with_stragglers(block)


@cache
def _no_ticks() -> np.ndarray:
    """Return a shared empty array of ticks."""
    return np.empty(0, dtype=np.int64)


def _plan_block(work_s: np.ndarray, seconds: np.ndarray) -> tuple[np.ndarray, Uneven | None]:
    """Return the cumulative ticks of a block, and an `Uneven` if some times cannot be planned (these count as 0)."""
    # With few numbers, calling ufuncs is faster than calling the methods of an array.
    if np.minimum.reduce(seconds) >= MIN_DURATION_S and np.maximum.reduce(seconds) < MAX_DURATION_S:
        return _cumulative_ticks(seconds), None
    is_plannable = (seconds >= MIN_DURATION_S) & (seconds < MAX_DURATION_S)
    return _cumulative_ticks(np.where(is_plannable, seconds, 0.0)), Uneven(
        work_s, seconds, np.flatnonzero(~is_plannable)
    )


def _cumulative_ticks(seconds: np.ndarray) -> np.ndarray:
    ticks: np.ndarray = np.rint(seconds * float(PER_SECOND)).astype(np.int64)
    return np.add.accumulate(ticks, out=ticks)


@lru_cache(maxsize=8)
def _constant_block(seconds: float) -> tuple[np.ndarray, Uneven | None]:
    """Return a block of equal durations, which all workers share."""
    block = np.full(LARGEST_BLOCK, seconds)
    return _plan_block(block, block)


def first_step_times(pace: Pace, count: int) -> list[float]:
    """Return the durations of a worker's first steps if it never waits. A recording may have fewer."""
    steps_s: list[float] = []
    now_s = 0.0
    with suppress(RecordingExhausted):
        while len(steps_s) < count:
            steps_s.append(pace(now_s))
            now_s += steps_s[-1]
    return steps_s
