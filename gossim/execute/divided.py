"""The executor that each process uses when one run is divided among several processes."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple, Protocol

import torch

from ..errors import Diverged, RunError, error_line
from ..problems.problem import Problem
from ..process.memory import is_out_of_memory
from ..program import Op, Probe
from ..tables.probe_rows import Measurements
from .division import Division
from .recorder import Recorder
from .slots import Parcel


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


class Gathered(NamedTuple):
    """The results of one process for one window.

    Attributes:
        probes: The measurements of each probe that the process evaluated, by index in the window. An entry is None if
            the run had diverged.
        broke: The message of the error that stopped the process, if any.
    """

    probes: dict[int, Measurements | None]
    broke: str | None
    out_of_memory: bool = False


class Divided:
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
        executor: Callable[[Problem, Callable[[torch.Tensor, Any], None]], Any],
        recorder: Recorder,
        workers: int,
        exchange: RowExchange,
    ):
        self.recorder, self.exchange = recorder, exchange
        self.own = executor(recorder.problem, self._measure)
        self.division = Division(workers, exchange.ranks)
        self.windows = 0
        self._probes: list[Probe] = []
        self._found: dict[int, Measurements | None] = {}

    def run(self, ops: Sequence[Op], live: Sequence[int] | None = None) -> None:
        """Run this process's part of a window.

        Raises:
            RunError: In all processes, if one of them failed, if the run diverged, or if their programs differ.
        """
        self.windows += 1
        self._refuse_others(ops)
        self._probes, self._found = [op for op in ops if isinstance(op, Probe)], {}
        broke: Exception | None = None
        for stage in self.division.divide(ops)[self.exchange.rank]:
            self._receive(stage.receives, broken=broke is not None)
            try:
                if broke is None:
                    self.own.run(stage.ops)
            except Exception as error:  # reported after the window, because other processes wait for rows
                broke = error
            self._send(stage.sends, broken=broke is not None)
        said = None if broke is None else str(broke) if isinstance(broke, RunError) else error_line(broke)
        self._record(self.exchange.all(Gathered(self._found, said, broke is not None and is_out_of_memory(broke))))

    def values(self, rows: Sequence[int]) -> torch.Tensor:
        """Gather these rows, `(rows, dim)`, on rank 0. Other ranks return an empty tensor."""
        rank, places = self.exchange.rank, self._places(rows)
        slots = [self.division.banks[rank].slot_of[rows[place]] for place in places[rank]]
        mine = self.own.values(slots) if slots else self._room(0)
        if rank:
            if slots:
                self.exchange.send(0, mine)
            return self._room(0)
        whole = self._room(len(rows))
        whole[places[0]] = mine
        for other, own in enumerate(places):
            if other and own:
                part = self._room(len(own))
                self.exchange.receive(other, part)
                whole[own] = part
        return whole

    def restore(self, rows: Sequence[int], values: torch.Tensor) -> None:
        """Set these rows to `values`, `(rows, dim)`. Only rank 0 needs to have the values; it scatters them."""
        rank, slots = self.exchange.rank, self.division.move(rows)
        mine = self._room(len(slots[rank]))
        if rank and slots[rank]:
            self.exchange.receive(0, mine)
        elif not rank:
            for other, places in enumerate(self._places(rows)):
                if other and places:
                    self.exchange.send(other, values[places])
            mine = values[: len(mine)]  # the rows of rank 0 come first
        self.own.restore(slots[rank], mine)

    def _places(self, rows: Sequence[int]) -> list[list[int]]:
        """Return, for each process, the positions in `rows` of the rows that it owns."""
        homes = [self.division.homes[row] for row in rows]
        return [[place for place, home in enumerate(homes) if home == rank] for rank in range(self.exchange.ranks)]

    def _room(self, rows: int) -> torch.Tensor:
        problem = self.recorder.problem
        return torch.empty(rows, problem.dim, dtype=problem.dtype, device=problem.device)

    def _refuse_others(self, ops: Sequence[Op]) -> None:
        """Raise RunError unless all processes have the same window. Python's hashes of numbers are not randomized."""
        digests = self.exchange.all(hash(tuple([op for op in ops if not isinstance(op, Probe)])))
        if different := [rank for rank, digest in enumerate(digests) if digest != digests[0]]:
            raise RunError(
                f"window {self.windows}: the simulation of process {different[0]} differs from that of process 0: do "
                "both machines have the same versions and files?"
            )

    def _receive(self, parcels: Sequence[Parcel], broken: bool) -> None:
        for parcel in parcels:
            rows = self._room(len(parcel.put))
            self.exchange.receive(parcel.sender, rows)
            if not broken:
                self.own.restore(parcel.put, rows)

    def _send(self, parcels: Sequence[Parcel], broken: bool) -> None:
        """Send these rows. A failed process sends uninitialized data, so that the others do not block forever."""
        for parcel in parcels:
            self.exchange.send(
                parcel.receiver, self._room(len(parcel.taken)) if broken else self.own.values(parcel.taken)
            )

    def _measure(self, rows: torch.Tensor, number: int) -> None:
        try:
            measured = self.recorder.measured(rows, self._probes[number].stats)
            self._found[number] = measured._replace(layers=dict(measured.layers))
        except Diverged:
            self._found[number] = None

    def _record(self, found: Sequence[Gathered]) -> None:
        """Add a window's probes to the tables in order, stopping at the first one that was not evaluated."""
        measured = {number: probe for each in found for number, probe in each.probes.items()}
        for number, probe in enumerate(self._probes):
            if number not in measured:
                break
            if (numbers := measured[number]) is None:
                raise Diverged(probe.stats.time_s, probe.stats.gradient_steps)
            if self.exchange.rank == 0:
                self.recorder.observed.add(probe.stats, numbers)
        if broke := next((each.broke for each in found if each.broke is not None), None):
            raise (MemoryError if any(each.out_of_memory for each in found) else RunError)(broke)
