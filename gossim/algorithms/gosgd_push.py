from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, NoCompression, Process, Quantization, Settings, Worker, overload_cautions
from gossim.schema import Period, Probability


class GoSGDPush(Algorithm):
    """GoSGD: with probability p, a worker sends its parameters and half of its mixing weight to a random peer.

        algorithm: {name: gosgd_push, push_probability: 0.05}

    Use it when no worker should ever wait, as with stragglers. It does not use a server. A larger p keeps the workers
    closer together, but causes more traffic.

    After each step, a worker pushes with probability p = `push_probability`. In a push, the sender s halves its weight
    α_s, and sends (x_s, α_s) to a receiver r. The receiver merges the message before it computes its next gradient:

        x_r ← (α_r x_r + α_s x_s) / (α_r + α_s)
        α_r ← α_r + α_s

    Workers never wait. With `local_steps: H`, they send and merge only after every H-th step.

    Weight in flight takes no gradient steps. Even on free links, a message waits until its receiver has finished the
    current step. If a share f of the weight is in messages, the mean model moves as if the learning rate were 1 − f
    times as high. A larger p can therefore end at a higher loss, unless you tune the learning rate for each p.

    Invariant: the mixing weights α sum to 1, and communication preserves Σ α_m x_m. Both sums include messages in
    flight. With `compression`, Σ α_m x_m is preserved only in expectation.
    Cost per step: on average p parameter vectors.
    Evidence: independent implementation read. uoguelph-mlrg/Theano-MPI (4bf0ebc) has the same initial weights, halving,
    merge and choice of peers.
    Differences: that implementation merges before it pushes, and its sender blocks until the peer receives.
    Source: Blot, Picard, Cord, Thome, arXiv:1611.09726 and arXiv:1804.01852.

    Attributes:
        push_probability: The probability p that a worker sends to a random peer after a step, or after every H-th step
            with `local_steps`.
        local_steps: The number H of steps between two chances to send and merge. You can also give it in epochs, as in
            `2 epochs`.
    """

    family = "gossip"
    weighted = True
    sends_parameters = True

    name: Literal["gosgd_push"] = "gosgd_push"
    push_probability: Probability
    local_steps: Period = 1
    compression: Quantization = NoCompression()

    def worker(self, w: Worker) -> Process:
        while True:
            for message in w.receive():
                w.merge(message)  # x ← (αx + α'x')/(α + α'), α ← α + α'
            if (yield from w.local_steps_until(self.push_probability, every=self.local_steps)):
                peer = w.random_peer(round=w.steps // self.local_steps)
                if peer is not None:
                    w.alpha /= 2
                    w.send(peer, w.compress(w.x, self.compression), alpha=w.alpha)

    def cautions(self, settings: Settings) -> list[str]:
        return overload_cautions(self, settings, self.push_probability)
