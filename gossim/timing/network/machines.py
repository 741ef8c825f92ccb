"""Replacements for the simulated links: real processes, or the durations that a real run measured."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from itertools import cycle
from typing import Any, NamedTuple, Protocol

from ...base.units import ticks
from ...cluster.network.link_rates import LinkRates
from ...cluster.times_of import Kind, TimesOf
from ..core.clock import Clock
from .link_sharing import Transfer, Unshared


class Average(NamedTuple):
    """A request for an all-reduce that gives its `members` the mean in `row`.

    If `gathers` is true, it is an all-gather: every member receives the vectors of all members.
    """

    members: Sequence[int]
    row: int
    size_bytes: int
    gathers: bool


class Machines(Protocol):
    """A transport that decides when messages arrive and all-reduces finish.

    Its all-reduces start once all members have arrived, and do not use buckets.
    """

    clock: Clock

    def carry(self, transfer: Transfer, arrive: Callable[[], Any]) -> None: ...
    def average(self, request: Average, finish: Callable[[], Any]) -> None: ...


class MachineLinks(Unshared):
    """A link-sharing model that delegates every transfer to a `Machines` transport."""

    def __init__(self, machines: Machines, links: LinkRates):
        super().__init__(machines.clock, links)
        self.machines = machines

    def carry(self, transfer: Transfer, latency_s: float, arrive: Callable[[], Any]) -> None:
        self.machines.carry(transfer, arrive)


class MeasuredMachines:
    """A transport that replays, in a cycle, the durations of a real run for each kind of operation."""

    def __init__(self, times: TimesOf, seed: int):
        self.clock = Clock()
        self.times = times
        self.seed = seed
        self._seconds: dict[Kind, Iterator[float]] = {}
        self._arrived: dict[tuple[int, int], int] = defaultdict(int)

    def carry(self, transfer: Transfer, arrive: Callable[[], Any]) -> None:
        link = transfer.sender, transfer.receiver
        kind = Kind("message", *link, members=2, size_bytes=int(transfer.size_bytes))
        self._arrived[link] = max(self._arrived[link], self._next_end_tick(kind))
        self.clock.at(self._arrived[link], arrive)  # messages on one connection arrive in order

    def average(self, request: Average, finish: Callable[[], Any]) -> None:
        kind = Kind("allreduce", request.members[0], members=len(request.members), size_bytes=request.size_bytes)
        self.clock.at(self._next_end_tick(kind), finish)

    def _next_end_tick(self, kind: Kind) -> int:
        if kind not in self._seconds:
            self._seconds[kind] = cycle(self.times.seconds(self.seed, kind).tolist())
        return self.clock.now + ticks(next(self._seconds[kind]))
