"""Interfaces through which runs and sweeps report their progress."""

from __future__ import annotations

import math
from collections import Counter
from typing import NamedTuple, Protocol

from ..base.process.activity import report_activity, tell_once
from ..base.process.call_cache import log_warnings
from ..scenario.arm import Arm
from ..scenario.derived import steps_limit
from ..scenario.estimates.recorded_values import simulations_per_task
from ..scenario.sweep import Point


class Progress(Protocol):
    """Callbacks that a run invokes as it proceeds."""

    def arm(self, name: str, seed: int, settings: Arm, gradient_steps: int | None) -> None:
        """Report that arm `name` starts with `seed`. `gradient_steps` is its step limit, or None if unknown.

        If several tasks run concurrently, this is called again whenever the following calls refer to a different task.
        """

    def kept(self, name: str, seed: int) -> None:
        """Report that arm `name` with `seed` had already finished when the run was resumed."""

    def resumed(self, time_s: float, gradient_steps: int, seconds: float) -> None:
        """Report that the current task resumes from a checkpoint, which had taken `seconds` of wall time to reach."""

    def advance(self, time_s: float, gradient_steps: int) -> None:
        """Report that the current task has reached `time_s` simulated seconds and `gradient_steps` in total."""

    def done(self, message: str | None) -> None:
        """Report that the current task has finished. `message` is its error, if any."""

    def warn(self, message: str) -> None:
        """Report a warning about the run or a finished task."""


class NoProgress:
    """Displays no progress for a run."""

    def arm(self, name: str, seed: int, settings: Arm, gradient_steps: int | None) -> None: ...
    def kept(self, name: str, seed: int) -> None: ...
    def resumed(self, time_s: float, gradient_steps: int, seconds: float) -> None: ...
    def advance(self, time_s: float, gradient_steps: int) -> None: ...
    def done(self, message: str | None) -> None: ...

    def warn(self, message: str) -> None:
        """Log the warning, because nothing else would show it."""
        log_warnings([message])


class TwinProgress(NoProgress):
    """Reports the calm twin of a task as the continuation of that task, which has reached `time_s` and `steps`."""

    def __init__(self, progress: Progress, time_s: float, steps: int):
        self._progress = progress
        self._time_s = time_s
        self._steps = steps

    def advance(self, time_s: float, gradient_steps: int) -> None:
        self._progress.advance(self._time_s + time_s, self._steps + gradient_steps)


class TaskLength(NamedTuple):
    """The simulated time and the steps after which a task ends, including those of its calm twin."""

    time_s: float
    steps: float

    @classmethod
    def of(cls, arm: Arm, limit: int | None) -> TaskLength:
        simulations = simulations_per_task(arm)
        return cls(simulations * arm.end_s, simulations * (limit or math.inf))

    def share_done(self, time_s: float, gradient_steps: int) -> float:
        """Return how far the task has come towards the nearest of these limits."""
        return max(time_s / self.time_s, gradient_steps / self.steps)


class PlainProgress(NoProgress):
    """Reports the totals of all tasks to `gossim.base.process.activity`. `tasks` is their number, if it is known."""

    def __init__(self, tasks: int = 0):
        self.tasks = tasks
        self.shares: dict[object, float] = {}  # of each running task
        self.finished = 0
        self.total_steps = 0
        self.steps = Counter[object]()  # of each running task
        self.current: object = None

    def arm(self, name: str, seed: int, settings: Arm, gradient_steps: int | None) -> None:
        self.current = id(settings), seed  # the points of a sweep have arms of the same name
        self.length = TaskLength.of(settings, gradient_steps)
        self._report()

    def advance(self, time_s: float, gradient_steps: int) -> None:
        added = max(0, gradient_steps - self.steps[self.current])  # a task may have restarted
        self.steps[self.current] += added
        self.total_steps += added
        self.shares[self.current] = min(1.0, self.length.share_done(time_s, gradient_steps))
        self._report()

    def kept(self, name: str, seed: int) -> None:
        self.finished += 1
        tell_once("some tasks were stored before, and are not computed again; --force repeats them")

    def done(self, message: str | None) -> None:
        self.finished += 1
        del self.steps[self.current]
        self.shares.pop(self.current, None)
        self._report()

    def _report(self) -> None:
        tasks = f"{self.finished:,}"
        if self.tasks:  # tasks that share a buffer all finish at the end
            percent = int(100 * (self.finished + sum(self.shares.values())) / self.tasks)
            tasks = f"{percent}% done, {tasks} of {self.tasks:,}"
        report_activity(f"{tasks} tasks finished, {self.total_steps:,} steps so far")


class SweepProgress(Protocol):
    """Callbacks that a sweep invokes as it proceeds."""

    def begin(self, points: int, done: int) -> None:
        """Report that the sweep has `points`, of which `done` had already finished."""

    def point(self, point: Point, error: str | None) -> None:
        """Report that a point has finished. `error` is None if it succeeded."""


class NoSweepProgress:
    """Displays no progress for a sweep."""

    def begin(self, points: int, done: int) -> None:
        if done:
            tell_once(f"{done} of {points} points were done before")

    def point(self, point: Point, error: str | None) -> None: ...


def announce(progress: Progress, name: str, seed: int, arm: Arm) -> None:
    """Make the following calls to `progress` refer to this arm and seed."""
    progress.arm(name, seed, arm, steps_limit(arm))
