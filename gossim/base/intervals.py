"""An index of intervals of time, so that the cost of a step does not grow with their number."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence


class Intervals:
    """Finds intervals by time, and returns their positions in the given list. An interval excludes its end."""

    def __init__(self, intervals: Sequence[tuple[float, float]]):
        self._edges = sorted({edge for interval in intervals for edge in interval})
        self._by_span: list[list[int]] = [[] for _ in range(len(self._edges) + 1)]
        for number, (start, end) in enumerate(intervals):
            for span in range(self._span(start), self._span(end)):
                self._by_span[span].append(number)

    def at(self, time: float) -> Sequence[int]:
        """Return the intervals that contain this time, in their order."""
        return self._by_span[self._span(time)]

    def between(self, first: float, last: float) -> set[int]:
        """Return the intervals that contain any time from `first` to `last`."""
        spans = self._by_span[self._span(first) : self._span(last) + 1]
        return {number for span in spans for number in span}

    def has_begun(self, time: float) -> bool:
        """Return whether any interval starts at this time or earlier."""
        return self._span(time) > 0

    def _span(self, time: float) -> int:
        return bisect_right(self._edges, time)
