from __future__ import annotations

from collections.abc import Generator
from typing import Any, Literal, Self

from pydantic import model_validator

from gossim.algorithms import (
    Algorithm,
    Message,
    Process,
    Settings,
    Vector,
    Worker,
    overload_cautions,
    stored_copy_cautions,
)
from gossim.schema import Period, Probability, Quantity, SomeProbability, broken_at


class EventTriggered(Algorithm):
    """Event-triggered gossip: a worker broadcasts its parameters only when they have moved far enough.

        algorithm: {name: event_triggered, threshold: 0.5, consensus_step: 0.5}

    Use it to send less often as the parameters settle. It needs a fixed graph. A suitable threshold depends on the
    model and the learning rate.

    Each worker starts by sending its neighbours a copy x̂_i = x_i of its parameters. Workers never wait. With
    θ = `threshold`, d = `threshold_decay`, γ = `consensus_step`, and the factor f of the learning-rate schedule, a
    worker's k-th step is:

        x_i ← x_i + γ Σ_j W_ij (x̂_j − x̂_i) − η ∇L^i(x_i)
        if ‖x_i − x̂_i‖ > fθ/k^d:  x̂_i ← x_i, and send it to the neighbours

    x̂_j is the newest copy that worker i has received from neighbour j by the time it finishes its gradient. If worker
    i has no copy from a neighbour, that neighbour is left out of the sum. A worker that fails loses all its copies, and
    recovers without them. If neighbour j fails, its last copy x̂_j stays in the sum with the same weight. With
    `local_steps: H`, only every H-th step includes the sum over the neighbours and the threshold test.

    With `send_probability` instead of `threshold`, a worker broadcasts at random. This is a control experiment that
    shows what the threshold test adds. With random broadcasts, the neighbours' copies can become arbitrarily stale. If
    you lower the probability, also lower γ to keep the workers from diverging.

    Invariant: after each test, ‖x_i − x̂_i‖ ≤ fθ/k^d, under any latency and message loss. Averaging preserves the mean
    of all x_m under two conditions: all workers finish their steps at the same times, and every message arrives within
    one step. Under these conditions, θ = 0 and γ = 1 give D-PSGD (combine then adapt). Unequal step times, slower
    messages, lost messages and failures all shift the mean. A lost message that the network does not resend leaves the
    receiver with an outdated copy. The workers can then settle on different parameters.
    Cost: one parameter vector to each neighbour per broadcast. A worker stores x̂_i and one vector per neighbour.
    Evidence: independent implementation read. SPARQ-SGD in OscarYau525/FSPDA (7268e8f, `pcode/optim/sparq_sgd.py`) also
    tests ‖x_i − x̂_i‖ after the gradient step, and has the same consensus term.
    Differences: that code compresses the change of x̂_i, and starts with x̂_i = 0. Its θ grows every ten epochs.
    Its workers wait for the broadcasts of a step, and average before the next gradient. In gossim, the broadcasts
    travel during that gradient.
    Source: Singh, Data, George, Diggavi 2019 (SPARQ-SGD), arXiv:1910.14280.

    Attributes:
        threshold: A worker broadcasts its parameters when they have moved by more than this distance θ since its last
            broadcast. The learning-rate schedule also scales θ. Give either this key or `send_probability`.
        threshold_decay: The exponent d with which the threshold shrinks by the factor 1/k^d in step k.
        consensus_step: The step size γ with which a worker moves towards its neighbours' copies.
        send_probability: If set, a worker broadcasts with this probability each time that it has averaged. Give either
            this key or `threshold`, but not both.
        local_steps: A worker averages and tests the threshold once every H steps. You can also give H in epochs, as in
            `2 epochs`.
    """

    family = "gossip"
    has_own_state = True
    sends_parameters = True
    static = True

    name: Literal["event_triggered"] = "event_triggered"
    threshold: Quantity | None = None
    threshold_decay: Quantity = 0.0
    consensus_step: SomeProbability = 1.0
    send_probability: Probability | None = None
    local_steps: Period = 1

    def worker(self, w: Worker) -> Process:
        weights = w.weights()
        copies: dict[int, Message] = {}
        sent = broadcast(w)
        while True:
            yield from w.local_steps(self.local_steps - 1)
            gradient = yield from w.compute_gradient()
            for message in w.receive():
                if message.sent >= copies.get(message.sender, message).sent:  # messages may overtake each other
                    copies[message.sender] = message
            pulls = (weights[peer] * (copy.vectors[0] - sent) for peer, copy in copies.items())
            w.x += self.consensus_step * sum(pulls, w.zeros())
            factor = w.schedule_factor()
            w.step(gradient)
            if (yield from self.triggers(w, w.x - sent, factor)):
                sent = broadcast(w)

    def triggers(self, w: Worker, drift: Vector, factor: float) -> Generator[Any, Any, bool]:
        """Return whether a worker broadcasts, given x_i − x̂_i and f. Use `yield from`."""
        if self.threshold is None:
            yield w.end_of_instant()  # like a read, so that simultaneous steps use the same copies
            return bool(w.rng.random() < (self.send_probability or 0.0))
        return bool((yield from w.read(drift.norm())) > factor * self.threshold * w.steps**-self.threshold_decay)

    @model_validator(mode="after")
    def _has_one_trigger(self) -> Self:
        if self.threshold is None and self.send_probability is None:
            raise broken_at(("threshold",), None, "needs a threshold, or else a send_probability")
        if self.threshold is not None and self.send_probability is not None:
            rule = "replaces the threshold; set one of the two to null"
            raise broken_at(("send_probability",), self.send_probability, rule)
        return self

    def cautions(self, settings: Settings) -> list[str]:
        share = 1.0 if self.send_probability is None else self.send_probability
        cautions = stored_copy_cautions(settings)
        cautions += overload_cautions(self, settings, share * self.peers_each(settings))
        if settings.loses_messages:
            cautions.append(
                "a lost message leaves an outdated copy until the sender's next broadcast; network.resend prevents this"
            )
        return cautions

    def without_effect(self) -> dict[str, str]:
        is_idle = self.threshold_decay and not self.threshold
        return {"threshold_decay": "because there is no threshold"} if is_idle else {}

    def reads_values(self) -> bool:
        return self.threshold is not None and super().reads_values()

    def peers_each(self, settings: Settings) -> float:
        return settings.topology.mean_degree(settings.workers)


def broadcast(w: Worker) -> Vector:
    """Send the worker's parameters to its neighbours, and return them."""
    x = w.x
    for peer in w.neighbours():
        w.send(peer, x)
    return x
