"""The record of how a file was read: its format, the columns and rows that were used, and what may be wrong."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field

import numpy as np

from ..base.formatting import counted, join_truncated, readable_time

REPEAT_FACTOR = 1.5
"""Repeated measurements are reported if they differ by more than this factor."""


@dataclass
class ReadReport:
    """How one file was read.

    Attributes:
        file: The path of the file.
        format: The name of its format.
        used: What was taken from it, as phrases such as `time_ms (step times in milliseconds)`.
        ignored: The names of the columns that were not used.
        dropped: The number of rows that were left out, by reason.
        warnings: The readings that may be wrong, each with the alternative and the setting that chooses it.
        failed_checks: What contradicts the reading, such as the file's own timestamps. Each is a warning too.
        covers_communication: Whether the communication within steps has been subtracted or warned about.
        has_slow_replies: Whether it has delays that are far longer than most, which one constant latency replaces.
    """

    file: str
    format: str
    used: list[str] = field(default_factory=list)
    ignored: list[str] = field(default_factory=list)
    dropped: Counter[str] = field(default_factory=Counter)
    warnings: list[str] = field(default_factory=list)
    failed_checks: list[str] = field(default_factory=list)
    covers_communication: bool = False
    has_slow_replies: bool = False

    def warn(self, text: str) -> None:
        self.warnings.append(f"{self.file}: {text}")

    def fail(self, finding: str, advice: str) -> None:
        """Record a check that the reading failed, and warn about it."""
        self.failed_checks.append(finding)
        self.warn(f"{finding}; {advice}")

    def warn_of_repeats(self, subject: str, lowest: str, highest: str) -> None:
        """Warn that measurements which differ by more than REPEAT_FACTOR are replaced by their median."""
        self.warn(
            f"{subject} range from {lowest} to {highest}, and their median is used; if they had different settings, "
            "give only those of one kind"
        )

    def details(self) -> list[str]:
        """Return what was used, ignored and dropped, as lines."""
        lines = []
        if self.used:
            lines.append(f"used: {join_truncated(self.used, '; ')}")
        if self.ignored:
            lines.append(f"ignored: {join_truncated(self.ignored)}")
        return lines + self.drops()

    def drops(self) -> list[str]:
        return [f"dropped: {counted(rows, 'row')} {reason}" for reason, rows in self.dropped.items() if rows]


def numbered(number: int, name: str) -> str:
    """Return the number of a worker, followed by its name if that says more."""
    return str(number) if name in ("", str(number)) else f"{number} ({name})"


def step_statistics(seconds: np.ndarray) -> str:
    """Describe the median, the tail, the mean and the number of step times."""
    median, tail, longest, mean = map(readable_time, (*np.percentile(seconds, [50, 99, 100]), seconds.mean()))
    return f"median {median}, p99 {tail}, max {longest}, mean {mean}; {counted(len(seconds), 'time')}"
