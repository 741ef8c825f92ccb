"""Choose how long a timing-only run must be to represent a whole log of step times.

A short run either misses a rare stall or gives it too much weight. Lengths are in rounds: steps per worker.
"""

from __future__ import annotations

import math

import numpy as np

from ...cluster.compute.replay import Replay
from ...cluster.durations import Empirical
from ...timing.settings import Settings

TOLERANCE = 0.005
"""The relative error of the mean step time at which a run represents its log."""

STANDARD_ERROR = 0.01
"""The relative standard error to aim for if step times are drawn from a log at random."""

MAX_STEPS = 100_000
"""The maximum number of gradient steps in a run, unless a single pass through the log has more."""

MIN_PERIODS = 100
"""The minimum number of averaging periods in a run that may stop mid-period, so that the last one hardly matters."""


class StepLog:
    """The recorded step times of each worker, which a run replays cyclically."""

    def __init__(self, replay: Replay, workers: int):
        recorded = replay.recorded()
        self.times = [recorded[worker] for worker in range(workers)]
        self.length = max(map(len, self.times))
        self.means = np.array([times.mean() for times in self.times])
        self._barrier_s: dict[tuple[int, int], float] = {}  # over the whole log, by period and backup workers

    def error(self, rounds: int) -> float:
        """Return by how much the mean step time of a run differs from that of the whole log, as a fraction.

        This is the largest error among the single workers and the two extremes of synchronization: a barrier after
        each step, and no waiting at all.
        """
        replayed = self._replayed(rounds)
        ratios = [
            *(replayed.mean(axis=1) / self.means),
            replayed.max(axis=0).mean() / self._replayed(self.length).max(axis=0).mean(),
            self._asynchronous_ratio(replayed.size),
        ]
        return float(np.abs(np.subtract(ratios, 1)).max())

    def barrier_error(self, rounds: int, period: int, backup: int) -> float:
        """Return the relative error of a run with a barrier after each `period` steps, which `backup` workers miss."""
        if (period, backup) not in self._barrier_s:
            passes = math.ceil(MIN_PERIODS * period / self.length)
            self._barrier_s[period, backup] = self._barrier_step_s(passes * self.length, period, backup)
        return abs(self._barrier_step_s(rounds, period, backup) / self._barrier_s[period, backup] - 1)

    def asynchronous_error(self, rounds: int) -> float:
        """Return the relative error of a run in which no worker waits."""
        return abs(self._asynchronous_ratio(rounds * len(self.times)) - 1)

    def representative_rounds(self, at_least: int) -> int:
        """Return the shortest run within TOLERANCE, or else the most accurate one within MAX_STEPS.

        The choices are `at_least`, whole passes through the log, and long prefixes of a log that exceeds MAX_STEPS.
        """
        limit = max(at_least, MAX_STEPS // len(self.times))
        stride = math.ceil(at_least / self.length) * self.length
        whole_passes = range(stride, max(stride, limit) + 1, stride)
        prefixes = []
        prefix = limit
        while prefix <= self.length:
            prefixes.append(prefix)
            prefix *= 2

        errors = {}
        for rounds in (at_least, *prefixes, *whole_passes):
            errors[rounds] = self.error(rounds)
            if errors[rounds] <= TOLERANCE:
                break
        return min(errors, key=errors.__getitem__)

    def _replayed(self, rounds: int) -> np.ndarray:
        return np.stack([np.resize(times, rounds) for times in self.times])

    def _barrier_step_s(self, rounds: int, period: int, backup: int) -> float:
        starts = np.arange(0, rounds, period)
        periods_s = np.stack([np.add.reduceat(np.resize(times, rounds), starts) for times in self.times])
        last_awaited = -1 - backup
        barriers_s = np.partition(periods_s, last_awaited, axis=0)[last_awaited]
        return float(barriers_s.sum() / rounds)

    def _asynchronous_ratio(self, steps: int) -> float:
        """Return the time that independent workers need for `steps` in total, relative to that at their mean rates."""
        expected_s = steps / (1 / self.means).sum()
        latest_s = expected_s + max(times.sum() for times in self.times)  # no worker lags by more than one pass

        step_ends_s = []
        for times in self.times:
            passes = math.ceil(latest_s / times.sum())
            replayed = np.resize(times, min(steps, passes * len(times)))
            step_ends_s.append(replayed.cumsum())

        finish_s = np.partition(np.concatenate(step_ends_s), steps - 1)[steps - 1]
        return float(finish_s / expected_s)


def rounds_for_log(cluster: Settings, at_least: int, seeds: int) -> tuple[int, list[str]]:
    """Return the rounds that represent the cluster's recorded step times, if it has any, and notes for the user."""
    source = cluster.compute.time_s
    if isinstance(source, Replay):
        log = StepLog(source, cluster.workers)
        rounds = log.representative_rounds(at_least)
        error = log.error(rounds)
        is_accurate = error <= TOLERANCE
    elif isinstance(source, Empirical):
        times = np.asarray(source.read().content)
        variance = times.var() / times.mean() ** 2 / (cluster.workers * seeds)
        needed = math.ceil(variance / STANDARD_ERROR**2)
        rounds = max(at_least, min(needed, MAX_STEPS // cluster.workers))
        error = math.sqrt(variance / rounds)
        is_accurate = rounds >= needed
    else:
        return at_least, []

    notes = []
    if rounds > at_least:
        notes.append(f"Step times are averaged over {rounds:,} steps per worker, to represent the whole log.")
    if not is_accurate:
        notes.append(f"The log has rare slow steps, so the times per step may be off by about {error:.1%}.")
    return rounds, notes
