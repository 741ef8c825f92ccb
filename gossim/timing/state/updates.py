"""Count the updates that arrived but were not used, and the staleness of those that a server has used."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping

from ..core.summary import Discarded
from ..network.traffic import Direction, Exchange


class Updates:
    """The discarded messages and contributions of each node, and the contributions that an all-reduce has used."""

    def __init__(self) -> None:
        self._discarded: Counter[int] = Counter()
        self._abandoned: Counter[int] = Counter()
        self.never_run: Counter[int] = Counter()  # the gradients that a worker began only as their round closed
        self.has_partial_rounds = False  # whether a round has gone on without the vector of a worker
        self._averaged = 0
        self._contributors: set[int] = set()
        self.by_staleness: Counter[int] = Counter()

    @property
    def mean_staleness(self) -> float | None:
        """By how many of a server's versions the updates that it used were behind, or None if none had a version."""
        count = self.by_staleness.total()
        return sum(age * updates for age, updates in self.by_staleness.items()) / count if count else None

    def discard(self, sender: int) -> None:
        """Record that an update of this node has arrived, but is not used."""
        self._discarded[sender] += 1

    def abandon(self, worker: int) -> None:
        """Record that a worker has given up a gradient before it was finished."""
        self._abandoned[worker] += 1

    def unused(self) -> Counter[int]:
        """Return the discarded updates and the abandoned gradients of each node."""
        return self._discarded + self._abandoned

    @property
    def discarded(self) -> int:
        """The number of updates that have been discarded."""
        return self._discarded.total()

    def average(self, workers: Collection[int]) -> None:
        """Record that an all-reduce has used the contributions of these workers."""
        self._averaged += len(workers)
        self._contributors.update(workers)

    def summary(self, exchanges: Mapping[Direction, Exchange], workers: int) -> Discarded | None:
        """Return the totals, given the counters of messages, or None if nothing was discarded."""
        if not self._discarded:
            return None
        counted = self._contributors | {sender for (sender, _), exchange in exchanges.items() if exchange.merged}
        never = sorted(sender for sender in self._discarded if sender < workers and sender not in counted)
        used = self._averaged + sum(exchange.merged for exchange in exchanges.values())
        return Discarded(self.discarded, used, never)
