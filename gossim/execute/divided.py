"""The executor of one process when several processes run one program together."""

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
    """The connection of this process with the others. It has the number `rank`, and there are `ranks` processes."""

    rank: int
    ranks: int

    def send(self, rank: int, rows: torch.Tensor) -> None:
        """Send rows to another process, without waiting until it receives them. The rows must not change afterwards."""

    def receive(self, rank: int, rows: torch.Tensor) -> None:
        """Wait for rows of another process, and write them into `rows`. They arrive in the order of sending."""

    def all(self, mine: Any) -> list[Any]:
        """Exchange one object per process. Returns the objects of all processes, in the order of their ranks."""


class Gathered(NamedTuple):
    """The results of one process for one window.

    Attributes:
        probes: The measurements of each probe that it evaluated, by number; None if the run had diverged.
        broke: The error that stopped it, if there was one.
    """

    probes: dict[int, Measurements | None]
    broke: str | None
    out_of_memory: bool = False


class Divided:
    """Runs this process's part of each window.

    All processes call the same methods in the same order, and raise the same errors.

    Args:
        executor: `Batched` or `Reference`, which runs the operations of this process.
        recorder: Measures probes. The first process adds them to the tables.
        workers: The number of workers in all processes together.
        exchange: The connection with the other processes.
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
            except Exception as error:  # the other processes wait for rows; they learn of it after the window
                broke = error
            self._send(stage.sends, broken=broke is not None)
        said = None if broke is None else str(broke) if isinstance(broke, RunError) else error_line(broke)
        self._record(self.exchange.all(Gathered(self._found, said, broke is not None and is_out_of_memory(broke))))

    def values(self, rows: Sequence[int]) -> torch.Tensor:
        """Return these rows, of shape `(rows, dim)`, in the first process, and an empty tensor in the others."""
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
        """Set these rows to `values`, of shape `(rows, dim)`, which only the first process needs to have."""
        rank, slots = self.exchange.rank, self.division.move(rows)
        mine = self._room(len(slots[rank]))
        if rank and slots[rank]:
            self.exchange.receive(0, mine)
        elif not rank:
            for other, places in enumerate(self._places(rows)):
                if other and places:
                    self.exchange.send(other, values[places])
            mine = values[: len(mine)]  # its own come first
        self.own.restore(slots[rank], mine)

    def _places(self, rows: Sequence[int]) -> list[list[int]]:
        """Return for each process the positions in `rows` of the rows that it holds."""
        homes = [self.division.homes[row] for row in rows]
        return [[place for place, home in enumerate(homes) if home == rank] for rank in range(self.exchange.ranks)]

    def _room(self, rows: int) -> torch.Tensor:
        problem = self.recorder.problem
        return torch.empty(rows, problem.dim, dtype=problem.dtype, device=problem.device)

    def _refuse_others(self, ops: Sequence[Op]) -> None:
        """Raise RunError unless all processes have the same window. Hashes of numbers are the same in every process."""
        digests = self.exchange.all(hash(tuple([op for op in ops if not isinstance(op, Probe)])))
        if different := [rank for rank, digest in enumerate(digests) if digest != digests[0]]:
            raise RunError(
                f"window {self.windows}: the clock of process {different[0]} differs from that of process 0: do both "
                "machines have the same versions and files?"
            )

    def _receive(self, parcels: Sequence[Parcel], broken: bool) -> None:
        for parcel in parcels:
            rows = self._room(len(parcel.put))
            self.exchange.receive(parcel.sender, rows)
            if not broken:
                self.own.restore(parcel.put, rows)

    def _send(self, parcels: Sequence[Parcel], broken: bool) -> None:
        """Send these rows. A process that has failed sends arbitrary numbers, because the others wait for rows."""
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
        """Add the probes of a window to the tables, in order, up to the first that was not measured."""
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
