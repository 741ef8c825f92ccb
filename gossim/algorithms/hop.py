from __future__ import annotations

from typing import ClassVar, Literal

from ..cluster.topology import WeightUse
from ..schema.fields import Count, Index
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import BetweenExchanges, InRounds


@declare(Capability.FAST)
class Hop(BetweenExchanges, InRounds):
    """Hop: D-PSGD in which a worker skips its `backup` slowest neighbours, but stays within a bounded number of rounds
    of each.

        algorithm: {name: hop, backup: 1, gap: 4}

    Use it for gossip in rounds when workers are slow only at times, because a worker that is always slow still sets the
    pace; it needs a fixed undirected graph.

    In round r, worker i sends x_i and computes g = ∇L^i(x_i). Once at most `backup` of its neighbours' messages are
    missing, it averages over itself and the received x_j:

        x_i ← Σ_j W_ij x_j / Σ_j W_ij − η g

    It starts round r + 1 when all neighbours have started round r + 1 − k, where k = `gap`.

    Messages that arrive simultaneously with the last required one are included. Later messages of that round are
    discarded, but still report their sender's progress. With `local_steps` H, each round starts with H − 1 steps
    without averaging.

    Invariant: neighbours are at most k rounds apart. With `backup: 0`, this is `dpsgd` (combine then adapt). With one
    worker, this is plain SGD.
    Cost per step: one parameter vector to each neighbour.
    Evidence: unchecked against a source. The implementation, its test and this description were written from memory of
    the paper.
    Differences: gossim omits bounded staleness and skipped iterations, and tracks progress by messages instead of
    tokens.
    Source: Luo, Lin, Zhuo, Qian 2019, arXiv:1902.01064, backup workers and token queues.
    """

    undirected: ClassVar[bool] = True
    waits_for: ClassVar[str] = "all but its slowest neighbours"
    static: ClassVar[bool] = True
    uses_weights: ClassVar[WeightUse] = "convex"
    name: Literal["hop"] = "hop"
    backup: Index = 1
    gap: Count = 4

    def unfit(self, settings: Settings) -> str | None:
        if settings.workers > 1 and self.backup >= settings.workers:
            return f"backup = {self.backup}: must be below the number of workers, {settings.workers}"
        return super().unfit(settings)

    def unfit_topology(self, settings: Settings) -> str | None:
        if not settings.topology.is_static:
            return (
                f"the topology '{settings.topology.name}' changes from round to round, but gap needs fixed neighbours"
            )
        return super().unfit_topology(settings)

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        weights = w.weights()
        self_weight = 1 - sum(weights.values())
        w.follow()
        while True:
            yield from w.local_steps(self.local_steps - 1)
            exchange.tell(w.row)
            gradient = w.gradient()
            yield w.compute()
            mixed = yield from w.mix(self.timeout_s, missing=self.backup)
            total = self_weight + sum(weight for weight, _ in mixed) if len(mixed) < len(weights) else 1.0
            exchange.average(w.row, [(weight / total, message) for weight, message in mixed])
            w.use_up_all(mixed)
            w.step(gradient)
            w.round += 1
            yield from w.let_catch_up(weights, self.gap, self.timeout_s)
