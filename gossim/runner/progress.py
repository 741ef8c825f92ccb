"""The progress of a run or a sweep, for whatever displays it."""

from __future__ import annotations

from typing import Protocol

from ..scenario.arm import Arm
from ..scenario.derived import steps_limit
from ..scenario.sweep import Point
from ..scenario.warnings import log_warnings


class Progress(Protocol):
    """The calls that a run makes as it proceeds."""

    def arm(self, name: str, seed: int, settings: Arm, gradient_steps: int | None) -> None:
        """Report that arm `name` begins with `seed`. It ends after `gradient_steps`, if known.

        If several run at the same time, this is called whenever the following calls refer to another one.
        """

    def kept(self, name: str, seed: int) -> None:
        """Report that arm `name` with `seed` had ended before an unfinished run was continued."""

    def resumed(self, time_s: float, gradient_steps: int, seconds: float) -> None:
        """Report that the current arm continues from there. It had taken `seconds` of wall time to get there before it
        was interrupted.
        """

    def advance(self, time_s: float, gradient_steps: int) -> None:
        """Report that the current arm has reached `time_s` simulated seconds, and `gradient_steps` of all workers."""

    def done(self, message: str | None) -> None:
        """Report that the current arm has ended with the current seed. `message` is its error, if any."""

    def warn(self, message: str) -> None:
        """Report a warning about an arm with a seed that has ended."""


class NoProgress:
    """Shows nothing of a run."""

    def arm(self, name: str, seed: int, settings: Arm, gradient_steps: int | None) -> None: ...
    def kept(self, name: str, seed: int) -> None: ...
    def resumed(self, time_s: float, gradient_steps: int, seconds: float) -> None: ...
    def advance(self, time_s: float, gradient_steps: int) -> None: ...
    def done(self, message: str | None) -> None: ...

    def warn(self, message: str) -> None:
        """Log the warning, because nothing else would show it."""
        log_warnings([message])


class SweepProgress(Protocol):
    """The calls that a sweep makes as it proceeds."""

    def begin(self, points: int, done: int) -> None:
        """Report that the sweep has `points`, of which `done` were run before."""

    def point(self, point: Point, error: str | None) -> None:
        """Report that a point has ended, well or with an error."""


class NoSweepProgress:
    """Shows nothing of a sweep."""

    def begin(self, points: int, done: int) -> None: ...
    def point(self, point: Point, error: str | None) -> None: ...


def announce(progress: Progress, name: str, seed: int, arm: Arm) -> None:
    """Let the following calls of `progress` refer to this arm and seed."""
    progress.arm(name, seed, arm, steps_limit(arm))
