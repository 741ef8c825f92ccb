from __future__ import annotations

import math
from typing import Any, ClassVar, Literal

from ..cluster.topology.spectral import acceleration
from ..schema.fields import NonNegative, PositiveQuantity, Timeout
from ..settings import Settings
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressing
from ._exchange import ParameterExchange
from ._families import unfit_in_pairs
from ._pairs import PairAverage


@declare(Capability.FAST)
class ACiD(Compressing):
    """A²CiD²: asynchronous pairwise gossip with continuous-time momentum, which accelerates averaging on poorly
    connected graphs.

        algorithm: {name: acid, exchanges_per_gradient: 1}
        topology: ring

    Use it to study accelerated asynchronous gossip on a sparse graph, such as a ring; it needs a fixed undirected
    graph.

    Each worker holds parameters x and an auxiliary vector x̃, initially equal. Before each event at a worker, the two
    are mixed over the time s since its previous event, measured in units of its mean gradient time:

        (x, x̃) ← exp(s [[−η, η], [η, −η]]) (x, x̃)

    There are two kinds of event:

    - Gradient step: x and x̃ take the same step. The gradient is evaluated at the x from the start of its computation.
    - Exchange with a random neighbour j: x ← x + ½d and x̃ ← x̃ + α̃d, where d = x_j − x_i. Each worker initiates
      exchanges as a Poisson process, on average `exchanges_per_gradient` per gradient (`adpsgd` initiates one).

    The constants are η = 1/(2√(χ₁χ₂)) and α̃ = ½√(χ₁/χ₂). Here χ₁ = 1/λ₂(L), χ₂ is half the largest effective
    resistance of an edge, and L is the graph Laplacian weighted by the exchange rates. `eta` overrides η. With η = 0,
    the algorithm is `adpsgd` with different exchange times.

    Requests that cross and replies that are late are handled as in `adpsgd`. Probes record x as of the last event.

    Invariant: exchanges preserve Σ (x_m + x̃_m), including messages in flight. With one worker, this is plain SGD.
    Cost per step: `exchanges_per_gradient` parameter vectors in each direction.
    Evidence: official code read. AdelNabli/ACiD (89393fd) has the same η, α̃ and mixing of x and x̃.
    Differences: the official code's unit of time is the mean duration of the last two gradients.
    Source: Nabli, Belilovsky, Oyallon 2023, arXiv:2306.08289, algorithm 1.
    """

    family: ClassVar[str] = "gossip"
    waits_for: ClassVar[str] = "the answer, if slower than a gradient"
    undirected: ClassVar[bool] = True
    static: ClassVar[bool] = True
    sends_parameters: ClassVar[bool] = True
    name: Literal["acid"] = "acid"
    exchanges_per_gradient: PositiveQuantity = 1.0
    eta: NonNegative | None = None
    timeout_s: Timeout | None = None

    def unfit(self, settings: Settings) -> str | None:
        return unfit_in_pairs(settings, self.timeout_s, static=True)

    def worker(self, w: Worker) -> Process:
        w.accompany(self.constants(w)[0])
        while True:
            w.flow()
            gradient = w.gradient()
            computed = w.compute()
            if w.alone:
                yield computed
            while not computed.processed:
                gap = -math.log1p(-w.rng.random()) / self.exchanges_per_gradient
                yield computed | w.wait(gap * w.mean_gradient_s)
                if not computed.processed:
                    yield from self.exchange_with(w, w.random_peer() or 0, computed)
            w.flow()
            w.step_both(gradient)

    def constants(self, w: Worker) -> tuple[float, float]:
        """Return η and α̃ on this topology."""
        eta, strength = (0.0, 0.0) if w.alone else acceleration(w.context.topology, self.exchanges_per_gradient)
        return (eta if self.eta is None else self.eta), strength

    def exchange_with(self, w: Worker, peer: int, computed: Any) -> Process:
        """Exchange parameters with `peer` while a gradient is being computed."""
        pair = w.state(PairAverage)
        pair.settle(self.move)
        if pair.is_open:
            return
        w.flow()
        asked = pair.ask(peer, "exchange", ParameterExchange(w, self), self.timeout_s, meanwhile=True)
        yield from w.answered(asked, computed)
        pair.settle(self.move)

    def exchange(self, other: Worker, message: Message, reply: Reply) -> None:
        """Handle a request on the neighbour: reply with its x, then update it."""
        other.flow()
        other.state(PairAverage).answer(message, reply, ParameterExchange(other, self), self.move)

    def move(self, w: Worker, message: Message, sent: int) -> None:
        """Update x ← x + ½d, x̃ ← x̃ + α̃d, where d is the received x minus the sent x in row `sent`."""
        alpha = self.constants(w)[1]
        peer_row = message.row
        w.flow()
        w.move_both(
            ((1.0, w.row), (0.5, peer_row), (-0.5, sent)), ((1.0, w.companion), (alpha, peer_row), (-alpha, sent))
        )
        w.use_up(message)
