"""Interrupted runs, and the bytes of their tables."""

from __future__ import annotations

from collections import Counter
from pathlib import Path
from typing import Any
from unittest.mock import Mock, patch

from gossim.runner.checkpoint import Checkpoints
from gossim.tables.parts import Parts
from gossim.tables.recording import Recording
from gossim.timing.state.probe_stats import ProbeStats
from support.registry import ALL_TABLES, TABLES


class Stopped:
    """Progress that interrupts a run after `pairs` tasks, when the next one has reached `time_s`."""

    def __init__(self, pairs: int, time_s: float = 0.0):
        self.pairs, self.time_s = pairs, time_s
        self.began: list[tuple[str, int]] = []
        self.before: list[tuple[str, int]] = []
        self.came: list[float] = []
        self.resumed_after: list[tuple[float, int, float]] = []
        self.ended = 0

    def arm(self, name: str, seed: int, *_: Any) -> None:
        self.began.append((name, seed))

    def kept(self, name: str, seed: int) -> None:
        self.before.append((name, seed))

    def resumed(self, time_s: float, gradient_steps: int, seconds: float) -> None:
        self.resumed_after.append((time_s, gradient_steps, seconds))

    def advance(self, time_s: float, _: int) -> None:
        self.came.append(time_s)
        if self.ended >= self.pairs and time_s >= self.time_s:
            raise KeyboardInterrupt

    def done(self, *_: Any) -> None:
        self.ended += 1

    def warn(self, message: str) -> None: ...


NEVER = 10**9


def table_bytes(run: Path) -> dict[str, bytes]:
    """Return the contents of the files of a run's tables."""
    return {
        name: (run / f"{name}.parquet").read_bytes()
        for name in ALL_TABLES
        if name in TABLES or (run / f"{name}.parquet").exists()
    }


def interrupted_at(line: int) -> Any:
    """For sys.settrace: KeyboardInterrupt at that line of all that run in recording the third probe, and none later.

    Only the first two passes through a line count, because the second one already interrupts a half-finished loop.
    """
    calls, left = 0, line
    passes = Counter()

    def at_line(frame: Any, event: str, _: Any) -> Any:
        nonlocal left
        if event == "line":
            passes[frame.f_code, frame.f_lineno] += 1
            if passes[frame.f_code, frame.f_lineno] <= 2:
                left -= 1
            if left < 0 and calls == 3:
                raise KeyboardInterrupt
        return at_line

    def at_call(frame: Any, *_: Any) -> Any:
        nonlocal calls
        if not frame.f_code.co_filename.endswith(("gossim/tables/probe_rows.py", "gossim/numeric/recorder.py")):
            return None
        calls += frame.f_code.co_name == "measure" and isinstance(frame.f_locals["stats"], ProbeStats)  # not a sample
        return at_line if calls == 3 else None

    return at_call


def checkpoint_times(folder, every_s, takes_s, until_s):
    """Return the seconds of wall time at which a run tries to save its state, on a disk that is slow and full."""
    now, due = 0.0, []

    def slow(*_):
        nonlocal now
        now += takes_s
        raise OSError

    with patch("time.monotonic", lambda: now), patch.object(Parts, "written", slow):
        plane = Mock(snapshot=lambda _: ({}, []))
        saved = Checkpoints(
            Mock(workers=[]), plane, Recording("push", 0, Parts(folder, "x")), every_s, dict, lambda own: own, Mock()
        )
        for now in range(until_s):
            if saved.is_due():
                due.append(now)
                saved.save([])
    return due
