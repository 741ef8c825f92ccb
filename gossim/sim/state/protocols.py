"""Protocols: what the parts of a simulated cluster need of each other and of the algorithm.

No module of `gossim.sim` imports a class that depends on it. Instead, it names here what it needs of that class.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import Any, ClassVar, Protocol

import simpy

from ...optimizers import Optimizer
from ..core.timeline import Activity
from ..network.message import Message

Process = Generator[simpy.Event, Any, None]
"""The sequential code of a node."""


class DistributedAlgorithm(Protocol):
    """The code of one worker, and what the cluster must know about the algorithm before it begins.

    `weighted` says whether workers carry weights α that sum to 1. `servers` is the number of additional nodes.
    `brings_back` says whether the algorithm gives a recovering worker the parameters that it needs.

    Its other methods `(self, node, message, reply)` are what a node does when it is asked; see `gossim.sim.nodes.rpc`.
    """

    weighted: ClassVar[bool]
    brings_back: ClassVar[bool]
    servers: ClassVar[int]

    @property
    def name(self) -> str: ...

    def uses_restart(self) -> bool: ...

    def worker(self, w: Any) -> Process: ...


class Planned(Protocol):
    """Local steps that are planned ahead; see `gossim.sim.nodes.planned_steps.PlannedSteps`."""

    def settle(self) -> None: ...

    def cut(self) -> None: ...


class Stepping(Protocol):
    """A worker whose steps are counted."""

    @property
    def optimizer(self) -> Optimizer | None: ...

    @property
    def stretch(self) -> Planned | None: ...


class Answering(Protocol):
    """A node that can be asked: a worker or a server."""

    index: int
    takes_part: bool

    def pack(
        self,
        receiver: int,
        *rows: int,
        alpha: Any = None,
        round: int | None = None,
        version: int | None = None,
        note: Any = None,
    ) -> Message: ...


class Peer(Answering, Protocol):
    """A worker, as the other nodes see it."""

    up: bool
    gone: bool
    alpha: Any
    version: int

    @property
    def round(self) -> int: ...

    def take_in(self, message: Message) -> None: ...

    def count_step(self) -> None: ...


class Member(Peer, Protocol):
    """A worker, as its all-reduce sees it."""

    activity: Activity
    spell: tuple[int, int]

    @property
    def row(self) -> int: ...

    @property
    def drafts(self) -> dict[int, None]: ...

    @property
    def counts_for(self) -> float: ...

    def combine(self, out: int, *terms: tuple[float, int]) -> None: ...

    def drop(self, row: int) -> None: ...

    def give_back(self, row: int) -> None: ...

    def step(self, gradient: int, own: bool = True, scale: float = 1.0) -> None: ...

    def begin_alone(self) -> None: ...

    def take_over(self, other: Any) -> None: ...


class Serving(Answering, Protocol):
    """A server, as the workers see it."""

    def catch_up(self, worker: int) -> None: ...


class Peers:
    """All nodes on the network of one cluster. A node's number is its place: first the workers, then the servers.

    Args:
        workers: Filled while the world is built.
        servers: Filled while the world is built.
    """

    __slots__ = ("servers", "workers")

    def __init__(self, workers: Sequence[Peer], servers: Sequence[Serving]):
        self.workers = workers
        self.servers = servers

    def node(self, number: int) -> Answering:
        """Return the worker or server with this number."""
        count = len(self.workers)
        return self.workers[number] if number < count else self.servers[number - count]
