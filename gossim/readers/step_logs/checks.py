"""Heuristics that warn if the rows of a log do not look like one duration per step."""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Hashable, Iterator, Sequence
from itertools import pairwise

import numpy as np

from ...base.errors import InputError
from ...base.formatting import join_truncated
from ..hints import HintStyle
from ..text.header import fold_name
from ..text.numerals import readings
from ..text.table import Table
from .column_names import step_column

WORKERS = ("rank", "worker", "node", "host", "gpu", "device")
STEPS = ("step", "global_step", "iteration", "iter", "batch_idx")
PHASES = ({"forward", "backward"}, {"fwd", "bwd"})

BATCH_SIZE = re.compile(r"batch.?(size|sz)|\b([gm]?bs|bsz)\b")
"""Matches a part of the folded name of a column of batch sizes."""

RISING = 4
"""The minimum number of increases that suggests timestamps. By chance, 1 in 120 logs of five steps only increases."""


def step_log_warnings(
    table: Table,
    column: str,
    workers: Sequence[Hashable] | None = None,
    seconds: np.ndarray | None = None,
    remedy: str = "take the differences",
) -> Iterator[str]:
    """Yield a warning for each suspicious pattern.

    Args:
        table: The log.
        column: The column with the times.
        workers: The worker of each row, if it is known.
        seconds: The time in each row, if the column has been converted.
        remedy: What to do if the times are timestamps.

    Raises:
        InputError: If the rows are parts of steps, or the last one is their total.
    """
    times = table.numbers(column) if seconds is None else seconds.tolist()
    if workers is None:
        worker = next(filter(table.has, WORKERS), None)
        workers = table.strings(worker) if worker else [""] * len(table.rows)

    if rises_like_a_clock(workers, times):
        yield (
            f"{table.file}: {column} grows from row to row, like a timestamp, but is read as the "
            f"duration of each step; if it is not, {remedy}"
        )
    elif len(times) > 3 and math.isclose(times[-1], sum(times[:-1]), rel_tol=1e-3):
        cell = table.rows[-1].cells[table.column_index(column)]
        finding = f"{table.where(column, -1)}{cell}: is the sum of the rows above it"
        step = step_column(table.names)
        if step is None or not table.rows[-1].cells[step].isdecimal():
            raise InputError(f"{finding}, and has no step number; delete that row")
        yield f"{finding}, but is read as a step"

    for index, name in enumerate(table.names):
        if table.rows[0].cells[index][:1].isdecimal():
            continue
        words = {text.lower() for text in {*table.strings(index)}}
        if any(phases <= words for phases in PHASES):
            raise InputError(f"{table.file}: {name} separates forward from backward; add them up to one row per step")
    yield from _repeated_step(table, workers)


def mixed_batch_sizes(table: Table, used: Collection[str] = (), format_hint: HintStyle | None = None) -> Iterator[str]:
    """Yield a warning for each column that has several batch sizes.

    Args:
        table: The rows that are steps.
        used: The names of the columns that already select or separate the rows.
        format_hint: How the setting `where` is written, or None if the reader does not have it.
    """
    for column, name in enumerate(table.names):
        if name in used or not BATCH_SIZE.search(fold_name(name)):
            continue
        sizes = [size for size in dict.fromkeys(table.strings(column)) if readings(size)]
        if len(sizes) < 2:
            continue
        remedy = f"add {format_hint('where', f'{name}={sizes[0]}')}" if format_hint else "remove the other rows"
        yield (
            f"{table.file}: {name} has the values {join_truncated(sizes)}, but all times are read as steps with the "
            f"same batch size; to keep only one, {remedy}"
        )


def rises_like_a_clock(workers: Sequence[Hashable], times: Sequence[float]) -> bool:
    """Return whether nearly every time is greater than the previous one of its worker."""
    by_worker: dict[Hashable, list[float]] = {}
    for name, time in zip(workers, times, strict=True):
        by_worker.setdefault(name, []).append(time)
    rises = [before < after for durations in by_worker.values() for before, after in pairwise(durations)]
    return len(rises) >= RISING and sum(rises) >= 0.9 * len(rises)


def _repeated_step(table: Table, worker_ids: Sequence[Hashable]) -> Iterator[str]:
    step = next(filter(table.has, STEPS), None)
    if step is None:
        return

    seen: dict[tuple[Hashable, ...], int] = {}
    epochs = table.strings("epoch") if table.has("epoch") else worker_ids
    for row, key in enumerate(zip(table.strings(step), worker_ids, epochs, strict=True)):
        if seen.setdefault(key, row) != row:
            yield (
                f"{table.where(step, row)}{key[0]}: is in line {table.rows[seen[key]].number} too, which suggests two "
                "runs, several workers or parts of a step; each row is read as a whole step of one run"
            )
            return
