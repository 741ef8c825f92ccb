"""The message that one node sends to another."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Protocol

from ..vectors.values import Scalar, Vector
from .traffic import Exchange

StepPosition = tuple[int, int]
"""A position in the sequence of all gradient steps, from which the steps before it are counted later.

It consists of the last tick whose regular steps precede the position, and the number of early steps so far. See
`gossim.timing.network.staleness`.
"""


BEFORE_ANY_STEP = (-1, 0)


class Opener(Protocol):
    """A node, which can turn the rows of a message into values."""

    def open(self, message: Message) -> tuple[Vector | Scalar, ...]: ...


@dataclass(eq=False, slots=True)
class Message:
    """A message between workers, or between a worker and the server. It holds copies of the vectors that were sent.

    Attributes:
        sender: The index of the sending node.
        receiver: The index of the receiving node.
        rows: The keys of its vectors in the mapping that `gossim.testing.events` yields.
        alpha: The weight α that the message carries, or None if the algorithm has no weights.
        sent: The time at which it was sent, in ticks (picoseconds).
        round: The sender's round, or None if the algorithm does not need it.
        version: A version of the server's parameters. From the server, it is the version that the message contains.
            From a worker, it is the version at which the gradient was computed.
        note: Any Python value that the sender attached. It does not count towards the size of the message.
    """

    sender: int
    receiver: int
    rows: tuple[int, ...]
    alpha: Any
    sent: int
    round: int | None
    version: int | None = None
    note: Any = None
    opener: Opener | None = None
    scalars: tuple[bool, ...] | None = None  # if it was packed from values: whether each row holds a scalar
    size_bytes: int | None = None  # the total size of these values
    values: tuple[Vector | Scalar, ...] | None = None  # once it is opened; they then own its rows
    exchange: Exchange | None = None  # the traffic counters of its sender and receiver, once sent
    uncounted_bytes: int | None = None  # its size, if it has taken no time, and is neither merged nor dropped yet
    never_left: bool = False  # whether its sender has crashed before the first byte left
    arrived: int | None = None  # the tick of its arrival, if the timeline was being recorded
    merged_at: int | None = None  # the tick at which it was merged
    after: StepPosition = BEFORE_ANY_STEP  # its position among the gradient steps when it was sent
    sent_steps: int | None = None  # the total number of gradient steps at that position, once computed
    versions_behind: int | None = None  # the server's updates since `version`, once the server has used it

    @property
    def vectors(self) -> tuple[Any, ...]:
        """The vectors and scalars that the message carries."""
        assert self.opener is not None
        return self.opener.open(self)

    @property
    def row(self) -> int:
        """The first of its `rows`. Most messages have only one."""
        return self.rows[0]
