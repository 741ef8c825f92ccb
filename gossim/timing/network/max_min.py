"""Incremental max-min fair rate allocation: when flows start or finish, only the affected rates are updated."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Generic, Protocol, TypeVar


class HasRate(Protocol):
    """A flow: any object with a current rate."""

    rate: float


Flow = TypeVar("Flow", bound=HasRate)

LEVEL_TOLERANCE = 1e-13
"""The relative change below which a level counts as unchanged, because sums of rates are rounded."""


class LinkEnd(Generic[Flow]):
    """One end of a link, such as an uplink, whose `capacity` is shared by the flows that pass through it.

    `level` is the fair share: the rate of each flow whose bottleneck is this end. `flows` maps each flow to the other
    ends that it passes through. If every flow is alone at its other ends, `limits` may hold the sorted levels of these
    ends, which are then constant; otherwise it is None.
    """

    __slots__ = ("capacity", "flows", "level", "limits")

    def __init__(self, capacity: float):
        self.capacity = self.level = capacity
        self.flows: dict[Flow, LinkEnd[Flow] | RestOfRoute[Flow]] = {}
        self.limits: list[float] | None = None

    def fair_level(self) -> float:
        """Return the level at which the flows saturate this end, given the levels of their other ends.

        If every flow is limited elsewhere, return the rate that the fastest flow could reach here.
        """
        spare = self.capacity
        unlimited = len(self.flows)
        if not unlimited or spare == math.inf:
            return spare

        limits = self.limits
        if limits is None:
            limits = [other.level for other in self.flows.values()]
            limits.sort()

        for limit in limits:
            if limit * unlimited > spare:
                return spare / unlimited
            spare -= limit
            unlimited -= 1
        return spare + limits[-1]


class RestOfRoute(Generic[Flow]):
    """The other ends of a flow, unless exactly one other end can limit it."""

    __slots__ = ("ends",)

    def __init__(self, ends: Sequence[LinkEnd[Flow]]):
        self.ends = ends

    @property
    def level(self) -> float:
        """The highest rate that these ends allow."""
        lowest = math.inf
        for end in self.ends:  # faster than `min`, and called for every flow whenever a crowded end changes
            if end.level < lowest:
                lowest = end.level
        return lowest


Passages = list[tuple[LinkEnd[Flow], LinkEnd[Flow] | RestOfRoute[Flow]]]


def passages(ends: Sequence[LinkEnd[Flow]], limiting: Sequence[LinkEnd[Flow]]) -> Passages[Flow]:
    """Pair each end on the route of a flow with the other ends on that route that are `limiting`."""
    if len(ends) == len(limiting) == 2:  # the common case, which random peers meet with almost every message
        return [(ends[0], ends[1]), (ends[1], ends[0])]

    pairs: Passages[Flow] = []
    for end in ends:
        others = [other for other in limiting if other is not end]
        pairs.append((end, others[0] if len(others) == 1 else RestOfRoute(others)))
    return pairs


def settle(ends: Iterable[LinkEnd[Flow]]) -> Iterable[LinkEnd[Flow]]:
    """Recompute the levels after flows have started or finished, or capacities have changed, at these ends.

    When the level of an end changes, the ends that it limits, or used to limit, are checked again. The lowest level is
    correct after its first check, because no other end limits its flows; then the next lowest, and so on. Levels that
    are consistent at all ends are max-min fair.

    Source: Charny, Clark and Jain 1995, Congestion control with explicit rate indication.

    Returns:
        These ends, followed by the others whose level has changed. Only their flows can have `new_rates`.
    """
    changed: dict[LinkEnd[Flow], None] = {}
    pending = changed.copy()
    for end in ends:
        changed[end] = None
        if len(end.flows) > 1 or end.level != end.capacity:  # otherwise its level cannot change
            pending[end] = None

    while pending:
        end = next(iter(pending))
        del pending[end]
        before = end.level
        level = end.fair_level()
        if level == before or abs(level - before) <= LEVEL_TOLERANCE * before:
            continue
        end.level = level
        changed[end] = None

        if end.limits is not None:
            continue
        lower = level if level < before else before
        for other in end.flows.values():
            if other.level > lower:
                for limited in other.ends if isinstance(other, RestOfRoute) else (other,):
                    if len(limited.flows) > 1 or limited.level != limited.capacity:
                        pending[limited] = None
    return changed


def new_rates(ends: Iterable[LinkEnd[Flow]]) -> Iterator[tuple[Flow, float]]:
    """Yield each flow of these settled ends whose rate changes, with its new rate.

    The caller must set the rate before taking the next item.
    """
    for end in ends:
        level = end.level
        for flow, other in end.flows.items():
            rate = other.level
            if rate > level:
                rate = level
            if rate != flow.rate:
                yield flow, rate
