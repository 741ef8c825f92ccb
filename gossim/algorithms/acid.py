from __future__ import annotations

import math
from typing import Any, Literal

from gossim.algorithms import (
    Algorithm,
    Message,
    NoCompression,
    PairAverage,
    Process,
    Quantization,
    Reply,
    Vector,
    Worker,
    acceleration,
)
from gossim.schema import NonNegative, PositiveQuantity, Timeout


class ACiD(Algorithm):
    """A²CiD²: asynchronous pairwise gossip with continuous-time momentum, which accelerates averaging on poorly
    connected graphs.

        algorithm: {name: acid, exchanges_per_gradient: 1}
        topology: ring

    Use it to study accelerated asynchronous gossip on a sparse graph, such as a ring. It needs a fixed undirected
    graph.

    Each worker holds parameters x and an auxiliary vector x̃, which are initially equal. The two vectors move towards
    each other continuously, at a rate η (which here is not the learning rate). gossim computes the accumulated movement
    only at the worker's events, which are its gradient steps and exchanges. Let s be the time since the previous event,
    divided by this worker's mean time per gradient. The movement is then:

        (x, x̃) ← exp(s [[−η, η], [η, −η]]) (x, x̃)

    There are two kinds of event:

    - Gradient step: x and x̃ take the same step. The gradient is evaluated at the value that x had when the gradient
      computation started.
    - Exchange with a random neighbour: let d be the neighbour's x minus the worker's own x. The worker updates
      x ← x + ½d and x̃ ← x̃ + α̃d. The neighbour does the same with −d. A worker starts exchanges at random times (a
      Poisson process). The key `exchanges_per_gradient` sets their rate.

    The constants η and α̃ depend on the graph, in which each edge is weighted by its rate of exchanges. Let χ₁ be 1
    divided by the second smallest eigenvalue of the graph's Laplacian. Let χ₂ be half the largest effective resistance
    of an edge. Then η = 1/(2√(χ₁χ₂)) and α̃ = ½√(χ₁/χ₂). With η = 0, the algorithm is `adpsgd` with different exchange
    times.

    An exchange consists of a request and a reply, exactly as in `adpsgd`. When gossim measures the run, it uses each
    worker's x as of that worker's last event.

    Invariant: exchanges preserve Σ (x_m + x̃_m), including messages in flight. With one worker, this is plain SGD.
    Cost per step: `exchanges_per_gradient` parameter vectors in each direction.
    Evidence: official code read. AdelNabli/ACiD (89393fd) has the same η, α̃ and mixing of x and x̃.
    Differences: the official code's unit of time is the mean duration of the last two gradients.
    Source: Nabli, Belilovsky, Oyallon 2023, arXiv:2306.08289, algorithm 1.

    Attributes:
        exchanges_per_gradient: The mean number of exchanges that a worker initiates per gradient.
        eta: The rate η at which x and x̃ move towards each other. The unit of time is the worker's mean time per
            gradient. 0 disables the acceleration. By default, it is 1/(2√(χ₁χ₂)), which follows from the graph.
    """

    family = "gossip"
    waits_for = "the answer, if slower than a gradient"
    sends_parameters = True
    undirected = True
    static = True

    name: Literal["acid"] = "acid"
    exchanges_per_gradient: PositiveQuantity = 1.0
    eta: NonNegative | None = None
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        pair = w.state(AcceleratedPair)
        pair.eta, pair.strength = self.constants(w)
        while True:
            yield from self.one_step(w, pair)

    def one_step(self, w: Worker, pair: AcceleratedPair) -> Process:
        """Compute a gradient, exchange at random times meanwhile, and apply it to x and x̃. Use `yield from`."""
        pair.flow()
        computing = w.compute_gradient(wait=False)
        while not (w.alone or computing.is_done):
            gap = -math.log1p(-w.rng.random()) / self.exchanges_per_gradient
            yield computing | w.wait(gap * w.mean_gradient_s)
            if not computing.is_done:
                yield from self.ask_neighbour(w, pair, computing)
        gradient = yield from computing
        pair.flow()
        before = w.x
        w.step(gradient)
        pair.companion = pair.companion + w.x - before

    def ask_neighbour(self, w: Worker, pair: AcceleratedPair, computing: Any) -> Process:
        """Exchange parameters with a random neighbour, unless a request is still open. Use `yield from`."""
        peer = w.random_peer()
        pair.settle()
        if peer is None or pair.sent is not None:
            return
        pair.flow()
        pair.sent = w.compress(w.x, self.compression)
        asked = w.ask(peer, "exchange", pair.sent, self.timeout_s, by_lot=False, meanwhile=True)
        yield from w.answered(asked, computing)
        pair.settle()

    def exchange(self, other: Worker, message: Message, reply: Reply) -> None:
        """Handle a request on the neighbour: reply with its x, then update it."""
        pair = other.state(AcceleratedPair)
        pair.flow()
        pair.answer(message, reply, self.compression)

    def constants(self, w: Worker) -> tuple[float, float]:
        """Return η and α̃ on this topology."""
        eta, strength = (0.0, 0.0) if w.alone else acceleration(w.topology, self.exchanges_per_gradient)
        return (eta if self.eta is None else self.eta), strength


class AcceleratedPair(PairAverage):
    """A worker's part in the exchanges, with its auxiliary vector x̃ = `companion`, η = `eta` and α̃ = `strength`."""

    def __init__(self, w: Worker):
        super().__init__(w)
        self.companion = w.x
        self.eta = 0.0
        self.strength = 0.0
        self.mixed_at_s = w.now_s

    def flow(self) -> None:
        """Mix x and x̃ for the time since they were last mixed."""
        w = self.w
        elapsed_s = w.now_s - self.mixed_at_s
        self.mixed_at_s = w.now_s
        if self.eta and elapsed_s and w.mean_gradient_s:
            share = -math.expm1(-2 * self.eta * elapsed_s / w.mean_gradient_s) / 2
            x = w.x
            w.x = (1 - share) * x + share * self.companion
            self.companion = share * x + (1 - share) * self.companion

    def move(self, received: Vector, sent: Vector) -> None:
        """Set x ← x + ½d and x̃ ← x̃ + α̃d, where d = received − sent."""
        self.flow()
        super().move(received, sent)
        self.companion += self.strength * (received - sent)
