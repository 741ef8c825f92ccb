from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, Message, NoCompression, Process, Quantization, Reply, Worker
from gossim.schema import Period, Probability, Timeout


class GoSGDPull(Algorithm):
    """GoSGD, pull variant: with probability p, a worker fetches a random peer's parameters, and takes half of that
    peer's mixing weight.

        algorithm: {name: gosgd_pull, pull_probability: 0.05}

    Use it for asynchronous gossip in which each worker fetches parameters when it wants them. A worker waits for each
    reply, so set `timeout_s` if workers can fail or replies can be lost.

    After each step, with probability p = `pull_probability`, worker i chooses a peer j:

        α_j ← α_j/2
        x_i ← (α_i x_i + α_j x_j) / (α_i + α_j)
        α_i ← α_i + α_j

    Worker j replies immediately, even while it computes. Worker i waits for the reply, for at most `timeout_s` if that
    key is set. If the reply arrives after the timeout, worker i merges the reply before computing its next gradient.
    With `local_steps: H`, a worker can pull only after every H-th step.

    Invariant: the mixing weights α sum to 1, and communication preserves Σ α_m x_m. Both sums include messages in
    flight. With `compression`, Σ α_m x_m is preserved only in expectation.
    Cost per step: on average p parameter vectors. For each pull, the worker waits for one round trip and the transfer.
    Evidence: pseudo-code run. Given the same gradients, peers and order, a literal NumPy loop of the pseudo-code in the
    authors' slides ends with the same x and α as gossim. Differences: the slides do not say whether a worker may choose
    itself as the peer; in gossim, it never does.
    Source: Blot, Picard, Cord, Thome, slides of March 2017.

    Attributes:
        pull_probability: The probability p that a worker pulls from a random peer after a step, or after every H-th
            step with `local_steps`.
        local_steps: The number H of steps between two chances to pull. You can also give it in epochs, as in `2
            epochs`.
    """

    family = "gossip"
    waits_for = "the answer"
    weighted = True
    sends_parameters = True

    name: Literal["gosgd_pull"] = "gosgd_pull"
    pull_probability: Probability
    local_steps: Period = 1
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        while True:
            for late_reply in w.receive():
                w.merge(late_reply)
            if (yield from w.local_steps_until(self.pull_probability, every=self.local_steps)):
                peer = w.random_peer(round=w.steps // self.local_steps)
                if peer is not None and (reply := (yield w.pull(peer, self.timeout_s))):
                    w.merge(reply)  # x ← (αx + α'x')/(α + α'), α ← α + α'

    def give_half(self, other: Worker, message: Message | None, reply: Reply) -> None:
        """Handle `w.pull` on the peer: reply with its parameters and half of its mixing weight."""
        other.alpha /= 2
        reply(other.compress(other.x, self.compression), alpha=other.alpha)
