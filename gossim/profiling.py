"""Measure how the wall-clock time of a run divides among its phases."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import TypeVar

__all__ = ["SHARES", "Stopwatch"]

Item = TypeVar("Item")

SHARES = {
    "preparing": "imports, data, models, checks",
    "events": "simulating events and emitting operations",
    "scheduling": "grouping operations into batches and waves",
    "gradients": "gradients, minibatch loading and local steps",
    "combining": "other steps, merges, averages, and copying rows for gradients",
    "probes": "distances and losses",
    "writing": "tables and figures",
    "rest": "everything else, including the progress display",
}
"""The categories ("shares") of wall-clock time with their descriptions, in display order."""


def _no_wait() -> None:
    """Do nothing. This is the default `Stopwatch.settle`, for runs without a GPU."""


class Stopwatch:
    """Measure where a run spends its wall-clock time. `SHARES` lists the categories.

    The values of `seconds` sum to `total_s`. Only one category is timed at once: a nested block pauses the outer one.
    `settle` is called before every reading of the clock; on a GPU, it waits for queued work to finish.

    With several `jobs`, the main process mostly waits for the others. That time is attributed to whatever the other
    processes were doing. The time spent waiting for a `cluster` or a real run counts as `rest`.

    `paths` says which arms used the fast path `in lockstep`. For the other arms, it gives the reason why they could
    not.
    """

    def __init__(self, clock: Callable[[], float] = time.perf_counter):
        self.seconds: dict[str, float] = {}
        self.paths: dict[str, set[str]] = {}
        self.settle = _no_wait
        self._clock = clock
        self._running = "rest"
        self._began = self._since = clock()

    @contextmanager
    def share(self, name: str) -> Iterator[None]:
        """Attribute the time of a `with` block to the category `name`, excluding nested blocks."""
        outer = self._running
        try:
            self._switch_category(name)
            yield
        finally:
            self._switch_category(outer)

    def each(self, name: str, items: Iterable[Item]) -> Iterator[Item]:
        """Yield `items`, and attribute the time to produce each of them to the category `name`."""
        iterator = iter(items)
        while True:
            with self.share(name):
                try:
                    item = next(iterator)
                except StopIteration:
                    return
            yield item

    @property
    def total_s(self) -> float:
        """The seconds from creation until the last change of category or the last call of `read`."""
        return self._since - self._began

    def read(self) -> dict[str, float]:
        """Return the seconds spent in each category so far, in the order of `SHARES`."""
        self._switch_category(self._running)
        return {name: self.seconds[name] for name in SHARES if name in self.seconds}

    def reassign(self, seconds: float, weights: Mapping[str, float]) -> None:
        """Move `seconds` from the current category to the categories of `weights`, in proportion to their values.

        Use this to attribute the time spent waiting for other processes to their activities. The total stays the same.
        """
        total = sum(weights.values())
        if not total:
            return
        self.read()
        moved_s = min(seconds, self.seconds[self._running])
        self.seconds[self._running] -= moved_s
        for name, weight in weights.items():
            if weight:
                self.seconds[name] = self.seconds.get(name, 0.0) + moved_s * weight / total

    @property
    def current_s(self) -> float:
        """The seconds spent so far in the current category."""
        return self.read()[self._running]

    def _switch_category(self, name: str) -> None:
        self.settle()
        now = self._clock()
        self.seconds[self._running] = self.seconds.get(self._running, 0.0) + now - self._since
        self._running = name
        self._since = now


class NullStopwatch:
    """A stand-in for `Stopwatch` that measures nothing."""

    def share(self, name: str) -> AbstractContextManager[None]:
        return nullcontext()

    def each(self, name: str, items: Iterable[Item]) -> Iterable[Item]:
        return items
