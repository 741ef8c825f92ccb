"""Which calls of `gossip` or `all_mean` belong together if workers can fail.

A recovering worker starts its method again, while the others may be anywhere in theirs. If an iteration has several
such calls, its x could meet their y. So each call is identified by its site: its location in the code, and how often
the worker has been there since its last gradient. Only matching calls are averaged. Two sites match if they are equal,
or if workers that never failed have used them in the same round. If two workers take different branches, the n-th site
that one has reached also matches the n-th of the other. If one site seems to serve several variables, the run warns.
"""

from __future__ import annotations

import sys
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from functools import lru_cache
from types import CodeType
from typing import NamedTuple, Protocol
from weakref import WeakKeyDictionary, ref

from ...base.errors import user_location
from ..vectors.values import Scalar, Value, Vector

Position = tuple[int | None, ...]
Location = tuple[tuple[CodeType, Position], ...]
"""The code, and the lines and columns, in each function through which a call was made."""

NEVER_CRASHED = -1

MAX_OCCURRENCE = 64
"""Further calls at one location without a gradient share a site, so that a worker can rejoin an endless average."""

ALTERNATIONS = 3
"""A site serves several variables if what follows its calls has changed this many times."""

UNDECIDED = (
    "if this line averages several variables in turn, a recovered worker may have mixed them up; then pass them in "
    "one call, as in `w.gossip(x, y)`, or average each on its own line"
)
MISMATCHED = (
    "a recovered worker met another call of `w.all_mean` in a round of this group, so different variables may have "
    "been averaged; pass them in one call without a group, as in `w.all_mean(x, y)`"
)


class Site(NamedTuple):
    """A location, the number of earlier calls there in this iteration, and which of the values are scalars."""

    location: Location
    occurrence: int
    scalars: tuple[bool, ...]


class Caller(Protocol):
    index: int
    crashed_at: int | None


class Call(NamedTuple):
    """A call at `site`, by a `worker` whose last crash was at the tick `crashed_at`, which may be `NEVER_CRASHED`."""

    crashed_at: int
    worker: int
    site: Site


def senior_of(calls: Iterable[Call]) -> Call:
    """Return the call of the worker that has run for the longest time."""
    return min(calls, key=lambda call: (call.crashed_at, call.worker))


@lru_cache(maxsize=256)
def _positions(code: CodeType) -> list[Position]:
    """Return the position in the source of each two bytes of code, which tells two calls on one line apart."""
    return list(code.co_positions())


class CallSites:
    """The locations in the algorithm's code at which the workers of one run have averaged."""

    def __init__(self, mistakes: dict[str, None]):
        self._mistakes = mistakes

        # For each worker that has begun an iteration, its number of calls so far, by last crash and location.
        self._occurrences: dict[int, dict[tuple[int, Location], int]] = {}
        # By worker and location, the numbers of calls that whole iterations have had.
        self._calls_per_iteration: dict[tuple[int, Location], set[int]] = defaultdict(set)
        self._first_in_round: WeakKeyDictionary[object, Call] = WeakKeyDictionary()

        self._results: dict[int, ref[Vector]] = {}
        self._parameters: dict[int, ref[Vector]] = {}  # the last value of `w.x` that each worker has taken
        # Whether each worker has assigned x since its last call, and whether it assigned the result of that call.
        self._assignments: dict[int, tuple[bool, bool]] = {}
        self._earlier_assignments: dict[Call, tuple[bool, bool]] = {}
        self._alternations: Counter[Call] = Counter()
        self._ambiguous: set[Location] = set()
        self._after_recovery: set[Location] = set()

        self._sites: set[Site] = set()
        self._partners: set[frozenset[Site]] = set()
        self._last_calls: dict[int, Call] = {}
        # For each worker, its sites in the order of their first calls, each with the sites that have come next.
        self._successors: dict[int, dict[Site, set[Site]]] = defaultdict(dict)

    def begin_iteration(self, worker: int, crashed_at: int | None) -> None:
        """Record how often a worker has called at each location in its previous iteration, and reset the counts."""
        last_crash = NEVER_CRASHED if crashed_at is None else crashed_at
        for (crash_before_call, location), count in self._occurrences.get(worker, {}).items():
            if crash_before_call == last_crash:  # otherwise a crash has cut the iteration short
                self._calls_per_iteration[worker, location].add(count)
        self._occurrences[worker] = {}

    def here(self, worker: Caller, values: Sequence[Value]) -> Call:
        """Return the call that `worker` is making with these values, from the generator that calls this method."""
        call = self._call(worker, tuple(isinstance(value, Scalar) for value in values))
        self._sites.add(call.site)
        successors = self._successors[call.worker]
        successors.setdefault(call.site, set())

        last = self._last_calls.get(call.worker)
        assignment = self._assignments.pop(call.worker, (False, False))
        if last and last.crashed_at == call.crashed_at:
            successors[last.site].add(call.site)
            self._count_alternation(last, assignment)
        self._last_calls[call.worker] = call

        location = call.site.location
        if len(self._calls_per_iteration[call.worker, location]) > 1:
            self._ambiguous.add(location)
        if call.crashed_at != NEVER_CRASHED:
            self._after_recovery.add(location)
        if location in self._ambiguous and location in self._after_recovery:
            self._mistakes[f"{user_location()}: {UNDECIDED}"] = None
        return call

    def _call(self, worker: Caller, scalars: tuple[bool, ...]) -> Call:
        """Identify the current call from the Python stack, and count it."""
        lines = []
        frame = sys._getframe(2).f_back
        while frame is not None:
            package = frame.f_globals.get("__package__") or ""
            if not package.startswith("gossim.timing"):  # these frames differ between workers
                if package.startswith("simpy"):
                    break
                code = frame.f_code
                lines.append((code, _positions(code)[frame.f_lasti // 2]))
            frame = frame.f_back
        location = tuple(lines)

        last_crash = NEVER_CRASHED if worker.crashed_at is None else worker.crashed_at
        counts = self._occurrences.get(worker.index, {})  # without gradients, nothing delimits an iteration
        key = last_crash, location
        earlier = counts.get(key, 0)
        counts[key] = earlier + 1
        site = Site(location, min(earlier, MAX_OCCURRENCE), scalars)
        return Call(last_crash, worker.index, site)

    def returned(self, worker: int, result: Value) -> None:
        """Record the result of a worker's last call."""
        if isinstance(result, Vector):
            self._results[worker] = ref(result)

    def took_x(self, worker: int, x: Vector) -> None:
        self._parameters[worker] = ref(x)

    def assigned(self, worker: int, x: Vector) -> None:
        """Record that a worker has assigned this vector to `w.x`."""
        is_result = worker in self._results and self._results[worker]() is x
        _, had_assigned_result = self._assignments.get(worker, (False, False))
        self._assignments[worker] = (True, is_result or had_assigned_result)

    def _count_alternation(self, call: Call, assignment: tuple[bool, bool]) -> None:
        """Mark the location of a call as ambiguous if what the worker assigns to x after it keeps changing."""
        if not all(call.site.scalars) and self._earlier_assignments.get(call, assignment) != assignment:
            self._alternations[call] += 1
            if self._alternations[call] >= ALTERNATIONS:
                self._ambiguous.add(call.site.location)
        self._earlier_assignments[call] = assignment

    def check_round(self, worker: Caller, round_: object, vector: Vector) -> None:
        """Warn if a recovery makes different calls meet in a round of a group, which cannot be repeated."""
        call = self._call(worker, ())
        if worker.index in self._parameters and self._parameters[worker.index]() is vector:
            # The variable is known, so it does not matter how often the worker has averaged since its last gradient.
            call = call._replace(site=call.site._replace(occurrence=-1))

        first = self._first_in_round.setdefault(round_, call)
        if call.site == first.site:
            return
        if call.crashed_at == first.crashed_at == NEVER_CRASHED:
            self._partners.add(frozenset((call.site, first.site)))
        elif frozenset((call.site, first.site)) not in self._partners:
            self._mistakes[f"{user_location()}: {MISMATCHED}"] = None

    def match(self, call: Call, other: Call) -> bool:
        """Return whether two calls in the same round belong together."""
        if call.site != other.site and call.crashed_at == other.crashed_at == NEVER_CRASHED:
            self._partners.add(frozenset((call.site, other.site)))
        return self._correspond(call, other.worker, other.site)

    def _correspond(self, call: Call, worker: int, site: Site) -> bool:
        """Return whether `site` is the location at which `worker` makes this call."""
        if call.site == site or frozenset((call.site, site)) in self._partners:
            return True

        if call.site._replace(occurrence=0) == site._replace(occurrence=0):
            for index in (call.worker, worker):
                if self._calls_per_iteration[index, site.location] == {1}:
                    return True  # one of them averages a single variable here

        caller_sites = list(self._successors[call.worker])
        worker_sites = list(self._successors[worker])
        take_different_branches = site not in caller_sites and call.site not in worker_sites
        return take_different_branches and caller_sites.index(call.site) == worker_sites.index(site)

    def recurs(self, call: Call, after: Call) -> bool:
        """Return whether the worker that has made the call `after` can be expected to make `call` later."""
        successors = self._successors[after.worker]
        reached = list(successors[after.site])
        for site in reached:
            reached += successors[site].difference(reached)
        return any(self._correspond(call, after.worker, site) for site in reached)

    def is_expected(self, call: Call, workers: Iterable[int]) -> bool:
        """Return False if the longest-running of the other `workers` has left the location of `call` for good."""
        last_calls = self._last_calls
        calls = [last_calls[worker] for worker in workers if worker != call.worker and worker in last_calls]
        return not calls or self.recurs(call, senior_of(calls))

    def may_be_wrong(self, call: Call) -> bool:
        """Return whether a worker may be in another call than the others, because it has begun again."""
        return call.crashed_at != NEVER_CRASHED and len(self._sites) > 1

    def may_go_on(self, call: Call, others: Sequence[Call]) -> bool:
        """Return False if a worker must repeat its call until its longest-running neighbour makes it too."""
        senior = senior_of([call, *others])
        return self.match(call, senior) or not self.recurs(call, senior)
