"""Heuristics that warn if the rows of a log do not look like one duration per step."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise

from .table import Table

WORKERS = ("rank", "worker", "node", "host", "gpu", "device")
STEPS = ("step", "global_step", "iteration", "iter", "batch_idx")
PHASES = ({"forward", "backward"}, {"fwd", "bwd"})

RISING = 4
"""The minimum number of increases that suggests timestamps. By chance, 1 in 120 logs of five steps only increases."""


def step_log_warnings(table: Table, column: str, worker: str | None = None) -> Iterator[str]:
    """Yield a warning for each suspicious pattern. `column` holds the times, and the column `worker` the worker ids."""
    worker = worker or next(filter(table.has, WORKERS), None)
    times, worker_ids = table.numbers(column), table.strings(worker) if worker else [""] * len(table.rows)
    by_worker: dict[str, list[float]] = {}
    for name, time in zip(worker_ids, times, strict=True):
        by_worker.setdefault(name, []).append(time)
    rises = [before < after for durations in by_worker.values() for before, after in pairwise(durations)]
    if len(rises) >= RISING and sum(rises) >= 0.9 * len(rises):
        yield (
            f"{table.file}: {column} grows from row to row, like a timestamp, but is read as the "
            "duration of each step; if it is not, take the differences"
        )
    elif len(times) > 3 and math.isclose(times[-1], sum(times[:-1]), rel_tol=1e-3):
        yield f"{table.where(column, -1)}{times[-1]:g}: is the sum of the rows above it, but is read as a step"
    for index, name in enumerate(table.names):
        if any(phases <= {text.lower() for text in table.strings(index)} for phases in PHASES):
            yield f"{table.file}: {name} separates forward from backward, but each row is read as a step; add them up"
            return
    yield from _repeated_step(table, worker_ids)


def _repeated_step(table: Table, worker_ids: Sequence[str]) -> Iterator[str]:
    step = next(filter(table.has, STEPS), None)
    if step is None:
        return
    seen: dict[tuple[str, ...], int] = {}
    epochs = table.strings("epoch") if table.has("epoch") else worker_ids
    for row, key in enumerate(zip(table.strings(step), worker_ids, epochs, strict=True)):
        if seen.setdefault(key, row) != row:
            yield (
                f"{table.where(step, row)}{key[0]}: is in line {table.rows[seen[key]].number} too, which suggests two "
                "runs or parts of a step; each row is read as a whole step of one run"
            )
            return
