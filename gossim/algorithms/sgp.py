from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, NoCompression, Process, Quantization, Worker
from gossim.schema import Period, Timeout


class SGP(Algorithm):
    """Stochastic gradient push: D-PSGD with push-sum averaging, for directed and time-varying graphs.

        algorithm: {name: sgp}

    Use it for synchronous gossip on a directed or changing graph. Its mixing matrix does not have to be doubly
    stochastic. Every round waits for the in-neighbours.

    The parameters of worker i are the ratio of a vector u_i and a weight w_i. The worker's mixing weight in gossim's
    tables is α_i = w_i/M. With the mixing matrix P, each step is:

        u_i ← u_i − η ∇L^i(x_i)
        u_i ← Σ_j P_ij u_j;  w_i ← Σ_j P_ij w_j
        x_i = u_i/w_i

    Each worker j divides u_j and w_j equally among itself and its d_j out-neighbours. The nonzero entries of P are
    therefore P_ij = 1/(d_j + 1). In effect, x_i takes a gradient step of size η/w_i. Worker i then takes a weighted
    average of x_i and the senders' parameters. The weight of sender j in this average is proportional to P_ij w_j. With
    `problem.weighting: samples`, the step is scaled by M n_i/n, where worker i has n_i of the n samples. With H local
    steps per round, the first H − 1 steps involve no averaging. If the topology specifies its own weights, P is the
    topology's matrix, whose columns must sum to 1.

    Invariant: the mixing weights α sum to 1, and communication preserves Σ α_m x_m. Both sums include messages in
    flight. With `compression`, Σ α_m x_m is preserved only in expectation. On an undirected regular graph, this is
    D-PSGD (adapt then combine).
    Cost per step: one parameter vector to each out-neighbour.
    Evidence: official code read. facebookresearch/stochastic_gradient_push (e682064) also evaluates the gradient at
    u/w, applies it to u, and then mixes with weights 1/(d + 1).
    Source: Assran et al. 2019, arXiv:1811.10792, algorithm 1.
    """

    family = "gossip"
    waits_for = "its in-neighbours"
    joins_every_round = True
    weighted = True
    counts_samples = True
    sends_parameters = True
    uses_weights = "push_sum"

    name: Literal["sgp"] = "sgp"
    local_steps: Period = 1
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        while True:
            for _ in range(self.local_steps):
                w.step((yield from w.compute_gradient()), scale=w.counts_for / (w.workers * float(w.alpha)))
            w.spread(w.neighbours(), w.round, w.compress(w.x, self.compression))  # sends x with a share of α to each
            for message in (yield from w.gather(w.weights(), self.timeout_s)):
                w.merge(message)
            w.round += 1
