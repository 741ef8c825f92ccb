from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Timeout
from ..settings import Settings
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressing
from ._exchange import ParameterExchange
from ._families import BetweenExchanges, unfit_in_pairs


@declare(Capability.FAST)
class ADPSGD(BetweenExchanges, Compressing):
    """AD-PSGD: in every step, a worker averages with one random neighbour while it computes its gradient.

        algorithm: {name: adpsgd}

    Use it when workers differ in speed and should not wait for each other's gradients; it needs an undirected graph.

    For worker i and a random neighbour j:

        g ← ∇L^i(x_i)
        x_i, x_j ← (x_i + x_j)/2    (while g is being computed)
        x_i ← x_i − η g

    The neighbour replies immediately, even while it computes, so there is no deadlock. It moves halfway towards x_i
    when the request arrives. Worker i adds (x_j − x_i)/2 when the reply arrives, using both values as they were sent.
    This preserves the sum even if x_i changes in between. Simultaneous requests are served in the order in which they
    were sent, and each preserves the mean.

    `timeout_s` limits the wait for the reply. If the reply is late or lost, only the neighbour is updated. With
    `local_steps` H, a worker sends a request in every H-th step, but replies at any time.

    Invariant: averaging preserves the mean of all x_m, including messages in flight.
    Cost per step: one parameter vector in each direction.
    Evidence: independent implementation read. facebookresearch/stochastic_gradient_push (e682064) also averages pairs
    with weight ½ and applies the stale gradient to the averaged parameters.
    Differences: that implementation gossips continuously in the background, not once per gradient. The published
    average is atomic, which gossim's is only if messages take no time.
    Source: Lian et al. 2018, arXiv:1710.06952, algorithm 1.
    """

    family: ClassVar[str] = "gossip"
    waits_for: ClassVar[str] = "the answer, if slower than a gradient"
    undirected: ClassVar[bool] = True
    sends_parameters: ClassVar[bool] = True
    name: Literal["adpsgd"] = "adpsgd"
    timeout_s: Timeout | None = None

    def unfit(self, settings: Settings) -> str | None:
        return unfit_in_pairs(settings, self.timeout_s)

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        while True:
            # A neighbour can update x between two steps. They can be planned together only in a timing-only run, and
            # only if messages take time, because the order within an instant affects their staleness.
            network = w.context.settings.network
            can_plan = not w.context.with_gradients and network is not None and network.is_bandwidth_limited
            if can_plan:
                yield from w.local_steps(self.local_steps - 1)
            for _ in range(0 if can_plan else self.local_steps - 1):
                gradient = w.gradient()
                yield w.compute()
                w.step(gradient)
            peer = w.random_peer(self.exchanges_of(w))
            if peer is None:
                gradient = w.gradient()
                yield w.compute()
            else:
                sent = exchange.brought()
                asked = w.ask(peer, "average", [sent], self.timeout_s, by_lot=False, size_bytes=exchange.size_bytes)
                gradient = w.gradient()
                computed = w.compute()
                answer = yield from w.answered(asked, computed)
                if answer:
                    w.combine(w.row, (1.0, w.row), (0.5, answer.row), (-0.5, sent))
                    w.use_up(answer)
                w.drop(sent)
                yield computed
            for late in w.receive():
                w.discard(late)
            w.step(gradient)

    def average(self, other: Worker, message: Message, reply: Reply) -> None:
        """Handle a request on the neighbour: reply with its x, then move it halfway towards the sender's."""
        exchange = ParameterExchange(other, self)
        reply(*exchange.sent(other.row), size_bytes=exchange.size_bytes)
        exchange.average(other.row, [(0.5, message)])
        exchange.end()
        other.use_up(message)
