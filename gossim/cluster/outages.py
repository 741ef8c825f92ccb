"""The scheduled outages of a cluster, however its `faults` spell them."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import NamedTuple

from .faults import Fault, Period


class _Draw(NamedTuple):
    """A rule that selects its workers at random, its `number` in `faults`, and the workers that an outage may hit."""

    fault: Fault
    number: int
    candidates: Collection[int]


class SharedOutage(NamedTuple):
    """All outages with one start and one end.

    Attributes:
        named: The workers that it hits in every seed.
        draws: The rules by which it hits further ones.
        cluster_size: The number of workers of the cluster.
    """

    down_s: float
    up_s: float
    named: frozenset[int]
    draws: tuple[_Draw, ...]
    cluster_size: int

    @property
    def is_absence(self) -> bool:
        """Whether its workers never take part."""
        return self.down_s == 0 and self.up_s == math.inf

    @property
    def size(self) -> int:
        """The number of workers that it hits, if its draws do not coincide."""
        drawn = sum(min(draw.fault.count(self.cluster_size), len(draw.candidates)) for draw in self.draws)
        return min(self.cluster_size, len(self.named) + drawn)

    def workers(self, seed: int) -> set[int]:
        """Return the workers that it hits in one seed."""
        hit = set(self.named)
        for fault, number, candidates in self.draws:
            hit.update(each for each in candidates if fault.applies_to(each, self.cluster_size, seed, number))
        return hit


def scheduled_outages(faults: Sequence[Fault], workers: int, end_s: float = math.inf) -> list[SharedOutage]:
    """Return the scheduled outages that begin before `end_s`, in order."""
    named: dict[Period, set[int]] = defaultdict(set)
    draws: dict[Period, list[_Draw]] = defaultdict(list)
    for number, fault in enumerate(faults):
        is_drawn = fault.workers is None and fault.count(workers) < workers
        for outage, hit in fault.scheduled(workers):
            if is_drawn:
                draws[outage.period].append(_Draw(fault, number, hit))
            else:
                named[outage.period].update(hit)

    periods = sorted(period for period in {*named, *draws} if period[0] < end_s)
    return [SharedOutage(*period, frozenset(named[period]), tuple(draws[period]), workers) for period in periods]
