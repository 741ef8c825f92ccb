from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Probability
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compression import AnyCompression
from ._families import BetweenExchanges, InRounds


@declare(Capability.FAST)
class Choco(BetweenExchanges, InRounds):
    """CHOCO-SGD: neighbours keep public copies x̂ of each other's parameters, and update them with compressed
    differences.

        algorithm: {name: choco, compression: {name: top_k, fraction: 0.1}, consensus_step: 0.2}

    Use it for gossip with strongly compressed messages; it needs a fixed graph, and tolerates neither failures nor lost
    messages.

    With the compression Q, γ = `consensus_step`, and all x̂ initially 0:

        x_i ← x_i − η ∇L^i(x_i)
        send q_i = Q(x_i − x̂_i) to the neighbours
        x̂_j ← x̂_j + q_j    (for j = i and all senders)
        x_i ← x_i + γ Σ_j W_ij (x̂_j − x̂_i)

    The compression error remains in x_i − x̂_i and is sent later. A worker stores only x̂_i and Σ_j W_ij x̂_j. With
    `local_steps` H, each round starts with H − 1 steps without averaging.

    Invariant: communication preserves the mean of all x_m. Without compression, this is D-PSGD (adapt then combine)
    with the mixing matrix I + γ(W − I).
    Cost per step: one compressed parameter vector to each neighbour.
    Evidence: official code read. epfml/ChocoSGD (3cb976a) has the same compressed differences and consensus step, in a
    different order.
    Differences: the official code takes the consensus step before it sends, with the previous round's x̂, so its
    iterates differ. Its deep learning code overlaps sending with the next gradient, and its convex code starts with
    x̂ = x⁰.
    Source: Koloskova, Stich, Jaggi 2019, arXiv:1902.00340, algorithm 2.
    """

    all_up: ClassVar[bool] = True
    all_messages: ClassVar[bool] = True
    cannot_skip: ClassVar[str] = "builds public copies from all earlier messages"
    static: ClassVar[bool] = True
    sends_parameters: ClassVar[bool] = False
    composite_messages: ClassVar[str] = "sends differences that its neighbours add up"
    name: Literal["choco"] = "choco"
    compression: AnyCompression
    consensus_step: Probability

    def unfit_topology(self, settings: Settings) -> str | None:
        if not settings.topology.is_static:
            return (
                f"the topology '{settings.topology.name}' changes from round to round, but choco needs fixed neighbours"
            )
        return super().unfit_topology(settings)

    def worker(self, w: Worker) -> Process:
        public = w.draft()
        weighted_sum = w.draft()
        size_bytes = self.compression.sent_bytes(w)
        compress = self.compression.for_messages(w)
        while True:
            yield from w.local_steps(self.local_steps - 1)
            gradient = w.gradient()
            yield w.compute()
            w.step(gradient)
            change = w.draft(w.row)
            w.combine(change, (1.0, w.row), (-1.0, public))
            compress(change)
            w.tell(change, size_bytes=size_bytes)
            w.combine(public, (1.0, public), (1.0, change))
            mixed = yield from w.mix()
            self_weight = 1 - sum(w.weights().values())
            w.combine(
                weighted_sum,
                (1.0, weighted_sum),
                (self_weight, change),
                *((weight, message.row) for weight, message in mixed),
            )
            w.use_up_all(mixed)
            w.drop(change)
            w.combine(w.row, (1.0, w.row), (self.consensus_step, weighted_sum), (-self.consensus_step, public))
            w.round += 1
