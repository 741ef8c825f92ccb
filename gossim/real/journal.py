"""What the controller notes on the disk during a run, and evaluates after it, so that no worker has to stop."""

from __future__ import annotations

import json
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch

from ..errors import RunError
from ..execute.recorder import Recorder
from ..execute.reference import Reference
from ..program import Probe
from ..sim.state.probe_stats import ProbeStats
from .plain import decoded, to_json

SUM_TOLERANCE = 1e-6
"""How far a real all-reduce may be from the sum in order, relative to its largest number if that is above 1."""


class Journal:
    """Notes in order, and snapshots of vectors `like` this one by slot. Its files have no name, so none is left behind.

    Notes are `time` with a row of that table, `probe` with the operation and its first slot and, to verify the run,
    `op` for any other operation and `sum` with the row and the slot of an all-reduce.
    """

    def __init__(self, folder: Path | None, like: torch.Tensor):
        self.notes, self.snapshots = (tempfile.TemporaryFile(dir=folder, buffering=0) for _ in range(2))  # noqa: SIM115
        self.like, self.lock = like, threading.Lock()
        self.error: OSError | None = None

    def close(self) -> None:
        self.notes.close()
        self.snapshots.close()

    def note(self, *note: Any) -> None:
        self._write(self.notes, f"{to_json(note)}\n".encode())

    def keep(self, slot: int, data: memoryview) -> None:
        with self.lock:
            self.snapshots.seek(slot * (self.like.nbytes + 1))
            self._write(self.snapshots, data)
            self._write(self.snapshots, b"!")  # the mark shows that it is complete

    def _write(self, file: Any, data: bytes | memoryview) -> None:
        try:
            while data and not self.error:
                data = data[file.write(data) :]
        except OSError as error:
            self.error = error

    def read(self, *kinds: str) -> Iterator[list[Any]]:
        starts = tuple(f'["{kind}"'.encode() for kind in kinds)
        with open(self.notes.fileno(), "rb", closefd=False) as lines:
            lines.seek(0)
            yield from (json.loads(line) for line in lines if line.startswith(starts) and line.endswith(b"\n"))

    def snapshot(self, slot: int) -> torch.Tensor | None:
        with open(self.snapshots.fileno(), "rb", closefd=False) as file:
            file.seek(slot * (self.like.nbytes + 1))
            data, mark = bytearray(file.read(self.like.nbytes)), file.read(1)
        return torch.frombuffer(data, dtype=self.like.dtype).to(self.like.device, copy=True) if mark == b"!" else None

    def probes(self, lost: set[int]) -> Iterator[tuple[list[torch.Tensor], ProbeStats]]:
        """Yield the probes until one lacks a snapshot. A `lost` worker without one takes no part."""
        for _, probe, first in self.read("probe"):
            rows, stats = decoded(probe)
            found = [self.snapshot(first + node) for node in range(len(rows))]
            if not (missing := {node for node, row in enumerate(found) if row is None}) <= lost:
                return
            for worker in missing:
                stats.by_worker.takes_part[worker] = False
            yield [self.like if row is None else row for row in found], stats

    def verify(self, recorder: Recorder) -> dict[str, float]:
        """Replay the program, and return what was compared. Raises RunError unless all snapshots have the same bits.

        After a real all-reduce, which adds in another order, the replay goes on from its result.
        """
        replay, found = Reference(recorder.problem, recorder.measure), {"snapshots": 0, "sums": 0, "sum_error": 0.0}
        for kind, what, *slot in self.read("op", "probe", "sum"):
            if kind == "op":
                replay.run([decoded(what)])
            elif kind == "probe":
                found["snapshots"] += self._compare(replay, decoded(what), slot[0])
            elif (real := self.snapshot(slot[0])) is not None:
                error = float((real - replay.rows[what]).abs().max() / real.abs().max().clamp(min=1))
                if not error <= SUM_TOLERANCE:
                    raise RunError(f"not verified: all-reduce {found['sums'] + 1} is {error:.2g} away from its replay")
                found |= {"sums": found["sums"] + 1, "sum_error": max(found["sum_error"], error)}
                replay.rows[what] = real
        return found

    def _compare(self, replay: Reference, probe: Probe, first: int) -> int:
        real = {node: row for node in range(len(probe.rows)) if (row := self.snapshot(first + node)) is not None}
        for node, row in real.items():
            if not torch.equal(row, own := replay.rows[probe.rows[node]]):
                raise RunError(
                    f"not verified: at {probe.stats.time_s:g} s, node {node} is "
                    f"{float((row - own).abs().max()):.2g} away "
                    "from its replay; the network must compute the same in every process and on every machine"
                )
        return len(real)
