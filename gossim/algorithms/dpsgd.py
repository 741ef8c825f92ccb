from __future__ import annotations

from typing import Literal

from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import BetweenExchanges, InRounds


@declare(Capability.FAST)
class DPSGD(BetweenExchanges, InRounds):
    """D-PSGD (decentralized SGD): in every round, each worker averages with its neighbours, weighted by a mixing matrix
    W.

    - `order: combine_then_adapt`, as published: x_i ← Σ_j W_ij x_j − η ∇L^i(x_i). The parameters are sent while the
      gradient is computed.
    - `order: adapt_then_combine`: x_i ← Σ_j W_ij (x_j − η ∇L^j(x_j)).

    A worker waits only for its neighbours, but they wait for theirs, so a delay spreads through the graph.

    With `local_steps` H, each round starts with H − 1 steps without averaging. With adapt then combine, this is local
    D-SGD (Koloskova et al. 2020, arXiv:2003.10422).

    Invariant: averaging preserves the mean of all x_m, because W is doubly stochastic. With one worker, this is plain
    SGD.
    Cost per step: one parameter vector to each neighbour.
    Evidence: independent implementation run. The iterates of the two orders match `dpgm` and `prox_aac` of tvopt 0.2.7.
    Source: Lian et al. 2017, arXiv:1705.09056, algorithm 1.
    """

    name: Literal["dpsgd"] = "dpsgd"
    order: Literal["combine_then_adapt", "adapt_then_combine"] = "combine_then_adapt"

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
            yield from exchange.mix_in(self.timeout_s)
            if combine_first:
                w.step(gradient)
            w.round += 1
