"""The controller's on-disk log of a run. It is evaluated afterwards, so that no worker has to pause for a probe."""

from __future__ import annotations

import json
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch

from ...base.errors import RunError
from ...numeric.recorder import Recorder
from ...numeric.reference import Reference
from ...program import Probe
from ...timing.state.probe_stats import ProbeStats
from .plain import decoded, to_json

SUM_TOLERANCE = 1e-6
"""The allowed difference between a real all-reduce and its replay, relative to max(1, largest absolute element)."""


class Journal:
    """An append-only log of records, and a store of parameter snapshots addressed by slot.

    Both are anonymous temporary files, so a crash leaves nothing behind. The kinds of record are:

    - `time`: a row of the table `times`.
    - `probe`: a probe operation, and the slot of its first snapshot.
    - `op`: any other operation; logged only for verification.
    - `sum`: the row and the snapshot slot of an all-reduce's result; logged only for verification.

    Args:
        folder: The directory for the files; None for the system's default.
        like: A tensor with the shape, dtype and device of a snapshot.
    """

    def __init__(self, folder: Path | None, like: torch.Tensor):
        self.notes, self.snapshots = (tempfile.TemporaryFile(dir=folder, buffering=0) for _ in range(2))  # noqa: SIM115
        self.like = like
        self.lock = threading.Lock()
        self.error: OSError | None = None

    def close(self) -> None:
        self.notes.close()
        self.snapshots.close()

    def note(self, *note: Any) -> None:
        """Append a record, whose first field is its kind."""
        self._write(self.notes, f"{to_json(note)}\n".encode())

    def keep(self, slot: int, data: memoryview) -> None:
        """Store a snapshot in a slot."""
        with self.lock:
            self.snapshots.seek(slot * (self.like.nbytes + 1))
            self._write(self.snapshots, data)
            self._write(self.snapshots, b"!")  # marks the snapshot as complete

    def _write(self, file: Any, data: bytes | memoryview) -> None:
        try:
            while data and not self.error:
                data = data[file.write(data) :]
        except OSError as error:
            self.error = error

    def read(self, *kinds: str) -> Iterator[list[Any]]:
        """Yield the complete records of these kinds, in order."""
        starts = tuple(f'["{kind}"'.encode() for kind in kinds)
        with open(self.notes.fileno(), "rb", closefd=False) as lines:
            lines.seek(0)
            yield from (json.loads(line) for line in lines if line.startswith(starts) and line.endswith(b"\n"))

    def snapshot(self, slot: int) -> torch.Tensor | None:
        """Return the snapshot in a slot, or None if it is missing or incomplete."""
        with open(self.snapshots.fileno(), "rb", closefd=False) as file:
            file.seek(slot * (self.like.nbytes + 1))
            data = bytearray(file.read(self.like.nbytes))
            mark = file.read(1)
        return torch.frombuffer(data, dtype=self.like.dtype).to(self.like.device, copy=True) if mark == b"!" else None

    def probes(self, lost: set[int]) -> Iterator[tuple[list[torch.Tensor], ProbeStats]]:
        """Yield the snapshots and statistics of each probe, stopping at the first probe that lacks a snapshot.

        A `lost` worker's missing snapshot does not stop this: the worker is excluded from the probe.
        """
        for _, probe, first in self.read("probe"):
            rows, stats = decoded(probe)
            snapshots = [self.snapshot(first + node) for node in range(len(rows))]
            missing = {node for node, row in enumerate(snapshots) if row is None}
            if not missing <= lost:
                return
            for worker in missing:
                stats.by_worker.takes_part[worker] = False
            yield [self.like if row is None else row for row in snapshots], stats

    def verify(self, recorder: Recorder) -> dict[str, float]:
        """Replay the program on the reference executor, and check that every snapshot is bitwise identical.

        A real all-reduce sums in a different order. Its result must be within SUM_TOLERANCE, and the replay continues
        from it.

        Returns:
            The numbers of compared `snapshots` and `sums`, and the largest `sum_error`.

        Raises:
            RunError: If a snapshot or an all-reduce differs from the replay.
        """
        replay = Reference(recorder.problem, recorder.measure)
        checked = {"snapshots": 0, "sums": 0, "sum_error": 0.0}
        for kind, content, *slot in self.read("op", "probe", "sum"):
            if kind == "op":
                replay.run([decoded(content)])
            elif kind == "probe":
                checked["snapshots"] += self._compare(replay, decoded(content), slot[0])
            elif (real := self.snapshot(slot[0])) is not None:
                error = float((real - replay.rows[content]).abs().max() / real.abs().max().clamp(min=1))
                if not error <= SUM_TOLERANCE:
                    raise RunError(
                        f"not verified: all-reduce {checked['sums'] + 1} differs from its replay by {error:.2g}"
                    )
                checked |= {"sums": checked["sums"] + 1, "sum_error": max(checked["sum_error"], error)}
                replay.rows[content] = real
        return checked

    def _compare(self, replay: Reference, probe: Probe, first: int) -> int:
        real = {node: row for node in range(len(probe.rows)) if (row := self.snapshot(first + node)) is not None}
        for node, row in real.items():
            replayed = replay.rows[probe.rows[node]]
            if not torch.equal(row, replayed):
                raise RunError(
                    f"not verified: at {probe.stats.time_s:g} s, node {node} differs from its replay by "
                    f"{float((row - replayed).abs().max()):.2g}; the model must compute identical results in every "
                    "process and on every machine"
                )
        return len(real)
