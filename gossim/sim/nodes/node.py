"""The base class of workers and servers: parameters, scratch rows, and the creation and release of messages."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from typing import Any, cast

from ...cluster.byzantine import rules_of
from ...program import INITIAL_ROW
from ..network.message import Message
from ..state.context import Context
from ..state.protocols import Peers
from .byzantine import Corruption


class Node:
    """A worker or a server. `row` holds its parameters, and `index` identifies it on the network.

    `drafts` are the scratch rows of its process, which are lost in a crash. Nodes that wait for this one are notified
    when its `round` changes. Attributes that rarely change have class-level defaults, which saves memory with a million
    workers.
    """

    up, gone = True, False  # gone: failed permanently
    takes_part = True  # false while it is down or recovering
    compressions = 0  # the number of random compressions so far
    corrupt: Corruption | None = None  # overwrites the rows that a faulty worker sends
    _round = 0

    def __init__(self, context: Context, index: int, peers: Peers):
        self.context = context
        self.peers = peers
        self.index = index
        self.row = context.program.copy(INITIAL_ROW)
        self._go_to_own_start()
        rules = context.settings.byzantine
        workers = context.settings.workers
        if rules and index < workers and (own := rules_of(rules, index, workers, context.seed)):
            self.corrupt = Corruption(context, index, own, self.row)

    def _go_to_own_start(self) -> None:
        """Set x to the node's own start, if the workers' starts differ. That of a server is their mean."""
        starts = self.context.starts
        if self.index < len(starts):
            self.apply(self.row, starts[self.index], (self.row,))
        elif starts:
            self.combine(self.row, *((1 / len(starts), cast(Node, worker).row) for worker in self.peers.workers))

    @property
    def now_s(self) -> float:
        """The simulated time, in seconds."""
        return self.context.clock.now_s

    @property
    def round(self) -> int:
        """The current round. An algorithm that works in rounds increments it."""
        return self._round

    @round.setter
    def round(self, number: int) -> None:
        self._round = number
        self.context.watches.changed(self.index)

    # These are dictionaries instead of sets to keep the insertion order. They are created on first use.

    @cached_property
    def drafts(self) -> dict[int, None]:
        return {}

    @cached_property
    def in_hand(self) -> dict[Message, None]:
        """The messages that were taken from the mailbox and are not released yet."""
        return {}

    def draft(self, row: int | None = None) -> int:
        """Allocate a scratch row and return it. Release it with `drop`.

        Args:
            row: A row to copy. By default, the new row is zero.
        """
        program = self.context.program
        if row is None:
            new = program.rows.allocate()
            program.combine(new, [])
        else:
            new = program.copy(row)
        self.drafts[new] = None
        return new

    def drop(self, row: int) -> None:
        """Release a row that is no longer needed."""
        self.drafts.pop(row, None)
        self.context.program.rows.release(row)

    def combine(self, out: int, *terms: tuple[float, int]) -> None:
        """Set a row to a linear combination: `out` ← Σ coefficient · row.

        Args:
            out: The row to set.
            *terms: Pairs `(coefficient, row)`. `out` may be one of the rows.
        """
        self.context.program.combine(out, terms)

    def apply(self, out: int, function: tuple[Any, ...], rows: Sequence[int]) -> None:
        """Set a row to a non-linear function of rows: `out` ← f(rows).

        `function` is a named tuple with the parameters of f. Its type must be a key of
        `gossim.execute.functions.FUNCTIONS`.
        """
        self.context.program.apply(out, function, rows)

    def pack(
        self,
        receiver: int,
        *rows: int,
        alpha: Any = None,
        round: int | None = None,
        version: int | None = None,
        note: Any = None,
    ) -> Message:
        """Return a message with copies of the current values of rows. Send it with `post`.

        Args:
            receiver: The index of the receiving node.
            *rows: The rows to copy.
            alpha: The mixing weight that the message carries.
            round: The round to which the message belongs, if the receiver waits for rounds.
            version: The version of the server's parameters that the message contains or depends on, if the receiver
                needs it.
            note: Metadata: any Python value. It does not add to the size of the message.
        """
        context = self.context
        copies = tuple(map(context.program.copy, rows))
        if self.corrupt:
            self.corrupt(copies)
        return Message(self.index, receiver, copies, alpha, context.clock.now, round, version, note)

    def use_up(self, message: Message) -> None:
        """Release the rows of a message that has been used."""
        self.in_hand.pop(message, None)
        for row in message.rows:
            self.context.program.rows.release(row)
        self.context.network.merged(message)

    def discard(self, message: Message) -> None:
        """Discard a message. Its content is counted as lost."""
        self.in_hand.pop(message, None)
        self.context.network.lose(message)
