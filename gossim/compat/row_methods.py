"""The methods of a worker that only algorithms on rows use. No built-in algorithm does."""

from __future__ import annotations

import math
from collections.abc import Generator, Sequence
from typing import Any

from ..sim.network.message import Message
from ..sim.nodes.computing import Computing
from ..units import PER_SECOND


class RowMethods(Computing):
    """The part of a worker that averages rows, and maintains an optional auxiliary vector x̃ as in A²CiD².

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

    def mix_in(
        self, timeout_s: float | None = None, weights: dict[int, float] | None = None, sent: int | None = None
    ) -> Generator[Any, Any, None]:
        """Average x with the parameters in this round's messages: x_i ← Σ_j W_ij x_j. Use `yield from`.

        Args:
            timeout_s: As in `gather`.
            weights: As in `mix`.
            sent: As in `average`.
        """
        mixed = yield from self.mix(timeout_s, weights)
        self.average(self.row, mixed, sent=sent)
        self.use_up_all(mixed)

    def average(
        self, row: int, mixed: Sequence[tuple[float, Message]], place: int = 0, sent: int | None = None
    ) -> None:
        """Average a row with those in messages: row ← (1 − Σw) row + Σ w · (the row at `place` of each message).

        Args:
            row: The row to update.
            mixed: Pairs `(w, message)`, as returned by `mix`.
            place: The index of the row to use in each message.
            sent: The row that this worker sent instead of `row`, such as a quantized copy. The update is then row ← row
                + Σ w · (the row of the message − `sent`).
        """
        total = sum([weight for weight, _ in mixed])
        local_terms = [(1 - total, row)] if sent is None else [(1.0, row), (-total, sent)]
        self.combine(row, *local_terms, *[(weight, message.rows[place]) for weight, message in mixed])

    def use_up_all(self, mixed: Sequence[tuple[float, Message]]) -> None:
        """Release the rows of all messages in a list of pairs `(weight, message)`."""
        for _, message in mixed:
            self.use_up(message)
