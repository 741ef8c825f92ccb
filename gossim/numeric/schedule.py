"""Group the operations of a window into batches, and assign each value a slot in the parameter buffer.

As in static single assignment form, every write creates a new *value*, and a row is only a name for a value. A copy is
therefore free, and an operation waits only for its inputs. A slot is reused after the last batch that reads its value,
which keeps the buffer small enough to stay in the cache.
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
"""The number of phases between two waves of gradients. It exceeds any chain of linear combinations in a window."""

FEW_ARGUMENTS = 4
"""Functions with more arguments than this get smaller batches, so that their inputs need no more memory."""


@dataclass(eq=False)
class Tenant:
    """A program whose rows are stored in a parameter buffer, which it may share with other programs.

    Attributes:
        rows: The slot of each row. While a window is being scheduled, the value of each row instead.
        measures: The callback that evaluates a probe, for each lane.
        first_worker: The index of the program's worker 0 in the buffer's combined problem.
    """

    rows: dict[int, int]
    measures: Sequence[Callable[[Any, Any], None]]
    first_worker: int = 0


class Batch(NamedTuple):
    """Operations of one `kind` that do not depend on each other.

    Attributes:
        phase: The phase in which the batch runs.
        kind: The class of the operations. A `LocalSteps` batch holds one step of each operation.
        outs: The value that each operation writes.
        reads: The first input value of every operation, then the second of every operation, and so on.
        details: For `Combine`, the coefficients in the order of `reads`. For `Apply`, the functions. For `Grad`,
            (worker, step) pairs. For `LocalSteps`, (worker, step, index in `Schedule.rates`) triples. For `Probe`, the
            tenant and the probe statistics.
    """

    phase: int
    kind: type
    outs: Sequence[int]
    reads: Sequence[int]
    details: Any


class Schedule:
    """The schedule of one window of each tenant. Values 0 to `slots` − 1 are the buffer's initial contents."""

    def __init__(self, slots: int):
        self.slots = slots
        self.rates: dict[tuple[Any, Any], int] = {}  # the index of each distinct (keep, rate) pair
        self._phases = [0] * slots  # the phase in which each value is written
        self._groups: dict[tuple[int, type, Any], list[tuple[int, Any, Any]]] = defaultdict(list)
        self._local: list[tuple[int, ...]] = []
        self._probes: list[Batch] = []

    def add(self, tenant: Tenant, ops: Iterable[Op]) -> None:
        """Assign each operation the first phase after those that write its inputs.

        Gradients run in phases that are multiples of WAVE, so that they are batched even if the preceding chains of
        linear combinations differ in length. A worker has at most one `Grad` per wave, which bounds the number of
        live values in the buffer. Equal sums share one value, as the steps of all workers do after an all-reduce.
        """
        rows = tenant.rows
        phases = self._phases
        groups = self._groups
        first_worker = tenant.first_worker
        waves: dict[int, int] = defaultdict(int)  # the last wave of each worker
        probe_phase = 0  # of the last probe
        sums: dict[tuple[Any, ...], int] = {}  # the value of each linear combination

        # Each result is a new value, and `rows` maps a row to its latest one. Nothing is overwritten, so an operation
        # waits only for its inputs, and a copy is merely a second name.
        for op in ops:
            value = len(phases)
            if type(op) is Combine:
                out, terms = op
                if len(terms) == 1 and terms[0][0] == 1:
                    rows[out] = rows[terms[0][1]]
                    continue

                phase = 1
                reads = []
                coefficients = []
                for coefficient, row in terms:
                    read = rows[row]
                    reads.append(read)
                    coefficients.append(coefficient)
                    if phases[read] >= phase:
                        phase = phases[read] + 1

                # Workers that form the same combination, such as a common mean, share its value.
                equal = sums.setdefault((*reads, *coefficients), value)
                if equal != value:
                    rows[out] = equal
                    continue
                groups[phase, Combine, len(reads)].append((value, reads, coefficients))

            elif type(op) is Grad:
                out, at, worker, step = op
                # Gradients wait for the next wave, so that those of many workers are computed in one call.
                wave = max(phases[rows[at]] // WAVE, waves[worker]) + 1
                waves[worker] = wave
                phase = wave * WAVE
                groups[phase, Grad, 1].append((value, (rows[at],), (first_worker + worker, step)))

            elif type(op) is LocalSteps:
                out, worker, step, count = op[:4]
                wave = phases[rows[out]] // WAVE
                rates = self.rates.setdefault(op[4:], len(self.rates))
                self._local.append((wave + 1, count, value, rows[out], first_worker + worker, step, rates))
                phase = (wave + count) * WAVE

            elif type(op) is Apply:
                out = op.out
                reads = [rows[row] for row in op.rows]
                phase = 1 + max([phases[read] for read in reads], default=0)
                groups[phase, Apply, (type(op.function), len(op.rows))].append((value, reads, op.function))

            elif type(op) is Probe:
                reads = [rows[row] for row in op.rows]
                probe_phase = max(probe_phase, 1 + max([phases[read] for read in reads]))
                self._probes.append(Batch(probe_phase, Probe, (), reads, (tenant, op.stats)))
                continue

            rows[out] = value
            phases.append(phase)

    def batches(self, width: int) -> list[Batch]:
        """Return the batches in order, each of at most `width` operations."""
        batches = [*self._probes, *self._local_step_batches(width)]
        for (phase, kind, _), ops in self._groups.items():
            gathered = len(ops[0][1]) if kind is Apply else 1  # a median may read a row of every worker
            limit = max(1, min(width, width * FEW_ARGUMENTS // max(1, gathered)))
            for begin, end in _split_evenly(0, len(ops), limit):
                outs, reads, details = zip(*ops[begin:end], strict=True)
                batch_details = _flatten_by_column(details) if kind is Combine else details
                batches.append(Batch(phase, kind, outs, _flatten_by_column(reads), batch_details))
        return sorted(batches, key=itemgetter(0))

    def _local_step_batches(self, width: int) -> Iterator[Batch]:
        """Yield batches of local steps, one step per worker. Steps after the first update their value in place."""
        if not self._local:
            return

        # Expand each operation into its steps. `nth` is the position of a step in its operation.
        local = np.array(self._local)
        counts = local[:, 1]
        nth = np.arange(counts.sum()) - np.repeat(counts.cumsum() - counts, counts)
        wave, _, out, read, worker, step, rates = np.repeat(local, counts, axis=0).T

        order = np.argsort(wave + nth, kind="stable")
        outs = out[order].tolist()
        reads = np.where(nth, out, read)[order].tolist()
        details = np.column_stack([worker, step + nth, rates])[order]

        numbers, firsts = np.unique((wave + nth)[order], return_index=True)
        for number, span in zip(numbers.tolist(), itertools.pairwise([*firsts.tolist(), len(outs)]), strict=True):
            for begin, end in _split_evenly(*span, width):
                yield Batch(number * WAVE, LocalSteps, outs[begin:end], reads[begin:end], details[begin:end])

    def place(
        self, batches: Sequence[Batch], tenants: Sequence[Tenant], combines_in_turn: bool = False
    ) -> tuple[np.ndarray, list[int]]:
        """Assign a slot to each value, and update each tenant's rows to these slots. `slots` grows as needed.

        Args:
            batches: The batches, in order.
            tenants: The tenants, whose rows are needed after the last batch.
            combines_in_turn: Whether a batch of linear combinations writes results before it has read all inputs, so
                that they must not share slots.

        Returns:
            One array with the input slots and then the output slots of each batch, and the lengths of these parts.
        """
        parts = [part for batch in batches for part in (batch.reads, batch.outs)]
        lengths = list(map(len, parts))
        count = len(self._phases)
        values = np.fromiter(itertools.chain.from_iterable(parts), np.int64, sum(lengths))

        # A batch reads before it writes, so its results may take the slots of its inputs.
        part_times = np.arange(len(parts)).reshape(-1, 2)
        if combines_in_turn:
            sums = [number for number, batch in enumerate(batches) if batch.kind is Combine]
            part_times[sums] = part_times[sums, ::-1]
        times = np.repeat(part_times.ravel(), lengths)

        first = np.full(count, len(parts))
        last = np.full(count, -1)
        np.minimum.at(first, values, times)
        np.maximum.at(last, values, times)
        for tenant in tenants:
            last[list(tenant.rows.values())] = len(parts)

        # The first and last uses in order of time. A complemented number stands for a last use.
        new = np.arange(self.slots, count)
        ending = np.flatnonzero(last < len(parts))
        order = np.argsort(np.concatenate([first[new], last[ending]]), kind="stable")
        slot_of = list(range(count))
        free = []
        for value in np.concatenate([new, ~ending])[order].tolist():
            if value < 0:
                free.append(slot_of[~value])
            elif free:
                slot_of[value] = free.pop()
            else:
                slot_of[value] = self.slots
                self.slots += 1

        for tenant in tenants:
            tenant.rows = {row: slot_of[value] for row, value in tenant.rows.items()}
        return np.array(slot_of)[values], lengths


def _split_evenly(begin: int, end: int, width: int) -> Iterable[tuple[int, int]]:
    """Split a range into as few nearly equal parts as possible, each of at most `width` elements."""
    if end - begin <= width:
        return ((begin, end),)
    count = -((begin - end) // width)
    return itertools.pairwise(begin + (end - begin) * part // count for part in range(count + 1))


def _flatten_by_column(rows: Sequence[Sequence[Any]]) -> Sequence[Any]:
    return rows[0] if len(rows) == 1 else [*itertools.chain(*zip(*rows, strict=True))]
