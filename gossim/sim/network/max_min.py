"""Max-min fair rates of flows that come and go. A change updates only the rates that it affects."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Generic, Protocol, TypeVar


class HasRate(Protocol):
    """Something that has a rate."""

    rate: float


Flow = TypeVar("Flow", bound=HasRate)

LEVEL_TOLERANCE = 1e-13
"""The relative error that a level may have, because sums of rates are rounded."""


class Share(Generic[Flow]):
    """One end of a link, whose `capacity` its flows share.

    `level` is the rate of the flows that nothing else limits. `flows` has the flows that pass this end, each with the
    other ends that it passes.
    """

    __slots__ = ("capacity", "flows", "level")

    def __init__(self, capacity: float):
        self.capacity = self.level = capacity
        self.flows: dict[Flow, Share[Flow] | OtherShares[Flow]] = {}

    def fair_level(self) -> float:
        """Return the level at which the flows fill this end. If other ends limit all flows, return the rate that the
        fastest flow could have here.
        """
        left, unlimited = self.capacity, len(self.flows)
        if not unlimited or left == math.inf:
            return left
        limits = [other.level for other in self.flows.values()]
        limits.sort()
        for limit in limits:
            if limit * unlimited > left:
                return left / unlimited
            left -= limit
            unlimited -= 1
        return left + limits[-1]


class OtherShares(Generic[Flow]):
    """The other ends of a flow that passes only one end, or more than two."""

    __slots__ = ("shares",)

    def __init__(self, shares: Sequence[Share[Flow]]):
        self.shares = shares

    @property
    def level(self) -> float:
        """The highest rate that these ends allow."""
        return min([share.level for share in self.shares], default=math.inf)


def passages(shares: Sequence[Share[Flow]]) -> list[tuple[Share[Flow], Share[Flow] | OtherShares[Flow]]]:
    """Return each of the ends that a flow passes, with the others."""
    if len(shares) == 2:
        return [(shares[0], shares[1]), (shares[1], shares[0])]
    return [(share, OtherShares([other for other in shares if other is not share])) for share in shares]


def settle(shares: Iterable[Share[Flow]]) -> Iterator[tuple[Flow, float]]:
    """Compute new levels after flows have begun or ended, or capacities have changed, at these ends.

    When the level of an end changes, the ends that it limits, or has limited, are checked again. The lowest level is
    right after its first check, because no other end limits its flows; then the next lowest, and so on. Levels that fit
    at all ends are the max-min fair ones.
    Source: Charny, Clark and Jain 1995, Congestion control with explicit rate indication.

    Yields:
        Each flow whose rate changes, with its new rate. Set it before asking for the next flow.
    """
    changed: dict[Share[Flow], None] = {}
    pending = changed.copy()
    for share in shares:
        changed[share] = None
        if len(share.flows) > 1 or share.level != share.capacity:  # otherwise its level is right, whatever others have
            pending[share] = None
    while pending:
        share = next(iter(pending))
        del pending[share]
        before, level = share.level, share.fair_level()
        if level == before or abs(level - before) <= LEVEL_TOLERANCE * before:
            continue
        share.level = level
        changed[share] = None
        lower = level if level < before else before
        for other in share.flows.values():
            if other.level > lower:
                if isinstance(other, OtherShares):
                    pending.update(dict.fromkeys(other.shares))
                elif len(other.flows) > 1 or other.level != other.capacity:
                    pending[other] = None
    for share in changed:
        level = share.level
        for flow, other in share.flows.items():
            rate = other.level
            if rate > level:
                rate = level
            if rate != flow.rate:
                yield flow, rate
