"""What a worker can do: the methods in which algorithms are written.

A worker is built up in layers, one file each. `Worker` has the methods of all of them.

| methods | where |
|---|---|
| `random_peer`, `random_peers`, `server`, `take`, `checkpoint`, `optimizer_on` | here |
| `allreduce`, `partial_allreduce`, `find_group`, `leave_group` | here |
| `local_steps`, `local_steps_until` | `gossim.sim.nodes.local_steps.WithLocalSteps` |
| `gradient`, `compute`, `compute_unless_newer`, `wait`, `step` | `gossim.sim.nodes.computing.Computing` |
| `count_step`, `give_back` | `gossim.sim.nodes.computing.Computing` |
| `accompany`, `flow`, `step_both`, `move_both` | `gossim.sim.nodes.companion.WithCompanion` |
| `ask`, `answered`, `pull` | `gossim.sim.nodes.rpc.Asking` |
| `tell`, `gather`, `mix`, `mix_in`, `expect`, `gathered` | `gossim.sim.nodes.rounds.Rounds` |
| `follow`, `let_catch_up` | `gossim.sim.nodes.rounds.Rounds` |
| `push`, `spread`, `post`, `receive`, `news`, `merge`, `average` | `gossim.sim.nodes.messaging.Messaging` |
| `halved`, `use_up_all`, `neighbours`, `weights`, `accept`, `adopt` | `gossim.sim.nodes.messaging.Messaging` |
| `draft`, `drop`, `combine`, `apply`, `pack`, `use_up`, `discard` | `gossim.sim.nodes.node.Node` |

Only the cluster calls these methods, never an algorithm: `crash`, `come_back`, `begin_alone`, `take_over`
(`gossim.sim.nodes.recovery`), `take_in`, `heard` and `stop_stepping`.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import simpy

from ...cluster.buckets import Overlap
from ...cluster.collectives import Collective
from ...optimizers import Optimizer, OptimizerSettings, optimizer_for
from ...rng import PeerRandom
from ..collectives.base import Averaging
from ..collectives.partial import PartialMean
from ..collectives.registry import AllReduces
from ..state.context import Context
from ..state.protocols import Peers
from .local_steps import WithLocalSteps


class Worker(WithLocalSteps):
    """A worker of the simulated cluster, with its parameters x, its weight α and its mailbox.

    Methods that take simulated time either return an event, which the algorithm yields (`yield w.compute()`), or are
    generators (`yield from w.local_steps(4)`). All other methods act at the current instant. The table in
    `gossim.sim.nodes.worker` says in which file each method is.

    Attributes:
        index: Its number, from 0.
        row: The number of the row with its parameters x.
        alpha: Its weight; None without weights.
        steps: The number of steps that it has taken.
        gradients: The number of gradients that it has begun.
        round: The number of its round, which the algorithm counts.
        rng: Its own random numbers; `rng.random()` is in [0, 1).
        now_s: The simulated time, in seconds.
    """

    def __init__(self, context: Context, index: int, alpha: Any, peers: Peers, allreduces: AllReduces):
        super().__init__(context, index, alpha, peers)
        self.allreduces = allreduces
        self.rng = PeerRandom(context.seed, index)

    @property
    def counts_for(self) -> float:
        """M n_m/n if workers count by the number n_m of their own samples (`problem.weighting`), otherwise 1."""
        counts_for = self.context.counts_for
        return 1.0 if counts_for is None else counts_for[self.index]

    def random_peer(self, round: int | None = None) -> int | None:
        """Return a random neighbour in the topology, drawn with this worker's own random numbers.

        Args:
            round: The round of a topology that changes; by default the number of steps that the worker has taken.

        Returns:
            The number of the neighbour, or None if it has no neighbour in this round.
        """
        return self.context.topology.random_peer(self.index, self.rng.random(), self.steps if round is None else round)

    def random_peers(self, count: int, round: int | None = None) -> list[int]:
        """Return different random neighbours, drawn with this worker's own random numbers.

        Args:
            count: The number of neighbours; all of them if there are fewer.
            round: As for `random_peer`.

        Returns:
            The numbers of the neighbours.
        """
        others = self.context.topology.neighbours(self.index, self.steps if round is None else round)
        places: list[int] = []
        for left in range(len(others), max(0, len(others) - count), -1):
            place = int(self.rng.random() * left)  # among those not drawn yet
            for taken in sorted(places):
                place += taken <= place
            places.append(place)
        return [others[place] for place in places]

    def allreduce(
        self,
        collective: Collective,
        backup: int = 0,
        reduction_s_per_byte: float = 0.0,
        timeout_s: float | None = None,
        members: Sequence[int] | None = None,
        overlap: Overlap | None = None,
    ) -> Averaging:
        """Return an all-reduce, the same object for each of its members. Yield the event that its `arrive` returns.

        Args:
            collective: The collective, which determines how long it takes.
            backup: The number of members, the last to arrive, that are not waited for.
            reduction_s_per_byte: The time to add up a byte.
            timeout_s: How long to wait for members that are down. None: forever.
            members: The numbers of the workers that take part; by default all.
            overlap: How it overlaps with the gradient before it. The worker must then call `computes` when that
                gradient begins.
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
        """Return the partial all-reduce of all workers, the same object for each. Yield the event that its `bring`
        returns.

        Args:
            collective: The collective, which determines how long it takes.
            majority: Whether a random worker starts each round; otherwise the first to arrive does.
            size_bytes: The size of the rows, if they are not whole vectors.
        """
        return self.allreduces.partial(collective, majority, size_bytes)

    def find_group(
        self, size: int, lead: int | None, collective: Collective, timeout_s: float | None = None
    ) -> simpy.Event:
        """Get a random group to average with, formed of workers that have none. Use `yield`; this takes no time.

        Args:
            size: The number of workers in a group.
            lead: Workers that are more than this many rounds behind the one that asks get no group. None: all do.
            collective: The collective of the group, which determines how long its average takes.
            timeout_s: How long to wait for members that are down. None: forever.

        Returns:
            An event whose value is the all-reduce of the group. The worker belongs to it until it calls `leave_group`.
        """
        self.activity.enter("waiting")
        return self.allreduces.groups.ask(self, size, lead, collective, timeout_s)

    def leave_group(self) -> None:
        """Leave the group."""
        self.allreduces.groups.leave(self)

    def checkpoint(self) -> Iterable[simpy.Event]:
        """Mark the place between two rounds at which a job that `restart`s saves and loads. Use `yield from`."""
        return self.context.restarts.between_rounds(self) if self.context.restarts else ()

    def take(self, row: int) -> None:
        """Take over the parameters in a row: x ← `row`. The row is dropped."""
        self.combine(self.row, (1.0, row))
        self.drop(row)

    def server(self) -> int:
        """Return the number of the algorithm's server, for `ask`. If there is only one worker, there is no server."""
        return self.workers

    def optimizer_on(self, row: int, settings: OptimizerSettings) -> Optimizer | None:
        """Return another optimizer, for a row that the algorithm holds, or None in a run without gradients.

        It is lost with the worker's process. For a schedule by steps that goes on, pass `at` to its `step`.
        """
        if not self.optimizer:
            return None
        optimizer = optimizer_for(settings.of_worker(self.index), self.context.program, row, self.context.clock)
        self.drafts.update(dict.fromkeys(optimizer.rows))
        return optimizer
