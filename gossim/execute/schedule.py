"""Orders the operations of a window into batches, and gives each value a slot of the bank.

Every write makes a new *value*, and a row only names one. So a copy costs nothing, and an operation waits only for what
it reads. A slot is used again after the last batch that reads its value, which keeps the bank in the cache.
"""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from operator import itemgetter
from typing import Any, NamedTuple

import numpy as np

from ..program import Apply, Combine, Grad, LocalSteps, Op, Probe

WAVE = 1 << 32
"""Phases between one wave of gradients and the next: more than any chain of combinations in a window."""


@dataclass(eq=False)
class Tenant:
    """A program that has rows in a bank.

    Attributes:
        rows: The slot of each row; while a window is scheduled, its value.
        measures: For each lane, what to call at a probe.
        first_worker: The number of its worker 0 in the bank's problem.
    """

    rows: dict[int, int]
    measures: Sequence[Callable[[Any, Any], None]]
    first_worker: int = 0


class Batch(NamedTuple):
    """Operations of one `kind` that do not depend on each other.

    Attributes:
        phase: When it runs.
        kind: The class of the operations. Of `LocalSteps`, it has one step of each.
        outs: The value that each writes.
        reads: The first value that each reads, then the second, and so on.
        details: Coefficients in the order of `reads`; functions; (worker, step); (worker, step, place in
            `Schedule.rates`); or (tenant, facts).
    """

    phase: int
    kind: type
    outs: Sequence[int]
    reads: Sequence[int]
    details: Any


class Schedule:
    """The operations of one window of each tenant. The first values are those in the `slots` that the bank has."""

    def __init__(self, slots: int):
        self.slots = slots
        self.rates: dict[tuple[Any, Any], int] = {}  # the different (keep, rate) of local steps, numbered
        self._phases = [0] * slots  # in which each value is written
        self._alike: dict[tuple[int, type, Any], list[tuple[int, Any, Any]]] = defaultdict(list)
        self._local: list[tuple[int, ...]] = []
        self._probes: list[Batch] = []

    def add(self, tenant: Tenant, ops: Iterable[Op]) -> None:
        """Give each operation the first phase after the values that it reads.

        Gradients run in multiples of WAVE, so that they meet although chains of combinations differ in length. A worker
        has one in each wave, and all zeros are one value, which bounds the values that wait in the bank.
        """
        rows, phases, alike, first = tenant.rows, self._phases, self._alike, tenant.first_worker
        waves: dict[int, int] = defaultdict(int)  # the last of each worker
        probed = zero = 0
        for op in ops:
            value = len(phases)
            if type(op) is Combine:
                out, terms = op
                if len(terms) == 1 and terms[0][0] == 1:
                    rows[out] = rows[terms[0][1]]
                    continue
                if not terms and (zero := zero or value) != value:
                    rows[out] = zero
                    continue
                phase, reads, coefficients = 1, [], []
                for coefficient, row in terms:
                    reads.append(read := rows[row])
                    coefficients.append(coefficient)
                    if phases[read] >= phase:
                        phase = phases[read] + 1
                alike[phase, Combine, len(reads)].append((value, reads, coefficients))
            elif type(op) is Grad:
                out, at, worker, step = op
                wave = waves[worker] = max(phases[rows[at]] // WAVE, waves[worker]) + 1
                alike[phase := wave * WAVE, Grad, 1].append((value, (rows[at],), (first + worker, step)))
            elif type(op) is LocalSteps:
                out, worker, step, count = op[:4]
                wave, rates = phases[rows[out]] // WAVE, self.rates.setdefault(op[4:], len(self.rates))
                self._local.append((wave + 1, count, value, rows[out], first + worker, step, rates))
                phase = (wave + count) * WAVE
            elif type(op) is Apply:
                out, reads = op.out, [rows[row] for row in op.rows]
                phase = 1 + max([phases[read] for read in reads], default=0)
                alike[phase, Apply, type(op.function)].append((value, reads, op.function))
            elif type(op) is Probe:
                reads = [rows[row] for row in op.rows]
                probed = max(probed, 1 + max([phases[read] for read in reads]))
                self._probes.append(Batch(probed, Probe, (), reads, (tenant, op.stats)))
                continue
            rows[out] = value
            phases.append(phase)

    def batches(self, width: int) -> list[Batch]:
        """Return the batches in order, each of at most `width` operations."""
        found = [*self._probes, *self._waves(width)]
        for (phase, kind, _), ops in self._alike.items():
            for begin, end in _pieces(0, len(ops), width):
                outs, reads, details = zip(*ops[begin:end], strict=True)
                found.append(
                    Batch(phase, kind, outs, _by_column(reads), _by_column(details) if kind is Combine else details)
                )
        return sorted(found, key=itemgetter(0))

    def _waves(self, width: int) -> Iterator[Batch]:
        """Yield the local steps, one of each worker at a time. After its first step, a value is changed in its slot."""
        if not self._local:
            return
        local = np.array(self._local)
        counts = local[:, 1]
        nth = np.arange(counts.sum()) - np.repeat(counts.cumsum() - counts, counts)
        wave, _, out, read, worker, step, rates = np.repeat(local, counts, axis=0).T
        order = np.argsort(wave + nth, kind="stable")
        outs, reads = out[order].tolist(), np.where(nth, out, read)[order].tolist()
        details = np.column_stack([worker, step + nth, rates])[order]
        numbers, firsts = np.unique((wave + nth)[order], return_index=True)
        for number, span in zip(numbers.tolist(), itertools.pairwise([*firsts.tolist(), len(outs)]), strict=True):
            for begin, end in _pieces(*span, width):
                yield Batch(number * WAVE, LocalSteps, outs[begin:end], reads[begin:end], details[begin:end])

    def place(self, batches: Sequence[Batch], tenants: Sequence[Tenant]) -> tuple[np.ndarray, list[int]]:
        """Give each value a slot, and each tenant the slots of its rows. `slots` grows as needed.

        Returns:
            The slots of the reads and then of the outs of each batch, in one array, and the lengths of these parts.
        """
        parts = [part for batch in batches for part in (batch.reads, batch.outs)]
        lengths, count = list(map(len, parts)), len(self._phases)
        values = np.fromiter(itertools.chain.from_iterable(parts), np.int64, sum(lengths))
        times = np.repeat(np.arange(len(parts)), lengths)
        first, last = np.full(count, len(parts)), np.full(count, -1)
        np.minimum.at(first, values, times)
        np.maximum.at(last, values, times)
        for tenant in tenants:
            last[list(tenant.rows.values())] = len(parts)
        new, ending = np.arange(self.slots, count), np.flatnonzero(last < len(parts))
        order = np.argsort(np.concatenate([first[new], last[ending]]), kind="stable")
        slot_of, free = list(range(count)), []
        for value in np.concatenate([new, ~ending])[order].tolist():
            if value < 0:
                free.append(slot_of[~value])
            elif free:
                slot_of[value] = free.pop()
            else:
                slot_of[value], self.slots = self.slots, self.slots + 1
        for tenant in tenants:
            tenant.rows = {row: slot_of[value] for row, value in tenant.rows.items()}
        return np.array(slot_of)[values], lengths


def _pieces(begin: int, end: int, width: int) -> Iterable[tuple[int, int]]:
    """Cut a span into as few parts as possible, of nearly equal length."""
    if end - begin <= width:
        return ((begin, end),)
    count = -((begin - end) // width)
    return itertools.pairwise(begin + (end - begin) * part // count for part in range(count + 1))


def _by_column(rows: Sequence[Sequence[Any]]) -> Sequence[Any]:
    return rows[0] if len(rows) == 1 else [*itertools.chain(*zip(*rows, strict=True))]
