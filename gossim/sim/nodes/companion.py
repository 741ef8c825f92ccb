"""An auxiliary parameter vector that is continuously mixed with a worker's parameters, as in A²CiD²."""

from __future__ import annotations

import math

from ...units import PER_SECOND
from .computing import Computing


class WithCompanion(Computing):
    """The part of a worker that maintains an optional auxiliary vector x̃.

    `companion` is the row of x̃. `flowed` is the tick up to which x and x̃ have been mixed.
    """

    companion: int
    flowed = 0
    _flow_rate = 0.0

    def accompany(self, rate: float) -> None:
        """Create the auxiliary vector x̃ = x in the row `companion`.

        Args:
            rate: The rate η at which `flow` mixes x and x̃.
        """
        self.companion = self.draft(self.row)
        self.flowed = self.context.clock.now
        self._flow_rate = rate

    def flow(self) -> None:
        """Mix x and x̃ for the time since they were last mixed: (x, x̃) ← exp(sη [[−1, 1], [1, −1]]) (x, x̃).

        s is the elapsed time in units of `mean_gradient_s`. The coefficients depend only on time, so no tensor is read.
        """
        clock = self.context.clock
        unit_s = self.mean_gradient_s
        rate = self._flow_rate
        elapsed_s = (clock.now - self.flowed) / PER_SECOND
        self.flowed = clock.now
        if not (rate and elapsed_s and unit_s):
            return
        share = -math.expm1(-2 * rate * elapsed_s / unit_s) / 2
        self.move_both(
            ((1 - share, self.row), (share, self.companion)), ((share, self.row), (1 - share, self.companion))
        )

    def step_both(self, gradient: int) -> None:
        """Apply a gradient, like `step`, and add the same update to x̃."""
        before = self.draft(self.row)
        self.step(gradient)
        self.combine(self.companion, (1.0, self.companion), (1.0, self.row), (-1.0, before))
        self.drop(before)

    def move_both(self, own: tuple[tuple[float, int], ...], companion: tuple[tuple[float, int], ...]) -> None:
        """Set x to the linear combination `own` and x̃ to the linear combination `companion`.

        Each is given as pairs `(coefficient, row)`. Both use the values that the rows had before the call.
        """
        moved = self.draft()
        self.combine(moved, *own)
        self.combine(self.companion, *companion)
        self.combine(self.row, (1.0, moved))
        self.drop(moved)
