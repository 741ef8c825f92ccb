"""Reserved bandwidth on links that several senders share and that serve transfers in order."""

from __future__ import annotations

import bisect
from collections.abc import Sequence

from ...cluster.step_function import Piece

TOO_LITTLE = 1e-9
"""A free rate below this share of the capacity is a rounding error, and nothing is sent at it."""


class Reservations:
    """The reserved rate on one link, as a step function of time in ticks.

    Args:
        capacity: Bytes per tick.
    """

    def __init__(self, capacity: float):
        self.capacity = capacity
        self._from: list[int] = [0]
        self._reserved: list[float] = [0.0]  # the reserved rate from each tick to the next

    def free(self, tick: int) -> tuple[float, int | None]:
        """Return the free rate at a tick, and until when it holds (None: forever)."""
        place = bisect.bisect_right(self._from, tick) - 1
        left = self.capacity - self._reserved[place]
        until = self._from[place + 1] if place + 1 < len(self._from) else None
        return (left if left > self.capacity * TOO_LITTLE else 0.0), until

    def take(self, piece: Piece, later: int = 0) -> None:
        """Reserve the rate of a piece, `later` ticks after its own time."""
        begin, end = (self._split(tick + later) for tick in (piece.begins, piece.ends))
        for place in range(begin, end):
            self._reserved[place] += piece.rate

    def forget(self, tick: int) -> None:
        """Drop the reservations before this tick."""
        place = bisect.bisect_right(self._from, tick) - 1
        del self._from[:place], self._reserved[:place]

    def _split(self, tick: int) -> int:
        """Return the index of the step that begins at this tick, and create it if necessary."""
        place = bisect.bisect_right(self._from, tick) - 1
        if self._from[place] == tick:
            return place
        self._from.insert(place + 1, tick)
        self._reserved.insert(place + 1, self._reserved[place])
        return place + 1


def reserve(begins: int, size_bytes: float, fastest: float, links: Sequence[tuple[Reservations, int]]) -> list[Piece]:
    """Send bytes as early as earlier reservations allow, and reserve the bandwidth that this takes.

    Args:
        begins: The first tick at which bytes may leave.
        size_bytes: The number of bytes.
        fastest: The highest rate, in bytes per tick.
        links: The links that they pass, each with the delay in ticks after which they pass it.

    Returns:
        The pieces in which they leave, in order.
    """
    pieces: list[Piece] = []
    now, left = begins, size_bytes
    while True:
        found = [(link.free(now + later), later) for link, later in links]
        rate = min(fastest, *(free for (free, _), _ in found))
        until = min((end - later for (_, end), later in found if end is not None), default=None)
        if rate > 0:
            done = now + max(1, round(left / rate))
            last = until is None or done <= until
            piece = Piece(now, done if last else until, rate)  # type: ignore[arg-type]
            pieces.append(piece)
            for link, later in links:
                link.take(piece, later)
            if last:
                return pieces
            left -= rate * (piece.ends - now)
        assert until is not None, "a link is full forever"
        now = until
