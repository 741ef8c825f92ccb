from __future__ import annotations

from typing import Literal

from ..errors import RunError
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._aggregation import AnyAggregate, Mean
from ._base import Process
from ._exchange import ParameterExchange
from ._families import BetweenExchanges, InRounds

MANY_LINKS = 10**5
"""The number of links above which building the graph only for a warning takes too long."""


@declare(Capability.FAST)
class DPSGD(BetweenExchanges, InRounds):
    """D-PSGD (decentralized SGD): in every round, each worker averages with its neighbours, weighted by a mixing matrix
    W.

        algorithm: {name: dpsgd}

    Use it as the baseline of synchronous gossip on the graph that `topology` gives; every round waits for the
    neighbours.

    - `order: combine_then_adapt`, as published: x_i ← Σ_j W_ij x_j − η ∇L^i(x_i). The parameters are sent while the
      gradient is computed.
    - `order: adapt_then_combine`: x_i ← Σ_j W_ij (x_j − η ∇L^j(x_j)).

    A worker waits only for its neighbours, but they wait for theirs, so a delay spreads through the graph.

    With `local_steps` H, each round starts with H − 1 steps without averaging. With adapt then combine, this is local
    D-SGD (Koloskova et al. 2020, arXiv:2003.10422).

    With `timeout_s`, a round goes on without a message that was lost, and W_ij is added to W_ii. The columns of that
    round's matrix then do not sum to 1, so the mean changes.

    `aggregate` replaces Σ_j W_ij x_j by a rule that resists faulty workers. `median` and `trimmed_mean` are taken in
    each coordinate over the worker and its neighbours, and ignore W. `clipping` is x_i + Σ_j W_ij clip(x_j − x_i); with
    adapt then combine, this is ClippedGossip (He, Karimireddy, Jaggi 2022, arXiv:2202.01545).

    Invariant: averaging preserves the mean of all x_m, because W is doubly stochastic. So does clipping if W is
    symmetric, but the median and the trimmed mean do not. With one worker, this is plain SGD.
    Cost per step: one parameter vector to each neighbour, with any `aggregate`.
    Evidence: independent implementation run. The iterates of the two orders match `dpgm` and `prox_aac` of tvopt 0.2.7.
    The three robust rules match the aggregators of epfml/byzantine-robust-decentralized-optimizer (5387d60).
    Source: Lian et al. 2017, arXiv:1705.09056, algorithm 1.
    """

    name: Literal["dpsgd"] = "dpsgd"
    order: Literal["combine_then_adapt", "adapt_then_combine"] = "combine_then_adapt"
    aggregate: AnyAggregate = Mean()

    def unfit_topology(self, settings: Settings) -> str | None:
        if self.aggregate.is_weighted:
            return super().unfit_topology(settings)
        if not self.aggregate.keeps_any_of(settings.workers):
            return f"aggregate = {self.aggregate.name}: would discard all {settings.workers} workers; lower trim"
        reason = settings.topology.unfit_weights(settings.workers, "none")
        return reason and f"aggregate = {self.aggregate.name}: {reason}"

    def cautions(self, settings: Settings) -> list[str]:
        return [*super().cautions(settings), *self._too_few_neighbours(settings)]

    def _too_few_neighbours(self, settings: Settings) -> list[str]:
        workers = settings.workers
        if self.aggregate.keeps_any_of(1) or not 0 < workers * self.peers_each(settings) <= MANY_LINKS:
            return []
        try:
            graph = settings.topology.build(workers, 0)
        except RunError:  # a random graph is disconnected with this seed, which the run may not use
            return []
        few = sum(not self.aggregate.keeps_any_of(1 + len(graph.weights(worker, 0))) for worker in range(workers))
        rule = "have too few neighbours for aggregate.trim, so they take the median instead"
        return [f"{few:,} of {workers:,} workers {rule}"] if few else []

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        combine_first = self.order == "combine_then_adapt"
        while True:
            yield from w.local_steps(self.local_steps - 1)
            if combine_first:
                exchange.tell(w.row)
            gradient = w.gradient()
            yield w.compute()
            if not combine_first:
                w.step(gradient)
                exchange.tell(w.row)
            if self.aggregate.is_robust:
                yield from exchange.aggregate_in(self.aggregate, self.timeout_s)
            else:
                yield from exchange.mix_in(self.timeout_s)
            if combine_first:
                w.step(gradient)
            w.round += 1
