"""Samples of the consensus distance, which are taken at irregular times between the probes.

Probes fall on round times, and so do the averages of a periodic algorithm. Its probes may therefore all see a distance
of 0, however far the workers drift apart in between.
"""

from __future__ import annotations

from collections.abc import Iterator

from ...rng import Purpose, stream
from ...settings.probe_grid import GOLDEN

SAMPLES_PER_PROBE = 4
"""With only one sample between two probes, a steady distance would be drawn as a sawtooth."""


class SampleTimes:
    """Divides each interval between two probes into equal parts, and chooses one tick in each part."""

    def __init__(self, seed: int, workers: int):
        self.workers = workers
        self._steps = 0  # at the previous probe

        # The seed shifts all offsets, so that the spread over the seeds includes the sampling error.
        self._offset = float(stream(seed, Purpose.DISTANCE_SAMPLES).random())

    def between(self, start: int, end: int, steps: int) -> Iterator[int]:
        """Yield the ticks that lie strictly between two probes. All workers together took `steps` until the first."""
        count = SAMPLES_PER_PROBE
        if start > 0:  # dense probes need no more than one sample per step
            steps_per_worker = (steps - self._steps) // self.workers
            count = min(count, max(1, steps_per_worker))
        self._steps = steps

        for part in range(count):
            self._offset = (self._offset + GOLDEN) % 1
            tick = start + int((end - start) * (part + self._offset) / count)
            if start < tick < end:
                yield tick
