from __future__ import annotations

from typing import ClassVar, Literal

from ..cluster.topology import WeightUse
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import BetweenExchanges, InRounds


@declare(Capability.FAST)
class SGP(BetweenExchanges, InRounds):
    """Stochastic gradient push: D-PSGD with push-sum averaging, for directed and time-varying graphs.

        algorithm: {name: sgp}

    Use it for gossip in rounds on a directed or changing graph, where W need not be doubly stochastic; every round
    waits for the in-neighbours.

    Each worker holds a numerator u_i and a weight w_i (recorded as α_i = w_i/M). Its parameters are x_i:

        u_i ← u_i − η ∇L^i(x_i)
        u_i ← Σ_j P_ij u_j;  w_i ← Σ_j P_ij w_j
        x_i = u_i/w_i

    P_ij = 1/(d_j + 1) if i is j or one of its d_j out-neighbours in this round. In terms of x, this is a step of size
    η/w_i followed by a w-weighted mean. With `problem.weighting: samples`, the step is scaled by M n_i/n, where worker
    i has n_i of the n samples. With `local_steps` H, each round starts with H − 1 steps without averaging. If the
    topology gives the weights, P is its matrix, whose columns must sum to 1.

    Invariant: Σα = 1, and communication preserves Σ α_m x_m, both including messages in flight. With `compression`, the
    latter holds only in expectation. On an undirected regular graph, this is D-PSGD (adapt then combine).
    Cost per step: one parameter vector to each out-neighbour.
    Evidence: official code read. facebookresearch/stochastic_gradient_push (e682064) also evaluates the gradient at
    u/w, applies it to u, and then mixes with weights 1/(d + 1).
    Source: Assran et al. 2019, arXiv:1811.10792, algorithm 1.
    """

    weighted: ClassVar[bool] = True
    counts_samples: ClassVar[bool] = True
    waits_for: ClassVar[str] = "its in-neighbours"
    uses_weights: ClassVar[WeightUse] = "push_sum"
    name: Literal["sgp"] = "sgp"

    def unfit_topology(self, settings: Settings) -> str | None:
        return None

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        while True:
            for _ in range(self.local_steps):
                gradient = w.gradient()
                yield w.compute()
                w.step(gradient, scale=w.counts_for / (w.workers * float(w.alpha)))
            exchange.spread(w.neighbours(), w.round)
            for message in (yield from w.gather(w.weights(), self.timeout_s)):
                w.merge(message)
            w.round += 1
