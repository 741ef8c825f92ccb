"""Which calls of `gossip` or `all_mean` belong together if workers can fail.

A recovering worker starts its method again, while the others may be anywhere in theirs. If an iteration has several
such calls, its x could meet their y. So each call is identified by its place in the code, and only matching calls are
averaged. Two places match if they are equal, or if workers that never failed have used them in the same round.
If two workers take different branches, the n-th place that one has reached also matches the n-th of the other.
"""

from __future__ import annotations

import inspect
import sys
from collections import defaultdict
from collections.abc import Iterable, Sequence
from types import CodeType
from typing import NamedTuple, Protocol

Site = tuple[tuple[CodeType, int], ...]
"""The code and the line of each generator through which a call was made."""


class Caller(Protocol):
    index: int
    crashed_at: int | None


class Call(NamedTuple):
    """A call at `site`, by a `worker` whose last crash was at the tick `crashed_at`, or −1 if it had none."""

    crashed_at: int
    worker: int
    site: Site


def senior_of(calls: Iterable[Call]) -> Call:
    """Return the call of the worker that has run for the longest time."""
    return min(calls, key=lambda call: call[:2])


class CallSites:
    """The places in the algorithm's code at which the workers of one run have averaged."""

    def __init__(self) -> None:
        self._partners: set[frozenset[Site]] = set()
        self._last: dict[int, Call] = {}
        # For each worker, its sites in the order of their first calls, each with the sites that have come next.
        self._successors: dict[int, dict[Site, set[Site]]] = defaultdict(dict)

    def here(self, worker: Caller) -> Call:
        """Return the call that `worker` is making, from the generator that calls this method."""
        places = []
        frame = sys._getframe(1).f_back
        while frame is not None:
            if frame.f_globals.get("__package__") != "gossim.sim.nodes":  # these frames differ between workers
                if not frame.f_code.co_flags & inspect.CO_GENERATOR:
                    break
                places.append((frame.f_code, frame.f_lineno))
            frame = frame.f_back
        call = Call(-1 if worker.crashed_at is None else worker.crashed_at, worker.index, tuple(places))
        successors = self._successors[call.worker]
        successors.setdefault(call.site, set())
        last = self._last.get(call.worker)
        if last and last.crashed_at == call.crashed_at:
            successors[last.site].add(call.site)
        self._last[call.worker] = call
        return call

    def match(self, call: Call, other: Call) -> bool:
        """Return whether two calls in the same round belong together."""
        if call.site != other.site and call.crashed_at == other.crashed_at == -1:
            self._partners.add(frozenset((call.site, other.site)))
        return self._correspond(call, other.worker, other.site)

    def _correspond(self, call: Call, worker: int, site: Site) -> bool:
        """Return whether `site` is the place at which `worker` makes this call."""
        if call.site == site or frozenset((call.site, site)) in self._partners:
            return True
        own = list(self._successors[call.worker])
        others = list(self._successors[worker])
        return site not in own and call.site not in others and own.index(call.site) == others.index(site)

    def recurs(self, call: Call, after: Call) -> bool:
        """Return whether the worker that has made the call `after` can be expected to make `call` later."""
        successors = self._successors[after.worker]
        reached = list(successors[after.site])
        for site in reached:
            reached += successors[site].difference(reached)
        return any(self._correspond(call, after.worker, site) for site in reached)

    def is_expected(self, call: Call, workers: Iterable[int]) -> bool:
        """Return False if the longest-running of the other `workers` has left the place of `call` for good."""
        calls = [self._last[worker] for worker in workers if worker != call.worker and worker in self._last]
        return not calls or self.recurs(call, senior_of(calls))

    def is_in_step(self, call: Call, others: Sequence[Call]) -> bool:
        """Return False if a worker must repeat its call until its longest-running neighbour makes it too."""
        senior = senior_of([call, *others])
        return self.match(call, senior) or not self.recurs(call, senior)
