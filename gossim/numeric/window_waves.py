"""Split a window into waves, so that a run with slow gradients can write a checkpoint in the middle of a window."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ..program import LocalSteps, Op
from .partitioning import accessed_rows
from .phases import Phases
from .schedule import WAVE


class WindowWaves:
    """The operations of a window, grouped into `count` waves, none of which depends on a later one.

    `rows` is the number of rows that the program uses.
    """

    def __init__(self, ops: Sequence[Op], rows: int):
        phases = Phases(rows)
        self.ops = ops
        self.last_waves = [phases.assign(op) // WAVE for op in ops]
        self.count = 1 + max(self.last_waves, default=0)

    def between(self, begin: int, end: int) -> list[Op]:
        """Return the operations of the waves from `begin` up to, but not including, `end`."""
        selected: list[Op] = []
        for op, last in zip(self.ops, self.last_waves, strict=True):
            if type(op) is LocalSteps:
                first = last + 1 - op.steps
                steps = min(end, last + 1) - max(begin, first)
                if steps > 0:
                    selected.append(op._replace(first=op.first + max(begin - first, 0), steps=steps))
            elif begin <= last < end:
                selected.append(op)
        return selected

    def rows_needed(self, begin: int, afterwards: Iterable[int]) -> list[int]:
        """Return the rows that are live at the start of wave `begin`, given the rows that are live after the window."""
        needed = set(afterwards)
        for reads, out in map(accessed_rows, reversed(self.between(begin, self.count))):
            needed -= {out}
            needed.update(reads)
        return sorted(needed)
