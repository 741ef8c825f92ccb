"""The `Worker` class: the interface in which algorithms are written.

`Worker` inherits from a chain of classes, one per file and concern: `node`, `valued`, `mailbox`, `messaging`,
`rounds`, `rpc`, `recovery`, `computing`, `companion`, `local_steps`, `gradients` and `gossip`.
This file adds peer selection and collectives.

Only the simulator calls `crash`, `come_back`, `begin_alone`, `take_over`, `take_in`, `heard` and `stop_stepping`.
"""

from __future__ import annotations

from collections.abc import Generator, Iterable, Sequence
from functools import cache
from typing import Any

import simpy

from ...cluster.collectives.buckets import Overlap
from ...cluster.collectives.standard import Collective, RingCollective, RingGather
from ...optimizers import Optimizer, OptimizerSettings, optimizer_for
from ...rng import PeerRandom
from ..collectives.base import Averaging
from ..collectives.partial import PartialMean
from ..collectives.registry import AllReduces
from ..collectives.values import MeanCall
from ..state.context import Context
from ..state.protocols import Peers
from ..vectors.values import Scalar, Vector, as_value
from .gossip import Gossiping


@cache
def _ring(kind: type[RingCollective | RingGather], events: bool) -> Collective:
    return kind(events=events)


class Worker(Gossiping):
    """A worker of the simulated cluster, with its parameters x, its mixing weight α and its mailbox.

    Methods that take simulated time either return an event, which the algorithm yields (`yield w.news()`), or are
    generators (`yield from w.compute_gradient()`). All other methods act at the current instant. Algorithms compute
    with immutable vectors, such as `w.x`. The low-level methods take rows: integer handles that must be released.

    Attributes:
        index: The worker's index, from 0 to M − 1.
        row: The row that holds its parameters x.
        alpha: Its mixing weight α, or None if the algorithm is not `weighted`.
        gradients: The number of gradients that it has started.
        rng: Its random number generator. `rng.random()` returns a number in [0, 1).
        version: The version of the server parameters that it last loaded.
        companion: The row of the auxiliary vector x̃, after `accompany`.
        optimizer: Its optimizer, or None in a timing-only run.
        context: The state shared by all nodes, with the run's `seed`, `settings`, `topology` and `message_bytes`.
    """

    def __init__(self, context: Context, index: int, alpha: Any, peers: Peers, allreduces: AllReduces):
        super().__init__(context, index, alpha, peers)
        self.allreduces = allreduces
        self.rng = PeerRandom(context.seed, index)

    @property
    def counts_for(self) -> float:
        """The worker's sample weight: M n_m/n with `problem.weighting: samples`, otherwise 1.

        The worker has n_m of the n training samples.
        """
        counts_for = self.context.counts_for
        return 1.0 if counts_for is None else counts_for[self.index]

    def random_peer(self, round: int | None = None) -> int | None:
        """Return a random neighbour in the topology, drawn from `rng`.

        Args:
            round: The round of a time-varying topology. Defaults to the worker's step count.

        Returns:
            The index of the neighbour, or None if the worker has no neighbour in this round.
        """
        return self.context.topology.random_peer(self.index, self.rng.random(), self.steps if round is None else round)

    def random_peers(self, count: int, round: int | None = None) -> list[int]:
        """Return distinct random neighbours, drawn from `rng`.

        Args:
            count: The number of neighbours. If there are fewer, all are returned.
            round: As for `random_peer`.

        Returns:
            The indices of the neighbours.
        """
        others = self.context.topology.neighbours(self.index, self.steps if round is None else round)
        places: list[int] = []
        for left in range(len(others), max(0, len(others) - count), -1):
            place = int(self.rng.random() * left)  # among those not drawn yet
            for taken in sorted(places):
                place += taken <= place
            places.append(place)
        return [others[place] for place in places]

    def all_mean(
        self, value: Any, *more: Any, timeout_s: float | None = None, collective: Collective | None = None
    ) -> Generator[simpy.Event, Any, Any]:
        """Return the mean of a vector or a scalar over all workers, by an all-reduce. Use `yield from`.

        It waits for every worker that is up, and leaves out those that have failed or finished. A recovering worker
        joins when the others reach the same call. Lost messages are retransmitted.

        Args:
            value: A vector, a scalar or a number. The mean of a number is a scalar.
            *more: Further values, which travel in the same all-reduce. The result is then a tuple.
            timeout_s: The time that the workers take to notice a failure. With None, they notice it at once.
            collective: The collective algorithm. Defaults to a ring, which all-gathers compressed vectors.
        """
        values = [as_value(self.context.leases, item) for item in (value, *more)]
        if self.alone:
            return tuple(values) if more else values[0]
        yield from self._finish_losses()
        if collective is None:
            is_compressed = any(isinstance(item, Vector) and item.size_bytes is not None for item in values)
            ring = RingGather if is_compressed else RingCollective
            collective = _ring(ring, self.context.network.settings.has_jitter_or_loss)
        own, *further = [item.lease() for item in values]
        scalars = tuple([isinstance(item, Scalar) for item in values])
        sites = self.context.call_sites
        site = None if sites is None else sites.here(self)
        call = MeanCall(own.row, further, scalars, sum(map(self.size_of, values)), collective, site)
        self.is_at_barrier = sites is not None
        self.context.watches.changed(self.index)
        try:
            mean = yield from self.allreduces.of_values().mean(self, call, timeout_s or 0.0)
        finally:
            self.is_at_barrier = False
        lease = own if mean is None else self.context.leases.adopt(mean)
        if sites is not None or self.context.finished_workers:
            yield from self._pause_if_isolated(range(self.workers), call.size_bytes)
        pairs = zip((lease, *call.more), scalars, strict=True)
        means = [(Scalar if is_scalar else Vector).stored_in(each) for each, is_scalar in pairs]
        return tuple(means) if more else means[0]

    def allreduce(
        self,
        collective: Collective,
        backup: int = 0,
        reduction_s_per_byte: float = 0.0,
        timeout_s: float | None = None,
        members: Sequence[int] | None = None,
        overlap: Overlap | None = None,
    ) -> Averaging:
        """Return the all-reduce of a group of workers. All members get the same `Averaging` object.

        In each round, call its `enter`, and then yield the event that its `arrive` returns.

        Args:
            collective: The collective algorithm, which determines the duration.
            backup: The number of slowest members that are not waited for.
            reduction_s_per_byte: The time that the summation takes per byte.
            timeout_s: A round closes at most this long after its first arrival. With None, it waits for all members.
            members: The indices of the participating workers. Defaults to all workers.
            overlap: How the all-reduce overlaps with the preceding gradient. If given, call `computes` on the result
                when that gradient starts.
        """
        return self.allreduces.among(
            tuple(range(self.workers)) if members is None else tuple(members),
            collective,
            backup=backup,
            reduction_s_per_byte=reduction_s_per_byte,
            timeout_s=timeout_s,
            overlap=overlap,
        )

    def partial_allreduce(self, collective: Collective, majority: bool, size_bytes: int | None = None) -> PartialMean:
        """Return an all-reduce that does not wait for all workers. All workers get the same object.

        Contribute a gradient with `yield group.bring(w, gradient)`. At the end of each round, every worker takes a step
        with the sum of the contributed gradients divided by M.

        Args:
            collective: The collective algorithm, which determines the duration.
            majority: Whether a random worker starts each round; otherwise the first to arrive does.
            size_bytes: The transmitted size of a row. Defaults to that of a full parameter vector.
        """
        return self.allreduces.partial(collective, majority, size_bytes)

    def find_group(
        self, size: int, lead: int | None, collective: Collective, timeout_s: float | None = None
    ) -> simpy.Event:
        """Join a random group, formed from workers that are not in one. Use `yield`; this takes no simulated time.

        Args:
            size: The number of workers in a group.
            lead: Workers more than this many rounds behind the caller are not assigned to a group. With None, there is
                no limit.
            collective: The collective algorithm, which determines the duration of the group's average.
            timeout_s: A round closes at most this long after its first arrival. With None, it waits for all members.

        Returns:
            An event whose value is the all-reduce of the group. The worker belongs to it until it calls `leave_group`.
        """
        self.activity.enter("waiting")
        return self.allreduces.groups.ask(self, size, lead, collective, timeout_s)

    def leave_group(self) -> None:
        """Leave the group that `find_group` assigned."""
        self.allreduces.groups.leave(self)

    def checkpoint(self) -> Iterable[simpy.Event]:
        """Mark the point between two rounds at which the scenario's `restart` saves and loads. Use `yield from`."""
        return self.context.restarts.between_rounds(self) if self.context.restarts else ()

    def take(self, row: int) -> None:
        """Set x ← `row`, and release the row."""
        self.combine(self.row, (1.0, row))
        self.drop(row)

    def server(self) -> int:
        """Return the index of the algorithm's server, for `ask`. A run with one worker has no server."""
        return self.workers

    def optimizer_on(self, row: int, settings: OptimizerSettings, every: int = 1) -> Optimizer | None:
        """Return an additional optimizer that updates `row`, or None in a timing-only run.

        Its state is lost when the worker fails. To continue a step-based schedule after a failure, pass `at` to its
        `step`. It is expected to take one step for `every` local steps, which matters for a schedule in epochs.
        """
        if not self.optimizer:
            return None
        context = self.context
        own = context.recipe.in_steps(settings.of_worker(self.index), every)
        optimizer = optimizer_for(own, context.program, row, context.clock, context.recipe.shapes)
        self.drafts.update(dict.fromkeys(optimizer.rows))
        return optimizer
