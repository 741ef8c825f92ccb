"""Checkpoints of a task. To continue, the clock runs again from the beginning, and the gradients go on."""

from __future__ import annotations

import io
import itertools
import json
import math
import time
import zlib
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np

from ..errors import InputError
from ..execute.planes import Plane
from ..program import Apply, Op, Probe
from ..sim.world import World
from ..tables.parts import ABOUT, PROBED, frames_in, put_frames
from ..tables.recording import Recording

SHARE = 0.02
"""The largest share of the time for saving checkpoints. If one takes long, the next one comes later."""

LOOKS, QUICK_S = 4, 0.25
"""How often in each interval a task looks whether a checkpoint is due, and the seconds of work that are never cut."""


class NotRepeated(Exception):
    """The clock does not repeat the run before the last checkpoint, because gossim or other code has changed since."""


class Position(NamedTuple):
    """Where a checkpoint was taken.

    Attributes:
        windows: The number of windows that were begun.
        digest: The digest of these windows.
        rows: The rows of the bank that are still needed, including those of the optimizers.
        seconds: The wall time to get there.
        waves: How many waves of the last window were done; None if all.
    """

    windows: int
    digest: int
    rows: list[int]
    seconds: float
    waves: int | None


class Checkpoints:
    """Executes the windows of a task from its last checkpoint on, and saves new ones beside its rows on the disk.

    Args:
        world: The clock, at its beginning.
        plane: The numeric plane, at its beginning.
        record: The rows of the task. They start with those of the checkpoint.
        every_s: The wall time between two checkpoints.
        agreed: Returns the first process's value for that of this one, if several run the task together.
        resumed: Called at the last checkpoint, with the wall time that it took to get there the first time.
    """

    def __init__(
        self,
        world: World,
        plane: Plane,
        record: Recording,
        every_s: float,
        agreed: Callable[[Any], Any] = lambda value: value,
        resumed: Callable[[float], None] = lambda seconds: None,
    ):
        self.world, self.plane, self.record, self.every_s = world, plane, record, every_s
        self.agreed, self.resumed = agreed, resumed
        self.begun_s, self.due_s = time.monotonic(), time.monotonic() + every_s
        self.windows = self.digest = 0
        self.is_quick, self.look_s = False, max(every_s / LOOKS, QUICK_S)
        self.values = np.zeros((0, 0))
        self.ahead: Position | None = agreed(self._load())

    def count(self, window: Sequence[Op]) -> None:
        """Take note of the next window."""
        self.windows += 1
        self.digest = _digest_with(self.digest, window, self.world)

    def run(self, window: Sequence[Op]) -> bool:
        """Execute what the checkpoint lacks of the next window; False if it lacks nothing. Raises NotRepeated."""
        self.count(window)
        found, begun_s = self.ahead, time.monotonic()
        if found and self.windows < found.windows:
            return False
        if found and found.waves is None:
            self._restore(found, rows_in_use(self.world))
            return False
        if self.is_quick:
            self.plane.run(window, rows_in_use(self.world))
        else:
            self._run_in_parts(window, found)
        self.is_quick = self.agreed(not found and time.monotonic() - begun_s < self.look_s)
        return True

    def _run_in_parts(self, window: Sequence[Op], found: Position | None) -> None:
        """Execute as many waves at a time as take `look_s`. The first part, with a single gradient each, shows that."""
        from ..execute.window_waves import WindowWaves  # imports torch

        waves, afterwards = WindowWaves(window, len(self.world.program.rows)), rows_in_use(self.world)
        done, count = (found and found.waves) or 0, 2
        if found:
            self._restore(found, waves.rows_needed(done, afterwards))
        while done < waves.count:
            begun_s = time.monotonic()
            self.plane.run(waves.between(done, done + count), afterwards if done + count >= waves.count else None)
            done, each_s = done + count, max(time.monotonic() - begun_s, 1e-6) / max(count - 1, 1)
            count = self.agreed(math.ceil(min(self.look_s / each_s, waves.count)))
            if done < waves.count and self.is_due():
                self.save(waves.rows_needed(done, afterwards), done)

    def is_due(self) -> bool:
        return bool(self.agreed(time.monotonic() >= self.due_s))

    def save(self, rows: list[int], waves: int | None = None) -> None:
        """Replace the last checkpoint. If the disk is full, it stays."""
        begun_s, values, parts = time.monotonic(), self.plane.values(rows), self.record.parts
        if parts is not None:
            pieces, frames = self.record.probed()
            about = Position(self.windows, self.digest, rows, begun_s - self.begun_s, waves)._asdict()
            with suppress(OSError), parts.written(parts.checkpoint(self.record.place, self.record.seed)) as archive:
                archive.writestr(ABOUT, json.dumps({"identity": parts.identity, "pieces": len(pieces), **about}))
                with archive.open("values.npy", "w", force_zip64=True) as file:
                    np.lib.format.write_array(file, values, allow_pickle=False)
                put_frames(archive, frames)
        self.due_s = time.monotonic() + max(self.every_s, (time.monotonic() - begun_s) / SHARE)

    def _load(self) -> Position | None:
        """Read the values and the tables of the last checkpoint, if there is a usable one."""
        record, parts = self.record, self.record.parts
        if parts is None or (archive := parts.read(parts.checkpoint(record.place, record.seed))) is None:
            return None
        with suppress(InputError, KeyError, TypeError, ValueError):
            about = json.loads(archive[ABOUT])
            rows, waves = list(about["rows"]), int(about.get("waves") or 0) or None
            found = Position(int(about["windows"]), int(about["digest"]), rows, float(about["seconds"]), waves)
            self.values = np.load(io.BytesIO(archive["values.npy"]), allow_pickle=False)
            frames = frames_in(archive, PROBED)
            pieces = parts.pieces(record.place, record.arm, record.seed, int(about["pieces"]))
            if pieces is not None and len(self.values) == len(rows):
                record.take_up(pieces, frames)
                return found
        return None

    def _restore(self, found: Position, rows: list[int]) -> None:
        if (self.digest, rows) != (found.digest, found.rows):
            raise NotRepeated
        self.plane.restore(rows, self.values)
        self.ahead, self.values, self.begun_s = None, np.zeros((0, 0)), time.monotonic() - found.seconds
        self.resumed(found.seconds)


def _digest_with(digest: int, window: Sequence[Op], world: World) -> int:
    """Return the digest of all windows up to `window`, given that of the earlier ones."""
    ops = tuple([_as_numbers(op) if type(op) is Apply else op for op in window if type(op) is not Probe])
    probes = tuple([op.stats[:4] for op in window if type(op) is Probe])
    network = world.network
    return hash((digest, ops, probes, world.clock.now, network.bytes_sent, network.messages_sent))


def _as_numbers(value: Any) -> Any:
    """Replace None and texts in tuples, because only numbers have the same hash in every process."""
    if isinstance(value, tuple):
        return tuple(map(_as_numbers, value))
    return zlib.crc32(repr(value).encode()) if value is None or isinstance(value, (str, bytes)) else value


def rows_in_use(world: World) -> list[int]:
    """Return the rows of the bank that will still be read."""
    return list(itertools.compress(itertools.count(), world.program.rows.written))
