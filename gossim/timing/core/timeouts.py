"""A node that waits with a `timeout_s` periodically checks whether it waits in vain."""

from __future__ import annotations

from collections.abc import Callable, Collection

from ...base.units import ticks
from .clock import Clock


class Watches:
    """The watches of all nodes that wait with a timeout, indexed by the workers that they wait for."""

    def __init__(self, clock: Clock):
        self.clock = clock
        self.by_awaited: dict[int, dict[TimeoutWatch, None]] = {}

    @property
    def has_due_check(self) -> bool:
        """Whether a node waits in vain, and has yet to notice that."""
        return any(watch.is_due for watches in self.by_awaited.values() for watch in watches)

    def changed(self, index: int) -> None:
        """Notify the watches that node `index` has gone down, finished, or moved on."""
        for watch in self.by_awaited.get(index, ()):
            watch.changed(index)

    def all_changed(self) -> None:
        for index in self.by_awaited:
            self.changed(index)


class TimeoutWatch:
    """The periodic checks of one waiting node. The caller must `end` them.

    The first check is `timeout_s` after the wait starts, and the checks repeat with this period. With a timeout of 0,
    they are at the end of every instant. Only a check that will find something is scheduled, so a timeout that never
    expires changes no event.

    Args:
        watches: What tells the watch about changes of the awaited workers.
        timeout_s: The period of the checks.
        awaited: The workers for which the node still waits. The caller may remove some at any time.
        is_in_vain: Returns whether the wait for a worker is in vain.
        give_up: Called with each worker for which a check finds that.
    """

    __slots__ = ("_awaited", "_begun", "_give_up", "_is_in_vain", "_timeout_s", "_watched", "_watches", "is_due")

    def __init__(
        self,
        watches: Watches,
        timeout_s: float,
        awaited: Collection[int],
        is_in_vain: Callable[[int], bool],
        give_up: Callable[[int], None],
    ):
        self._watches = watches
        self._timeout_s = timeout_s
        self._awaited = awaited
        self._is_in_vain = is_in_vain
        self._give_up = give_up
        self._begun = watches.clock.now
        self.is_due = False  # whether a check is scheduled

        self._watched = tuple(awaited)
        for index in self._watched:
            watches.by_awaited.setdefault(index, {})[self] = None
            self.changed(index)

    def changed(self, index: int) -> None:
        """Schedule the next check if the wait for this worker is now in vain. It may be at the current tick."""
        if self.is_due or index not in self._awaited or not self._is_in_vain(index):
            return

        clock = self._watches.clock
        period = max(1, ticks(self._timeout_s))
        periods = -((self._begun - clock.now) // period)  # rounded up
        if self._timeout_s:
            periods = max(1, periods)
        self.is_due = True
        clock.at_last(self._begun + periods * period, self._check)

    def end(self) -> None:
        self._awaited = ()
        for index in self._watched:
            del self._watches.by_awaited[index][self]

    def _check(self) -> None:
        self.is_due = False
        for index in list(self._awaited):
            if self._is_in_vain(index):
                self._give_up(index)
