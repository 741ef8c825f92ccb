from __future__ import annotations

from typing import ClassVar, Literal

from ..cluster.topology import WeightUse
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressing
from ._exchange import ParameterExchange
from ._families import BetweenExchanges, stored_copy_cautions, unfit_to_store_copies
from ._overload import overload_cautions


@declare(Capability.FAST)
class SWIFT(BetweenExchanges, Compressing):
    """SWIFT: wait-free gossip in which a worker averages with the latest parameters received from each neighbour.

        algorithm: {name: swift}

    Use it for gossip on a graph without waiting, if a worker can store a copy of each neighbour's parameters; it needs
    a fixed graph.

    Each step is:

        g = ∇L^i(x_i)
        send x_i to the neighbours
        x_i ← W_ii x_i + Σ_j W_ij x̂_j − η g

    x̂_j is the newest x_j received. Until the first one arrives, it is the x with which worker i started or recovered.
    The stale x̂ of a slow or failed neighbour keeps its weight, which slows the others' progress. With `local_steps` H,
    workers send and average in every H-th step.

    With `order: send_first`, a worker sends x_i before it computes g, so that its neighbours' copies are one step
    newer. The two orders give different results, above all on non-IID data. The default is that of the official code.

    Invariant: averaging preserves consensus, but not the mean of all x_m. With one worker, this is plain SGD.
    Cost per step: one parameter vector to each neighbour. A worker also stores one vector per neighbour.
    Evidence: official code read. umd-huang-lab/SWIFT (a991074) also sends after the gradient, and then averages with
    stored copies of its neighbours' parameters. Which order the paper has was not checked.
    Differences: the official code also sends x in steps without averaging. gossim takes W from the topology; the
    official weights equal `metropolis_hastings` on regular graphs.
    Source: Bornstein et al. 2022, arXiv:2210.14026.
    """

    family: ClassVar[str] = "gossip"
    sends_parameters: ClassVar[bool] = True
    static: ClassVar[bool] = True
    uses_weights: ClassVar[WeightUse] = "average"
    name: Literal["swift"] = "swift"
    order: Literal["gradient_first", "send_first"] = "gradient_first"

    def unfit(self, settings: Settings) -> str | None:
        return unfit_to_store_copies(settings)

    def cautions(self, settings: Settings) -> list[str]:
        overload = overload_cautions(self, settings, self.peers_each(settings))
        return [*super().cautions(settings), *stored_copy_cautions(settings), *overload]

    def peers_each(self, settings: Settings) -> float:
        return settings.topology.mean_degree(settings.workers)

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        weights = w.weights()
        received = {peer: w.draft(w.row) for peer in weights}
        sent_at = dict.fromkeys(weights, -1)
        peer_terms = [(weights[peer], row) for peer, row in received.items()]
        total = sum(weights.values())
        while True:
            yield from w.local_steps(self.local_steps - 1)
            if self.order == "send_first":
                sent = _broadcast(w, exchange)
            gradient = w.gradient()
            yield w.compute()
            if self.order == "gradient_first":
                sent = _broadcast(w, exchange)
            for message in reversed(w.receive()):
                if message.sent > sent_at[message.sender]:  # messages may overtake each other
                    sent_at[message.sender] = message.sent
                    w.combine(received[message.sender], (1.0, message.row))
                w.use_up(message)
            w.combine(w.row, (1.0, w.row), (-total, sent), *peer_terms)
            w.step(gradient)


def _broadcast(w: Worker, exchange: ParameterExchange) -> int:
    """Send x, or its quantized copy, to all neighbours, and return that row."""
    (sent,) = exchange.sent(w.row)
    for peer in w.neighbours():
        w.post(w.pack(peer, sent), exchange.size_bytes)
    return sent
