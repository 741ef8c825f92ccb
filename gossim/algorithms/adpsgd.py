from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, Message, NoCompression, PairAverage, Process, Quantization, Reply, Worker
from gossim.schema import Period, Timeout


class ADPSGD(Algorithm):
    """AD-PSGD: in every step, a worker averages with one random neighbour while it computes its gradient.

        algorithm: {name: adpsgd}

    Use it when workers differ in speed and should not wait for each other's gradients. It needs an undirected graph.

    For worker i and a random neighbour j:

        g ← ∇L^i(x_i)
        x_i, x_j ← (x_i + x_j)/2    (while g is being computed)
        x_i ← x_i − η g

    The neighbour replies immediately, even while it computes, so there is no deadlock. When the request arrives, the
    neighbour moves x_j halfway towards x_i, and replies with its previous x_j. Worker i then adds (x_j − x_i)/2 to its
    parameters, where x_i is the value that it sent. A request can reach a worker that is itself waiting for a reply.
    gossim corrects for such overlapping exchanges, so that two workers that ask each other at the same time both end at
    their mean. The class `PairAverage` has the details.

    If the reply takes longer than `timeout_s`, the worker continues training, and applies the reply later. The worker
    sends no further request until the reply has arrived, or until the request or the reply is lost. With
    `local_steps: H`, a worker sends a request in every H-th step, but replies at any time. If the workers start from
    different parameters, a worker sends no request during its first step.

    Invariant: averaging preserves the mean of all x_m, including messages in flight. If a reply is lost, only the
    neighbour is updated.
    Cost per step: one parameter vector in each direction.
    Evidence: independent implementation read. facebookresearch/stochastic_gradient_push (e682064) also averages pairs
    with weight ½ and applies the stale gradient to the averaged parameters.
    Differences: that implementation gossips continuously in the background, not once per gradient. In the paper,
    averaging is atomic; in gossim, it is atomic only if messages take no time.
    Source: Lian et al. 2018, arXiv:1710.06952, algorithm 1.

    Attributes:
        timeout_s: The time in seconds after which a worker continues without its neighbour's reply. A late reply is
            applied when it arrives.
    """

    family = "gossip"
    waits_for = "the answer, if slower than a gradient"
    sends_parameters = True
    undirected = True

    name: Literal["adpsgd"] = "adpsgd"
    local_steps: Period = 1
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        pair = w.state(PairAverage)
        problem = w.settings.problem
        starts_differ = problem is not None and problem.starts_differ
        while True:
            yield from w.local_steps(self.local_steps - 1)
            pair.settle()
            peer = w.random_peer(round=w.steps // self.local_steps)
            if peer is None or pair.sent is not None or (starts_differ and not w.steps):
                w.step((yield from w.compute_gradient()))
            else:
                yield from self.step_with(w, pair, peer)

    def step_with(self, w: Worker, pair: PairAverage, peer: int) -> Process:
        """Take a step, and average with a neighbour while its gradient is computed. Use `yield from`."""
        pair.sent = w.compress(w.x, self.compression)
        asked = w.ask(peer, "average", pair.sent, self.timeout_s, by_lot=False)
        computing = w.compute_gradient(wait=False)
        yield from w.answered(asked, computing)
        pair.settle()  # x ← x + (reply − sent)/2
        w.step((yield from computing))

    def average(self, other: Worker, message: Message, reply: Reply) -> None:
        """Handle a request on the neighbour: reply with its x, then move it halfway towards the sender's."""
        other.state(PairAverage).answer(message, reply, self.compression)
