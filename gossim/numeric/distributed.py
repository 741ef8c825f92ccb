"""The executor that each process uses when one run is divided among several processes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple, Protocol

import torch

from ..base.errors import Diverged, RunError, error_line
from ..base.process.memory import is_out_of_memory
from ..program import Op, Probe
from ..tables.probe_rows import Measurements
from ..timing.state.probe_stats import Population
from .arrays import Rows
from .executor import Executor, ExecutorFactory
from .partitioning import Division, Transfer
from .recorder import Recorder
from .spread import sampled_distances


class RowExchange(Protocol):
    """A process's connection to the others. `rank` is its index, and `ranks` is the number of processes."""

    rank: int
    ranks: int

    def send(self, rank: int, rows: torch.Tensor) -> None:
        """Send rows to another process without blocking. The tensor must not be modified afterwards."""

    def receive(self, rank: int, rows: torch.Tensor) -> None:
        """Block until rows arrive from another process, and write them into `rows`. Order is preserved."""

    def all(self, mine: Any) -> list[Any]:
        """All-gather: contribute one object, and return the objects of all processes in rank order."""


class WindowResult(NamedTuple):
    """The results of one process for one window.

    Attributes:
        probes: The measurements of each probe that the process evaluated, by index in the window. A sample has only its
            consensus distance. An entry is None if the run had diverged.
        failure: The message of the error that stopped the process, if any.
        out_of_memory: Whether that error was an out-of-memory error.
    """

    probes: dict[int, Measurements | list[float] | None]
    failure: str | None
    out_of_memory: bool = False


class Divided(Executor):
    """Runs this process's part of each window.

    All processes call the same methods in the same order, and raise the same errors.

    Args:
        executor: `Batched` or `Reference`, which runs this process's operations.
        recorder: Evaluates probes. Rank 0 adds the results to the tables.
        workers: The total number of workers.
        exchange: The connection to the other processes.
    """

    def __init__(
        self,
        executor: ExecutorFactory,
        recorder: Recorder,
        workers: int,
        exchange: RowExchange,
    ):
        self.recorder = recorder
        self.exchange = exchange
        self.local_executor = executor(recorder.problem, self._measure)
        self.division = Division(workers, exchange.ranks)
        self.windows = 0
        self._probes: list[Probe] = []
        self._measured: dict[int, Measurements | list[float] | None] = {}

    def run(self, ops: Sequence[Op], live: Sequence[int] | None = None) -> None:
        """Run this process's part of a window.

        Raises:
            RunError: In all processes, if one of them failed, if the run diverged, or if their programs differ.
        """
        self.windows += 1
        self._require_same_window(ops)
        self._probes = [op for op in ops if isinstance(op, Probe)]
        self._measured = {}

        failure: Exception | None = None
        for stage in self.division.divide(ops)[self.exchange.rank]:
            self._receive(stage.receives, failed=failure is not None)
            try:
                if failure is None:
                    self.local_executor.run(stage.ops)
            except Exception as error:  # reported after the window, because other processes wait for rows
                failure = error
            self._send(stage.sends, failed=failure is not None)

        if failure is None:
            result = WindowResult(self._measured, None)
        else:
            message = str(failure) if isinstance(failure, RunError) else error_line(failure)
            result = WindowResult(self._measured, message, is_out_of_memory(failure))
        self._record(self.exchange.all(result))

    def values(self, rows: Sequence[int]) -> torch.Tensor:
        """Gather these rows, `(rows, dim)`, on rank 0. Other ranks return an empty tensor."""
        rank = self.exchange.rank
        by_rank = self._positions_by_rank(rows)
        slots = [self.division.slot_tables[rank].slot_of[rows[position]] for position in by_rank[rank]]
        local = self.local_executor.values(slots) if slots else self._empty(0)
        if rank != 0:
            if slots:
                self.exchange.send(0, local)
            return self._empty(0)

        gathered = self._empty(len(rows))
        gathered[by_rank[0]] = local
        for other, positions in enumerate(by_rank):
            if other != 0 and positions:
                part = self._empty(len(positions))
                self.exchange.receive(other, part)
                gathered[positions] = part
        return gathered

    def restore(self, rows: Sequence[int], values: torch.Tensor) -> None:
        """Set these rows to `values`, `(rows, dim)`. Only rank 0 needs to have the values; it scatters them."""
        rank = self.exchange.rank
        slots = self.division.move(rows)
        local = self._empty(len(slots[rank]))
        if rank == 0:
            for other, positions in enumerate(self._positions_by_rank(rows)):
                if other != 0 and positions:
                    self.exchange.send(other, values[positions])
            local = values[: len(local)]  # the rows of rank 0 come first
        elif slots[rank]:
            self.exchange.receive(0, local)
        self.local_executor.restore(slots[rank], local)

    def _positions_by_rank(self, rows: Sequence[int]) -> list[list[int]]:
        """Return, for each process, the positions in `rows` of the rows that it owns."""
        owners = [self.division.owners[row] for row in rows]
        return [
            [position for position, owner in enumerate(owners) if owner == rank] for rank in range(self.exchange.ranks)
        ]

    def _empty(self, rows: int) -> torch.Tensor:
        problem = self.recorder.problem
        return torch.empty(rows, problem.dim, dtype=problem.dtype, device=problem.device)

    def _require_same_window(self, ops: Sequence[Op]) -> None:
        """Raise RunError unless all processes have the same window. Python's hashes of numbers are not randomized."""
        digests = self.exchange.all(hash(tuple([op for op in ops if not isinstance(op, Probe)])))
        different = [rank for rank, digest in enumerate(digests) if digest != digests[0]]
        if different:
            raise RunError(
                f"window {self.windows}: the simulation of process {different[0]} differs from that of process 0: do "
                "both machines have the same versions and files?"
            )

    def _receive(self, transfers: Sequence[Transfer], failed: bool) -> None:
        for transfer in transfers:
            rows = self._empty(len(transfer.target_slots))
            self.exchange.receive(transfer.sender, rows)
            if not failed:
                self.local_executor.restore(transfer.target_slots, rows)

    def _send(self, transfers: Sequence[Transfer], failed: bool) -> None:
        """Send these rows. A failed process sends uninitialized data, so that the others do not block forever."""
        for transfer in transfers:
            if failed:
                rows = self._empty(len(transfer.source_slots))
            else:
                rows = self.local_executor.values(transfer.source_slots)
            self.exchange.send(transfer.receiver, rows)

    def _measure(self, rows: Rows, number: int) -> None:
        stats = self._probes[number].stats
        if isinstance(stats, Population):
            self._measured[number] = sampled_distances(rows, stats)
            return
        try:
            self._measured[number] = self.recorder.evaluate_rows(rows, stats)
        except Diverged:
            self._measured[number] = None

    def _record(self, results: Sequence[WindowResult]) -> None:
        """Add a window's probes to the tables in order, stopping at the first one that was not evaluated."""
        measured = {number: probe for result in results for number, probe in result.probes.items()}
        for number, probe in enumerate(self._probes):
            if number not in measured:
                break
            numbers = measured[number]
            if numbers is None:
                raise Diverged(probe.stats.time_s, probe.stats.gradient_steps)
            if self.exchange.rank != 0:
                continue
            if isinstance(numbers, list):
                self.recorder.observed.add_sample(probe.stats, numbers)
            else:
                self.recorder.observed.add(probe.stats, self.recorder.update_average(numbers, probe.stats))

        failure = next((result.failure for result in results if result.failure is not None), None)
        if not failure:
            return
        if any(result.out_of_memory for result in results):
            raise MemoryError(failure)
        raise RunError(failure)
