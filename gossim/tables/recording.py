"""The rows that one arm with one seed has recorded so far."""

from __future__ import annotations

from typing import NamedTuple

from ..sim.core.summary import Summary
from .columns import TABLES
from .frames import concat_tables, from_columns, stack_columns, table
from .parts import PROBED, Frames, Parts, RecordedTables, TablePiece
from .pieces import PIECE_ROWS
from .probe_rows import Observations, ProbeRows, activities, exchanges


class ProbedRows(NamedTuple):
    """The rows that probes have recorded for an arm with a seed.

    First come the `pieces` on the disk, then the rows of a checkpoint, then those of the probes `seen` since.
    """

    pieces: tuple[TablePiece, ...]
    earlier: Frames
    seen: list[ProbeRows]


class Recording:
    """The rows that one arm with one seed adds to the tables.

    Args:
        arm: The arm's name.
        seed: The seed.
        parts: The folder for its rows, some thousand at a time. If None, they stay in memory.
        place: The place of the arm in the scenario.
    """

    def __init__(self, arm: str, seed: int, parts: Parts | None = None, place: int = 0):
        self.observed = Observations(arm, seed)
        self.parts, self.place, self.arm, self.seed = parts, place, arm, seed
        self.ended: Frames = {}
        self._probed = ProbedRows((), {}, self.observed.seen)
        self._spill_rows = PIECE_ROWS

    def take_up(self, pieces: tuple[TablePiece, ...], earlier: Frames) -> None:
        """Continue with the rows that were recorded before an interruption."""
        self._probed = ProbedRows(pieces, earlier, self.observed.seen)
        self.observed.rows_seen = sum(map(len, earlier.values()))

    def spill(self) -> None:
        """Write the recorded rows to the disk if there are many. If it is full, they stay in memory."""
        if self.parts is None or self.observed.rows_seen < self._spill_rows:
            return
        pieces = self._probed.pieces
        try:
            piece = self.parts.save_piece(self.place, self.seed, len(pieces), self._in_memory(self._probed))
        except OSError:
            self._spill_rows *= 2
            return
        self.observed.forget()
        self._probed = ProbedRows((*pieces, piece), {}, self.observed.seen)  # in one step, whenever Ctrl-C comes

    def end(self, summary: Summary) -> None:
        """Add the tables of an arm with a seed that has ended."""
        summary = getattr(summary, "summary", lambda: summary)()  # a caller may still pass the world
        label = self.observed.label
        for name, rows in (("exchanges", exchanges(summary)), ("activities", activities(summary))):
            self.ended[name] = table(name, (label | row for row in rows))
        self.ended["timeline"] = from_columns("timeline", summary.timeline, label)

    def probed(self) -> RecordedTables:
        """Return the tables to which probes add rows, as they are now."""
        probed = self._probed
        return RecordedTables(probed.pieces, self._in_memory(probed))

    def recorded(self) -> RecordedTables:
        """Return all tables, as they are now."""
        pieces, probed = self.probed()
        frames = probed | self.ended
        return RecordedTables(pieces, {name: frames[name] if name in frames else table(name, []) for name in TABLES})

    @staticmethod
    def _in_memory(probed: ProbedRows) -> Frames:
        seen = probed.seen.copy()  # Ctrl-C may come at any time, and all tables must have the same probes
        new = {
            name: stack_columns(name, [rows.workers for rows in seen])
            if name == "workers"
            else table(name, [row for rows in seen for row in getattr(rows, name)])
            for name in PROBED
        }
        return (
            {name: concat_tables(name, [probed.earlier[name], rows]) for name, rows in new.items()}
            if probed.earlier
            else new
        )
