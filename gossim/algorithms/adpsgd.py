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
from ._pairs import PairAverage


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
    when the request arrives. Worker i adds (x_j − x_i)/2 when the reply arrives, using both values as they were sent. A
    neighbour that is waiting for a reply itself has already promised half of its x, and shares only the other half. Two
    workers that ask each other thus average once.

    After `timeout_s`, a worker continues without the reply, and applies it when it arrives. It sends no further request
    until then, or until a message of the exchange is lost. With `local_steps` H, a worker sends a request in every H-th
    step, but replies at any time. If the workers start at different points, the first request follows the first step.

    Invariant: averaging preserves the mean of all x_m, including messages in flight. If a reply is lost, only the
    neighbour is updated.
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
        pair = w.state(PairAverage)
        settings = w.context.settings
        # A neighbour can update x between two steps. They can be planned together only in a timing-only run, and only
        # if messages take time, because the order within an instant affects their staleness.
        can_plan = not w.context.with_gradients and settings.network and settings.network.is_bandwidth_limited
        starts_differ = settings.problem is not None and settings.problem.starts_differ
        while True:
            if can_plan:
                yield from w.local_steps(self.local_steps - 1)
            for _ in range(0 if can_plan else self.local_steps - 1):
                gradient = w.gradient()
                yield w.compute()
                w.step(gradient)
            pair.settle(self.move)
            peer = w.random_peer(self.exchanges_of(w))
            if peer is None or pair.is_open or (starts_differ and not w.steps):
                gradient = w.gradient()
                yield w.compute()
            else:
                asked = pair.ask(peer, "average", exchange, self.timeout_s)
                gradient = w.gradient()
                computed = w.compute()
                yield from w.answered(asked, computed)
                pair.settle(self.move)
                yield computed
            w.step(gradient)

    def average(self, other: Worker, message: Message, reply: Reply) -> None:
        """Handle a request on the neighbour: reply with its x, then move it halfway towards the sender's."""
        other.state(PairAverage).answer(message, reply, ParameterExchange(other, self), self.move)

    def move(self, w: Worker, message: Message, sent: int) -> None:
        """Update x ← x + ½d, where d is the received x minus the sent x in row `sent`."""
        w.combine(w.row, (1.0, w.row), (0.5, message.row), (-0.5, sent))
        w.use_up(message)
