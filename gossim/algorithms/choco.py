from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, AnyCompression, Process, Worker
from gossim.schema import Period, Probability, Timeout


class Choco(Algorithm):
    """CHOCO-SGD: neighbours keep public copies x̂ of each other's parameters, and update them with compressed
    differences.

        algorithm: {name: choco, compression: {name: top_k, fraction: 0.1}, consensus_step: 0.2}

    Use it for gossip with strongly compressed messages. It needs a fixed graph, and tolerates neither failures nor lost
    messages.

    With the compression Q, γ = `consensus_step`, and all x̂ initially 0:

        x_i ← x_i − η ∇L^i(x_i)
        send q_i = Q(x_i − x̂_i) to the neighbours
        x̂_j ← x̂_j + q_j    (for j = i and all senders)
        x_i ← x_i + γ Σ_j W_ij (x̂_j − x̂_i)

    The compression error remains in x_i − x̂_i and is sent later. A worker stores only x̂_i and Σ_j W_ij x̂_j. With H
    local steps per round, the first H − 1 steps involve no averaging.

    Invariant: communication preserves the mean of all x_m. Without compression, this is D-PSGD (adapt then combine)
    with the mixing matrix I + γ(W − I).
    Cost per step: one compressed parameter vector to each neighbour.
    Evidence: official code read. epfml/ChocoSGD (3cb976a) has the same compressed differences and consensus step, in a
    different order.
    Differences: the official code takes the consensus step before it sends, using the previous round's x̂, so its
    iterates differ from gossim's. The official code for deep learning overlaps sending with the next gradient, and the
    code for convex problems starts with x̂ = x⁰.
    Source: Koloskova, Stich, Jaggi 2019, arXiv:1902.00340, algorithm 2.

    Attributes:
        consensus_step: The step size γ with which a worker moves towards its neighbours' public copies. Stronger
            compression needs a smaller γ.
        timeout_s: A timeout in seconds, which has no practical use here, because a timeout only detects failures and
            lost messages. CHOCO-SGD tolerates neither, even with a timeout.
    """

    family = "gossip"
    waits_for = "its neighbours"
    joins_every_round = True
    has_own_state = True
    all_up = True
    all_messages = True
    cannot_skip = "builds public copies from all earlier messages"
    static = True
    composite_messages = "sends differences that its neighbours add up"

    name: Literal["choco"] = "choco"
    compression: AnyCompression
    consensus_step: Probability
    local_steps: Period = 1
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        compress = w.compressor(self.compression)
        public = w.zeros()  # x̂_i
        mixed = w.zeros()  # Σ_j W_ij x̂_j
        while True:
            yield from w.local_steps(self.local_steps)
            change = compress(w.x - public)
            public += change
            mixed += yield from w.gossip(change, timeout_s=self.timeout_s)
            w.x += self.consensus_step * (mixed - public)
