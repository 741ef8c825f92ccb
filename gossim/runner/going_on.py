"""Continue from a checkpoint: the clock runs again from the beginning, and the gradients continue."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import Protocol

from ..execute.planes import Plane
from ..program import Op
from ..sim.world import World
from .checkpoint import Checkpoint, digest_with, rows_in_use
from .recording import PairRecord


class Saved(Protocol):
    """The last checkpoint of an arm with a seed, as `gossim.runner.checkpoint.Checkpoints` has it."""

    def load(self) -> Checkpoint | None: ...
    def is_due(self) -> bool: ...
    def save(self, checkpoint: Checkpoint) -> None: ...
    def clear(self) -> None: ...


class NotRepeated(Exception):
    """The clock does not repeat the run before the last checkpoint, because gossim or other code has changed since."""


class GoingOn:
    """Follows the windows of a program, before and after the last checkpoint.

    Args:
        saved: The checkpoints; there may be none yet.
        world: The clock, at its beginning.
        plane: The numeric plane, at its beginning. It is set to the state of the checkpoint.
        record: The tables to which probes add rows. They start with the rows of the checkpoint.
        resumed: Called when the checkpoint is reached again, with the wall time that it took to get there the first
            time.
    """

    def __init__(
        self,
        saved: Saved,
        world: World,
        plane: Plane,
        record: PairRecord,
        resumed: Callable[[float], None],
    ):
        self.resumed, self.begun_s = resumed, time.monotonic()
        self.saved, self.world, self.plane, self.record = saved, world, plane, record
        self.windows = self.digest = 0
        self.found = saved.load()
        if self.found:
            record.take_up(*self.found.probed)

    def is_new(self, window: Sequence[Op]) -> bool:
        """Return whether the next window comes after the checkpoint. Raises NotRepeated if it differs from the earlier
        one.
        """
        self.windows += 1
        self.digest = digest_with(self.digest, window, self.world)
        if self.found is None or self.windows > self.found.windows:
            return True
        if self.windows == self.found.windows:
            if self.digest != self.found.digest or rows_in_use(self.world) != self.found.rows:
                raise NotRepeated
            self.plane.restore(self.found.rows, self.found.values)
            self.begun_s = time.monotonic() - self.found.seconds
            self.resumed(self.found.seconds)
            self.found = None
        return False

    def save(self) -> None:
        """Save a checkpoint, unless the run has not reached the last one yet."""
        if self.found is None:
            rows = rows_in_use(self.world)
            values, probed = self.plane.values(rows), self.record.probed()
            seconds = time.monotonic() - self.begun_s
            self.saved.save(Checkpoint(self.windows, self.digest, rows, values, probed, seconds))

    def end(self) -> None:
        """Record the end of the program. Raises NotRepeated if the last checkpoint was taken later."""
        if self.found is not None:
            raise NotRepeated
