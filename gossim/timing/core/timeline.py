"""Record what each worker does over time: a timeline of intervals, and the total time per activity."""

from __future__ import annotations

import itertools
import math
from bisect import bisect_right
from operator import itemgetter
from typing import Any, Literal, NamedTuple

from ...base.units import PER_SECOND
from .clock import Clock

ActivityKind = Literal["computing", "waiting", "sending", "down", "message"]

WAITS = ("waiting", "sending")
"""The activities in which a worker is blocked by other nodes."""

TIMELINE_INTERVALS = 20_000
"""The maximum number of intervals that are recorded for the first seed of each arm."""


class Interval(NamedTuple):
    """An interval from `start_s` to `end_s` that `worker` spent on `activity`.

    A worker's `computing`, `waiting`, `sending` and `down` intervals follow each other without gaps. `sending` means
    that the worker is blocked in a collective. A `message` interval is a message in flight, and overlaps its sender's
    other activities. Only messages have `size_bytes`, a `receiver` and, if the algorithm has weights, a weight `alpha`.
    """

    worker: int
    activity: ActivityKind
    start_s: float
    end_s: float
    receiver: int | None = None
    size_bytes: int | None = None
    alpha: float | None = None


class Timeline:
    """The first `limit` intervals of a run, ordered by their end. The limit bounds memory use.

    Planned steps are added after they have finished. A `full` timeline therefore still accepts those that finished up
    to the tick `open_until`.
    """

    def __init__(self, clock: Clock, limit: int):
        self.clock = clock
        self.limit = limit
        self.full = not limit
        self.open_until = math.inf if limit else -1
        self._rows: list[tuple[Any, ...]] = []  # sort key (tick, order within the tick), then an Interval in ticks

    def columns(self) -> dict[str, Any]:
        """Return the intervals as one list per field of `Interval`."""
        rows = sorted(self._rows, key=itemgetter(0, 1))[: self.limit]
        columns = {name: [row[index] for row in rows] for index, name in enumerate(Interval._fields, 2)}
        return columns | {name: [tick / PER_SECOND for tick in columns[name]] for name in ("start_s", "end_s")}

    @property
    def intervals(self) -> list[Interval]:
        return list(map(Interval, *self.columns().values()))

    def add(
        self,
        worker: int,
        activity: ActivityKind,
        start: int,
        end: int,
        receiver: int | None = None,
        size_bytes: int | None = None,
        alpha: float | None = None,
    ) -> None:
        """Add an interval from `start` to `end`, in ticks."""
        if end > start and not self.full:
            clock = self.clock
            turn = clock.ended_node if clock.ended_tick == clock.now else -1
            self._rows.append((clock.now, turn, worker, activity, start, end, receiver, size_bytes, alpha))
            if len(self._rows) >= self.limit:
                self.full = True
                self.open_until = clock.now

    def add_steps(self, worker: int, ticks: list[int]) -> None:
        """Add planned steps, given the `ticks` of their boundaries.

        Each step is ordered just before the intervals that the worker's completion at that tick causes.
        """
        steps = itertools.pairwise(ticks[: bisect_right(ticks, self.open_until)])
        self._rows += [(end, worker - 0.5, worker, "computing", start, end, None, None, None) for start, end in steps]
        if len(self._rows) >= self.limit and not self.full:
            self.full = True
            self.open_until = self.clock.now


class Activity:
    """The current activity of one worker, and the ticks that it has spent on each kind.

    `entered` is the tick at which the worker last made progress: its activity changed, or a wait was successful.
    `longest_wait` is the longest time for which it has waited before such progress.
    """

    __slots__ = (
        "computing",
        "down",
        "entered",
        "kind",
        "longest_wait",
        "sending",
        "since",
        "timeline",
        "waiting",
        "worker",
    )

    def __init__(self, timeline: Timeline, worker: int):
        self.timeline = timeline
        self.worker = worker
        self.kind: ActivityKind = "waiting"
        self.since = timeline.clock.now
        self.entered = self.since
        self.longest_wait = 0
        self.computing = self.waiting = self.sending = self.down = 0

    def enter(self, kind: ActivityKind) -> None:
        """Switch to the activity `kind`. While the timeline is being recorded, this always starts a new interval."""
        timeline = self.timeline
        now = timeline.clock.now
        if kind == "down":  # a wait that a crash ends was not successful
            self.entered = now
        elif kind != self.kind and now != self.entered:
            self.progress()

        if kind == self.kind and timeline.full:
            return
        if now > self.since:
            setattr(self, self.kind, getattr(self, self.kind) + now - self.since)
            timeline.add(self.worker, self.kind, self.since, now)
            self.since = now
        self.kind = kind

    def progress(self) -> None:
        """Record that the worker has got what it waited for, if it did."""
        now = self.timeline.clock.now
        if self.kind in WAITS and now - self.entered > self.longest_wait:
            self.longest_wait = now - self.entered
        self.entered = now

    def began_late(self, ticks: int) -> int:
        """Reclassify the first `ticks` of the current computing interval as waiting.

        Returns `ticks` if it is negative, otherwise 0.
        """
        if self.kind == "computing" and ticks > 0:
            began = min(self.since + ticks, self.timeline.clock.now)
            self.timeline.add(self.worker, "waiting", self.since, began)
            self.waiting = self.waiting + began - self.since
            self.since = began
        return min(ticks, 0)

    def stepped(self, ends: list[int]) -> None:
        """Record that planned steps finished at the ticks `ends`, and that the worker is still computing."""
        self.timeline.add_steps(self.worker, [self.since, *ends])
        self.computing += ends[-1] - self.since
        self.since = ends[-1]

    @property
    def busy_s(self) -> float:
        """Seconds spent computing until now, including the current interval."""
        return self.spent_s("computing")

    @property
    def waiting_s(self) -> float:
        """Seconds spent on anything other than computing until now."""
        return (self.timeline.clock.now - self._ticks_spent("computing")) / PER_SECOND

    def spent_s(self, kind: ActivityKind) -> float:
        """Return the seconds spent on `kind` until now, including the current interval."""
        return self._ticks_spent(kind) / PER_SECOND

    def _ticks_spent(self, kind: ActivityKind) -> int:
        spent: int = getattr(self, kind)
        if self.kind == kind:
            return spent + self.timeline.clock.now - self.since
        return spent
