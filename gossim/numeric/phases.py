"""Order operations into phases when rows are updated in place, as divided runs and checkpoints require."""

from __future__ import annotations

from ..program import Combine, Grad, LocalSteps, Op, Probe
from .schedule import WAVE


class Phases:
    """Assigns each operation, in program order, the earliest phase in which it can run.

    An operation runs after the writes of its inputs, and after all earlier reads and writes of its output. Gradients
    run only in phases that are multiples of WAVE, so that workers compute their gradients in the same wave even if
    their chains of linear combinations differ in length.
    """

    def __init__(self, rows: int):
        self.written = [0] * rows
        self.read = [0] * rows
        self.last_probe = 0

    def assign(self, op: Op) -> int:
        """Return the phase of the next operation. For local steps, it is the phase of the last step."""
        written = self.written
        read = self.read

        # Rows are overwritten here, so an operation also waits for the last read of the row that it writes.
        if isinstance(op, LocalSteps):
            first = (max(written[op.row], read[op.row]) // WAVE + 1) * WAVE
            phase = first + (op.steps - 1) * WAVE
            written[op.row] = phase
            read[op.row] = phase
        elif isinstance(op, Grad):
            earliest = max(written[op.at], written[op.out], read[op.out])
            phase = (earliest // WAVE + 1) * WAVE
            read[op.at] = max(read[op.at], phase)
            written[op.out] = phase
        elif isinstance(op, Probe):
            phase = max(self.last_probe, 1 + max(written[row] for row in op.rows))
            self.last_probe = phase
            for row in op.rows:
                read[row] = max(read[row], phase)
        else:
            reads = [row for _, row in op.terms] if isinstance(op, Combine) else op.rows
            phase = 1 + max(written[op.out], read[op.out], *[written[row] for row in reads])
            for row in reads:
                read[row] = max(read[row], phase)
            written[op.out] = phase
        return phase
