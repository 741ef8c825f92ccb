"""A message: what one node sends to another."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from .traffic import Exchange

StepPosition = tuple[int, int]
"""The gradient steps before an instant: the tick until which those ended that came with work, and the early others."""


BEFORE_ANY_STEP = (-1, 0)


@dataclass(eq=False, slots=True)
class Message:
    """Copies of rows that one node sends to another, with the weight α that they carry (None without weights)."""

    sender: int
    receiver: int
    rows: tuple[int, ...]
    alpha: Any
    sent: int  # when, in ticks
    round: int | None  # of the sender, if it matters
    version: int | None = None  # of the server's parameters that it contains, or at which its gradient was taken
    note: Any = None  # plain values that the algorithm adds, which take no bytes
    exchange: Exchange | None = None  # where it is counted after it was sent
    after: StepPosition = BEFORE_ANY_STEP  # the steps before it was sent
    sent_steps: int | None = None  # gradient steps of all workers by then, once computed

    @property
    def row(self) -> int:
        """The first row, or the only one."""
        return self.rows[0]
