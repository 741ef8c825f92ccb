"""The interface between a worker and its all-reduce, of whatever kind."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import simpy

from ...program import Program
from ..state.context import Context
from ..state.protocols import Member

Decode = Callable[[Program, int, Sequence[tuple[float, int]]], None]
"""Changes the row of a mean. It also gets the share and the row of each member, and may overwrite these rows."""


def share_weights(workers: Iterable[Member]) -> None:
    """Give each of these workers the mean of their α."""
    # In the order of the workers, as below.
    sharing = sorted(workers, key=lambda worker: worker.index)
    total = sum(worker.alpha for worker in sharing)
    for worker in sharing:
        worker.alpha = total / len(sharing)


def mean_row(context: Context, rows: Mapping[Member, int], weighted: bool, decode: Decode | None = None) -> int:
    """Return a new row with the mean of these rows, which are given back.

    Args:
        context: The context of the cluster.
        brought: The row of each member.
        weighted: Whether to weight by α.
        decode: Changes the mean.
    """
    # In the order of the workers, not of arrival, so that rounding does not depend on who was late.
    arrived = sorted(rows, key=lambda worker: worker.index)
    program = context.program
    mean = program.rows.allocate()
    weights = [worker.alpha if weighted else worker.counts_for for worker in arrived]
    total = sum(weights)
    # If all weights are 0 in comparison with others, they count the same.
    shares = [float(weight / total) if total else 1 / len(arrived) for weight in weights]
    terms = [(share, rows[w]) for share, w in zip(shares, arrived, strict=True)]
    program.combine(mean, terms)
    if decode is not None:
        decode(program, mean, terms)
    for worker in arrived:
        worker.give_back(rows[worker])
    return mean


class Contribution(NamedTuple):
    """What a worker brings to a round; see `Averaging.arrive`."""

    row: int
    weighted: bool = False
    size_bytes: int | None = None
    meanwhile: bool = False


class Averaging(ABC):
    """Every member brings a row and gets a row with the mean.

    A worker `enter`s a round when it begins its work for it, and `arrive`s with the result.

    Attributes:
        decode: What is done to each mean before the members get it, once for all of them.
    """

    decode: Decode | None = None

    @abstractmethod
    def enter(self, worker: Member) -> Any:
        """Return the round for which `worker` begins its work now."""

    def computes(self, worker: Member) -> None:  # noqa: B027 (most do not overlap it)
        """Record that `worker` has begun the last gradient before it arrives. Some all-reduces overlap with this
        gradient.
        """

    def arrive(
        self,
        round_: Any,
        worker: Member,
        row: int,
        weighted: bool = False,
        size_bytes: int | None = None,
        meanwhile: bool = False,
    ) -> simpy.Event:
        """Bring a row to a round, and give it up.

        If workers count by their samples, the mean is Σ n_m · row / Σ n_m. If it is `weighted`, the mean is Σ α · row /
        Σ α; at the end of the round it becomes the x of all members, and those that were in time get the mean of their
        α. There is then no row to drop.

        Args:
            now: The round, which the worker entered.
            worker: The worker that arrives.
            row: The row to average.
            weighted: Whether to weight by α.
            size_bytes: The size of the row on the network, if it is not a whole vector.
            meanwhile: Whether the worker goes on computing, until it calls `wait_for`.

        Returns:
            An event whose value is the row of the mean. Each worker has to drop it.
        """
        return self.bring(round_, worker, Contribution(row, weighted, size_bytes, meanwhile))

    @abstractmethod
    def bring(self, round_: Any, worker: Member, contribution: Contribution) -> simpy.Event:
        """Do the work of `arrive`."""

    @abstractmethod
    def wait_for(self, round_: Any, worker: Member) -> simpy.Event:
        """Wait for the end of a round at which the worker arrived with `meanwhile`. Returns the event of `arrive`."""

    def includes(self, worker: Member) -> bool:
        """Return whether `worker` takes part without having to `join`. If workers cannot fail, all do."""
        return True

    def join(self, worker: Member) -> simpy.Event:
        """Return an event for a recovering `worker`. It occurs when the worker has the parameters of the others."""
        raise NotImplementedError

    def crashed(self, worker: Member) -> None:
        """Drop what `worker`, which is down, has brought to an open round."""
        raise NotImplementedError
