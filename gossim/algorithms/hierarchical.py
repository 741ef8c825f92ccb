from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Count, Probability
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import BetweenExchanges, WithCollective


@declare(Capability.FAST | Capability.STANDARD_GROUP_SIZE)
class Hierarchical(BetweenExchanges, WithCollective):
    """All-reduce within groups and gossip between groups, for clusters with fast links inside each group.

        algorithm: {name: hierarchical, group_size: 4, push_probability: 0.05}

    Use it for machines with several GPUs, or for several sites; the workers that share fast links must have consecutive
    numbers.

    A group has g = `group_size` consecutive workers (0 to g − 1, g to 2g − 1, …). After each step, its members take the
    α-weighted mean of their x and the mean of their mixing weights α. Then, with probability p = `push_probability`,
    each worker halves its α and sends (x, α) to a random worker in another group, which merges the message as in
    `gosgd_push`.

    `compression` applies only to messages between groups. With `local_steps` H, each round starts with H − 1 steps
    without averaging.

    Invariant: Σα = 1, and communication preserves Σ α_m x_m, both including messages in flight. With `compression`, the
    latter holds only in expectation. With `collective.barrier: false`, this holds only between collectives, because
    members receive the mean of α before the mean of x.
    Cost per step: one collective within the group, and on average p parameter vectors to other groups.
    Evidence: unchecked against a source. This combination is gossim's own.
    Source: no known publication; it combines `local_sgd` and `gosgd_push`.
    """

    weighted: ClassVar[bool] = True
    family: ClassVar[str] = "groups"
    waits_for: ClassVar[str] = "its group"
    sends_parameters: ClassVar[bool] = True
    name: Literal["hierarchical"] = "hierarchical"
    group_size: Count
    push_probability: Probability

    @property
    def gathers(self) -> bool:
        return False

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        first = w.index - w.index % self.group_size
        members = range(first, min(first + self.group_size, w.workers))
        group = w.allreduce(self.collective, timeout_s=self.timeout_s, members=members)
        while True:
            for message in w.receive():
                w.merge(message)
            round_ = group.enter(w)
            yield from w.local_steps(self.local_steps - 1)
            gradient = w.gradient()
            yield w.compute()
            w.step(gradient)
            yield group.arrive(round_, w, w.draft(w.row), weighted=True)
            if len(members) < w.workers and w.rng.random() < self.push_probability:
                drawn = int(w.rng.random() * (w.workers - len(members)))
                exchange.push(drawn if drawn < first else drawn + len(members))
