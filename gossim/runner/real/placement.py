"""Assign each operation of a program to a process, and generate the commands for the processes.

Every write to a row creates a new immutable `Value`; a copy refers to the same one. An operation runs on the process
that holds all of its inputs. If there are several such processes, or none, it is deferred until a process needs its
result.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import count
from typing import Any

from ...program import INITIAL_ROW, Apply, Combine, Grad
from .plain import encoded

MAX_DEPTH = 64
"""The maximum length of a chain of deferred operations."""


class Value:
    """An immutable vector in member processes, which free it once this object has been garbage-collected.

    Attributes:
        number: The vector's key in these processes.
        holders: The processes that hold the vector or, while it is deferred, all of its inputs.
        pending_op: The deferred command that computes the vector, or None if it has been issued.
        inputs: The inputs of `pending_op`.
        depth: The length of the chain of deferred operations that ends here.
    """

    pending_op: tuple[str, Any] | None = None
    inputs: Sequence[Value] = ()
    depth = 0

    def __init__(self, number: int, holders: Iterable[int], unused: list[list[int]]):
        self.number = number
        self.holders = set(holders)
        self.unused = unused

    def __del__(self) -> None:
        for holder in () if self.pending_op else self.holders:
            self.unused[holder].append(self.number)


class Placement:
    """Track where each row is stored, and queue the commands that `Member` executes.

    Attributes:
        rows: The current value of each row.
        commands: For each process, the commands that have not been sent yet.
        unused: For each process, the keys of the vectors that it can free.
    """

    def __init__(self, nodes: int):
        self.commands: list[list[Any]] = [[] for _ in range(nodes)]
        self.unused: list[list[int]] = [[] for _ in range(nodes)]
        self.numbers = count()
        self.rows = {INITIAL_ROW: self.new(range(nodes))}

    def new(self, holders: Iterable[int]) -> Value:
        return Value(next(self.numbers), holders, self.unused)

    def take(self, node: int) -> list[Any]:
        """Remove and return a process's queued commands, followed by one that frees its unused vectors."""
        commands = self.commands[node]
        self.commands[node] = []
        if commands and self.unused[node]:
            commands.append(["free", self.unused[node]])
            self.unused[node] = []
        return commands

    def place(self, op: Grad | Combine | Apply) -> None:
        """Assign an operation to a process, or defer it."""
        match op:
            case Grad(_, at, worker, step):
                value = self.new([worker])
                read = self.need(self.rows[at], {worker})
                self.commands[worker].append(["gradient", value.number, read, step])
            case Combine(_, [(1.0, row)]):
                value = self.rows[row]
            case Combine(_, terms):
                value = self._result(("combine", [share for share, _ in terms]), [row for _, row in terms])
            case Apply(_, function, rows):
                value = self._result(("apply", encoded(function)), rows)
        self.rows[op.out] = value

    def _result(self, pending_op: tuple[str, Any], rows: Sequence[int]) -> Value:
        inputs = [self.rows[row] for row in rows]
        value = self.new(
            set.intersection(*[operand.holders for operand in inputs]) if inputs else range(len(self.commands))
        )
        value.pending_op = pending_op
        value.inputs = inputs
        value.depth = 1 + max([0, *[operand.depth for operand in inputs]])
        if len(value.holders) == 1 or value.depth > MAX_DEPTH:
            self.need(value, value.holders or {0})
        return value

    def need(self, value: Value, nodes: set[int], size_bytes: int = 0) -> int:
        """Make a value available on `nodes`, and return its key. Any necessary message has the size `size_bytes`."""
        if value.pending_op:
            read = [self.need(operand, nodes, size_bytes) for operand in value.inputs]
            for node in nodes:
                self.commands[node].append([*value.pending_op, value.number, read])
            value.holders = set(nodes)
            value.pending_op = None
            value.inputs = ()
            value.depth = 0
        for node in nodes - value.holders:
            self.commands[min(value.holders)].append(["send", node, [value.number], [value.number], size_bytes, None])
        value.holders |= nodes
        return value.number

    def send(self, sender: int, receiver: int, rows: Sequence[int], size_bytes: int, ticket: int) -> None:
        """Move rows to another process, which reports `ticket` when they have arrived."""
        read = [self.need(self.rows[row], {sender}) for row in rows]
        self.rows |= {row: self.new([receiver]) for row in rows}
        self.commands[sender].append(
            ["send", receiver, read, [self.rows[row].number for row in rows], size_bytes, ticket]
        )

    def gather(self, row: int, members: Sequence[int], size_bytes: int, ticket: int) -> None:
        """Send all terms of a mean to every member, which computes it locally.

        This is for compressed vectors, which cannot be summed in transit.
        """
        number = self.need(self.rows[row], set(members), size_bytes)
        for member in members:
            self.commands[member].append(["expect", number, ticket])

    def reduce(self, row: int, members: Sequence[int], how: str, size_bytes: int, ticket: int) -> None:
        """Compute a mean by all-reduce among `members`. `how` is one of the methods of `AllReducer`."""
        mean = self.rows[row]
        total = self.new(members)
        is_sum = mean.pending_op and mean.pending_op[0] == "combine"
        terms: dict[int, list[tuple[float, int]]] = {member: [] for member in members}
        for share, value in (
            zip(mean.pending_op[1], mean.inputs, strict=True) if mean.pending_op and is_sum else [(1.0, mean)]
        ):
            holder = min(value.holders.intersection(members) or members, key=lambda member: len(terms[member]))
            terms[holder].append((share, self.need(value, {holder})))
        for member in members:
            self.commands[member] += [
                ["sum", how, total.number, terms[member], members, size_bytes],
                ["expect", total.number, ticket],
            ]
        self.rows[row] = total
