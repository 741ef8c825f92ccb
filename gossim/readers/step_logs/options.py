"""The settings that choose between the readings of a log of step times."""

from __future__ import annotations

from typing import NamedTuple

from ..hints import KEYS, HintStyle


class LogChoices(NamedTuple):
    """How to read a log. Whatever is None is inferred, and the result is reported.

    Attributes:
        column: The column of step times, or a comma-separated list with one column per worker.
        clock: The column of timestamps, whose differences are the step times.
        worker: The comma-separated columns that identify a worker. `file` stands for the file, `none` for no column.
        unit: The unit of the times: a unit of time, or `it/s`.
        pattern: The name of a preset or a regular expression, for a text log.
        where: The rows to keep, as in `mode=train` or `rank=0,1;mode=train`.
        steps_per_row: The number of steps that each row's time covers.
        subtract: The communication time that each step includes: a column, or a time with its unit.
        warm_up: The number of leading step times to drop for each worker.
        drop_above: A time with its unit. Steps that take longer are dropped.
        literal: Whether every row is one step of the rank that `worker` numbers, unless a setting says otherwise.
        format_hint: How hints are written.
    """

    column: str | None = None
    clock: str | None = None
    worker: str | None = None
    unit: str | None = None
    pattern: str | None = None
    where: str | None = None
    steps_per_row: int | None = None
    subtract: str | None = None
    warm_up: int | None = None
    drop_above: str | None = None
    literal: bool = False
    format_hint: HintStyle = KEYS

    def stated(self) -> list[str]:
        """Return the names of the choices that the user made."""
        return [
            key for key, value in self._asdict().items() if value is not None and key not in ("literal", "format_hint")
        ]
