from __future__ import annotations

from typing import Literal

from gossim.algorithms import (
    Algorithm,
    NoCompression,
    Process,
    Quantization,
    Settings,
    Vector,
    Worker,
    overload_cautions,
    stored_copy_cautions,
)
from gossim.schema import Period


class SWIFT(Algorithm):
    """SWIFT: wait-free gossip in which a worker averages with the latest parameters received from each neighbour.

        algorithm: {name: swift}

    Use it for gossip in which no worker waits. Each worker must store a copy of each neighbour's parameters. It needs a
    fixed graph.

    Each step is:

        g = ∇L^i(x_i)
        send x_i to the neighbours
        x_i ← W_ii x_i + Σ_j W_ij x̂_j − η g

    The sum runs over the neighbours, and x̂_j is the newest copy that has arrived from neighbour j. At the start,
    worker i initializes every x̂_j with its own parameters. It does so again when it recovers from a crash. The stale
    copy x̂_j of a slow or failed neighbour keeps its weight W_ij in the average, which slows the other workers'
    progress. With `local_steps: H`, workers send and average in every H-th step.

    By default, a worker sends x_i after computing the gradient, as in the official code. With `order: send_first`, it
    sends x_i before computing the gradient, so its neighbours receive x_i one step earlier. The two orders give
    different results, especially on non-IID data.

    Invariant: if all parameters are equal, averaging leaves them unchanged. Averaging does not preserve the mean of all
    x_m. With one worker, this is plain SGD.
    Cost per step: one parameter vector to each neighbour. A worker also stores one vector per neighbour.
    Evidence: official code read. umd-huang-lab/SWIFT (a991074) also sends after the gradient, and then averages with
    stored copies of its neighbours' parameters. We did not check whether the paper uses this order.
    Differences: the official code also sends x in steps without averaging. gossim takes W from the topology; the
    official weights equal `metropolis_hastings` on regular graphs.
    Source: Bornstein et al. 2022, arXiv:2210.14026.

    Attributes:
        order: Whether a worker sends its parameters after it has computed its gradient (`gradient_first`), or before
            (`send_first`).
    """

    family = "gossip"
    has_own_state = True
    sends_parameters = True
    static = True

    name: Literal["swift"] = "swift"
    order: Literal["gradient_first", "send_first"] = "gradient_first"
    local_steps: Period = 1
    compression: Quantization = NoCompression()

    def worker(self, w: Worker) -> Process:
        copies = dict.fromkeys(w.weights(), w.x)
        sent_at = dict.fromkeys(copies, -1)
        while True:
            yield from w.local_steps(self.local_steps - 1)
            yield from self.averaging_step(w, copies, sent_at)

    def averaging_step(self, w: Worker, copies: dict[int, Vector], sent_at: dict[int, int]) -> Process:
        """Send x, update the copies x̂_j and their times, and take a step that averages with them. Use `yield from`."""
        if self.order == "send_first":
            sent = self.broadcast(w)
        gradient = yield from w.compute_gradient(counts=False)
        if self.order == "gradient_first":
            sent = self.broadcast(w)
        for message in reversed(w.receive()):
            if message.sent > sent_at[message.sender]:  # messages may overtake each other
                sent_at[message.sender] = message.sent
                copies[message.sender] = message.vectors[0]
        weights = w.weights()
        w.x = sum((weights[peer] * copies[peer] for peer in weights), w.x - sum(weights.values()) * sent)
        w.step(gradient)
        w.count_step()

    def broadcast(self, w: Worker) -> Vector:
        """Send x, or its quantized copy, to all neighbours, and return it."""
        sent = w.compress(w.x, self.compression)
        for peer in w.neighbours():
            w.send(peer, sent)
        return sent

    def cautions(self, settings: Settings) -> list[str]:
        return [*stored_copy_cautions(settings), *overload_cautions(self, settings, self.peers_each(settings))]

    def peers_each(self, settings: Settings) -> float:
        return settings.topology.mean_degree(settings.workers)
