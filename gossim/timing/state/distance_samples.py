"""Samples of the consensus distance, which are taken at irregular times between the probes.

Probes fall on round times, and so do the averages of a periodic algorithm. Its probes may therefore all see a distance
of 0, however far the workers drift apart in between.

Time is divided into *parts*, and each part has one sample at a random offset. The parts do not depend on the offsets,
so the samples, weighted by the lengths of their parts, estimate the integral of the distance without bias.
"""

from __future__ import annotations

import heapq
import itertools
import math
from collections.abc import Iterable, Iterator

from ...base.rng import Purpose, stream
from ...base.units import PER_SECOND, ticks
from ...cluster.faults import outages_of
from ..settings import Settings
from ..settings.probe_grid import GOLDEN

SAMPLES_PER_PROBE = 4
"""With only one sample between two probes, a steady distance would be drawn as a sawtooth."""

PARTS_PER_DOUBLING = 8
"""After an event, a step has this many parts. From two steps on, so has each doubling of the time since the event."""


def peak_events(settings: Settings, seed: int) -> Iterator[int]:
    """Yield the ticks after which the distance may fall quickly: the start, and the ends of disturbances."""
    partitions = settings.network.partitions if settings.network else ()
    sources_s: list[Iterable[float]] = [[0.0], sorted(partition.until_s for partition in partitions)]
    sources_s.append(sorted(rule.profile(0).until_s for rule in settings.compute.stragglers))
    if settings.faults:
        for worker in range(settings.workers):
            outages = outages_of(settings.faults, seed, worker, settings.workers, settings.until.time_s)
            sources_s.append(outage.up_s for outage in outages)

    times_s = itertools.takewhile(math.isfinite, heapq.merge(*sources_s))
    for tick, _ in itertools.groupby(map(ticks, times_s)):
        yield tick


class SampleTimes:
    """Divides each interval between two probes into parts, and chooses one tick in each part.

    Args:
        seed: The seed of the task.
        workers: The number of workers.
        step: The ticks that a typical step takes. With 0, the parts ignore the events.
        events: The result of `peak_events`.
        rounds: The gossip rounds of a step. The distance falls in each, so they multiply the samples.

    Attributes:
        max_steps: If set, the samples are at most about this many steps apart.
        dense_spans_s: The spans of whole intervals in which an event has shortened the parts, in seconds.
    """

    def __init__(self, seed: int, workers: int, step: int, events: Iterator[int], rounds: int = 1):
        self.workers = workers
        self.rounds = rounds
        self.step = step
        self.max_steps: int | None = None
        self.dense_spans_s: list[list[float]] = []
        self._steps = 0  # at the previous probe
        self._start = 0  # of the current interval of the grid
        self._edges: list[int] = []  # the tick of that probe, and then the end of each part that has a sample
        self._taken = 0  # the number of samples since that probe

        self._events = events
        self._last_event = 0
        self._next_event: int | None = next(events)

        # The seed shifts all offsets, so that the spread over the seeds includes the sampling error.
        self._offset = float(stream(seed, Purpose.DISTANCE_SAMPLES).random())

    def between(self, start: int, end: int, steps: int) -> list[int]:
        """Return the ticks that lie strictly between two probes. All workers together took `steps` until the first."""
        count = SAMPLES_PER_PROBE
        if start > 0:  # dense probes need no more than one sample per step
            steps_per_worker = (steps - self._steps) // self.workers
            count = min(count, max(1, steps_per_worker))
        if self.max_steps:
            count = max(count, math.ceil(self._expected_steps(start, end, steps) / self.max_steps))
        count *= self.rounds
        self._steps = steps
        self._start = start
        self._edges = [start]
        self._taken = 0

        samples = []
        for number in range(count):
            first = start + (end - start) * number // count
            last = start + (end - start) * (number + 1) // count
            for left, right in self._divided(first, last):
                self._offset = (self._offset + GOLDEN) % 1
                share = (left - first) / (last - first) + (right - left) / (last - first) * self._offset
                tick = start + int((end - start) * (number + share) / count)
                if start < tick < end:
                    samples.append(tick)
                    self._edges.append(right)

        if len(samples) > count:
            self._mark_dense(start / PER_SECOND, end / PER_SECOND)
        return samples

    def _expected_steps(self, start: int, end: int, steps: int) -> float:
        """Return the steps per worker in an interval, at the speed of the previous one, or else without waiting."""
        if not self._edges:
            return (end - start) / self.step if self.step else 0.0
        return (steps - self._steps) / self.workers * (end - start) / (start - self._start)

    def count_sample(self) -> None:
        """Record that the next sample was taken."""
        self._taken += 1

    def continue_from(self, now: int) -> None:
        """Record a probe between two of the grid, which has used the samples so far."""
        self._edges = [now, *(max(now, edge) for edge in self._edges[self._taken + 1 :])]
        self._taken = 0

    def shares(self, now: int) -> list[float]:
        """Return the share of the time since the last probe for which each sample stands.

        A run may end between two probes, so the last sample stands for the time until `now`.
        """
        edges = [*self._edges[: self._taken], now]
        return [(right - left) / (now - edges[0]) for left, right in itertools.pairwise(edges)]

    def _divided(self, left: int, last: int) -> Iterator[tuple[int, int]]:
        """Yield the parts of some time. Without a recent event, there is only one."""
        while left < last:
            right = min(last, self._part_end(left)) if self.step else last
            yield left, right
            left = right

    def _part_end(self, left: int) -> int:
        """Return the latest end that the events allow for a part that begins at `left`."""
        while self._next_event is not None and self._next_event <= left:
            self._last_event = self._next_event
            self._next_event = next(self._events, None)

        steps_since = (left - self._last_event) // self.step
        doublings = max(0, steps_since.bit_length() - 1)
        shortest = max(1, self.step // PARTS_PER_DOUBLING)
        length = max(shortest, self.step * 2**doublings // PARTS_PER_DOUBLING)
        if self._next_event is None:
            return left + length

        # Events may be much more frequent than steps, so they cut no part below its shortest length.
        until_event = max(self._next_event - left, shortest)
        return left + min(length, until_event)

    def _mark_dense(self, start_s: float, end_s: float) -> None:
        if self.dense_spans_s and self.dense_spans_s[-1][1] == start_s:
            self.dense_spans_s[-1][1] = end_s
        else:
            self.dense_spans_s.append([start_s, end_s])
