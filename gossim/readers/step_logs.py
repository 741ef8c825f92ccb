"""Signs that the rows of a log are not one duration for each step."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise

from .table import Table

WORKERS = ("rank", "worker", "node", "host", "gpu", "device")
STEPS = ("step", "global_step", "iteration", "iter", "batch_idx")
PHASES = ({"forward", "backward"}, {"fwd", "bwd"})

RISING = 4
"""This many rises without a fall are seldom chance: in 1 of 120 logs of one worker."""


def doubts(table: Table, column: str, worker: str | None = None) -> Iterator[str]:
    """Yield a sentence for each such sign. `column` has the times, and `worker` says whose they are."""
    worker = worker or next(filter(table.has, WORKERS), None)
    times, whose = table.numbers(column), table.texts(worker) if worker else [""] * len(table.rows)
    by_worker: dict[str, list[float]] = {}
    for name, time in zip(whose, times, strict=True):
        by_worker.setdefault(name, []).append(time)
    rises = [before < after for own in by_worker.values() for before, after in pairwise(own)]
    if len(rises) >= RISING and sum(rises) >= 0.9 * len(rises):
        yield (
            f"{table.file}: {column} grows from row to row, as the time since the start does, and is read as the "
            "duration of each step; if it is not, take the differences"
        )
    elif len(times) > 3 and math.isclose(times[-1], sum(times[:-1]), rel_tol=1e-3):
        yield f"{table.where(column, -1)}{times[-1]:g}: is the sum of the rows above it, and is read as one more"
    for place, name in enumerate(table.names):
        if any(phases <= {text.lower() for text in table.texts(place)} for phases in PHASES):
            yield f"{table.file}: {name} tells forward from backward, and each row is read as a whole step; add them up"
            return
    yield from _repeated_step(table, whose)


def _repeated_step(table: Table, whose: Sequence[str]) -> Iterator[str]:
    step = next(filter(table.has, STEPS), None)
    if step is None:
        return
    seen: dict[tuple[str, ...], int] = {}
    epochs = table.texts("epoch") if table.has("epoch") else whose
    for row, key in enumerate(zip(table.texts(step), whose, epochs, strict=True)):
        if seen.setdefault(key, row) != row:
            yield (
                f"{table.where(step, row)}{key[0]}: is in line {table.rows[seen[key]].number} too, as with two runs or "
                "with parts of a step; each row is read as a whole step of one run"
            )
            return
