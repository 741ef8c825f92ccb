"""The methods of a worker that only algorithms on rows use. No built-in algorithm does."""

from __future__ import annotations

import math
from collections.abc import Generator, Sequence
from typing import Any

from ...units import PER_SECOND
from ..network.message import Message
from .computing import Computing


class RowMethods(Computing):
    """The part of a worker that averages rows, and maintains an optional auxiliary vector x̃ as in A²CiD².

    `companion` is the row of x̃. `flowed` is the tick up to which x and x̃ have been mixed.
    """

    companion: int
    flowed = 0
    _flow_rate = 0.0

    def accompany(self, rate: float) -> None:
        """Create an auxiliary vector x̃ as a copy of x, in the row named `companion`.

        Args:
            rate: The rate η at which x and x̃ move towards each other (see `flow`).
        """
        self.companion = self.draft(self.row)
        self.flowed = self.context.clock.now
        self._flow_rate = rate

    def flow(self) -> None:
        """Move x and x̃ towards each other, according to the time since the previous call.

        Let s be the elapsed time, in units of `mean_gradient_s`. The difference x − x̃ shrinks by the factor exp(−2ηs),
        and the sum x + x̃ stays the same.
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
        """Set both x and x̃ to linear combinations of rows.

        The argument `own` defines the new x, and `companion` defines the new x̃. Each consists of pairs `(coefficient,
        row)`. Both use the values that the rows had before the call.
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
        """Replace a row by its weighted average with the rows in several messages.

        If the messages carry the rows r_j and have the weights w_j, the update is row ← (1 − Σ w_j) row + Σ w_j r_j.

        Args:
            row: The row to update.
            mixed: Pairs `(weight, message)`, as returned by `mix`.
            place: Which of a message's rows to use, if it has several.
            sent: The row that this worker sent instead of `row`, such as a quantized copy. The update is then row ←
                row + Σ w_j (r_j − sent).
        """
        total = sum([weight for weight, _ in mixed])
        local_terms = [(1 - total, row)] if sent is None else [(1.0, row), (-total, sent)]
        self.combine(row, *local_terms, *[(weight, message.rows[place]) for weight, message in mixed])

    def use_up_all(self, mixed: Sequence[tuple[float, Message]]) -> None:
        """Release the rows of all messages in a list of pairs `(weight, message)`."""
        for _, message in mixed:
            self.use_up(message)
