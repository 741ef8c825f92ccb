from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Probability, Timeout
from ..settings import Settings
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressing
from ._exchange import ParameterExchange
from ._families import BetweenExchanges, may_lose_answers


@declare(Capability.FAST)
class GoSGDPull(BetweenExchanges, Compressing):
    """GoSGD, pull variant: with probability p, a worker requests a random peer's parameters and half of its mixing
    weight.

        algorithm: {name: gosgd_pull, pull_probability: 0.05}

    Use it for asynchronous gossip in which the receiver starts each exchange; the receiver waits for a round trip, so
    set `timeout_s` if workers can fail or replies can be lost.

    After each step, with probability p = `pull_probability`, worker i chooses a peer j:

        α_j ← α_j/2
        x_i ← (α_i x_i + α_j x_j) / (α_i + α_j)
        α_i ← α_i + α_j

    Worker j replies immediately, even while it computes. Worker i waits for the reply, for at most `timeout_s` if that
    is set; it merges a late reply before its next gradient. With `local_steps` H, it can pull only after every H-th
    step.

    Invariant: Σα = 1, and communication preserves Σ α_m x_m, both including messages in flight. With `compression`, the
    latter holds only in expectation.
    Cost per step: on average p parameter vectors. For each, the worker waits for one round trip and the transfer.
    Evidence: unchecked against a source. The rule comes from the authors' slides, but was not compared with any other
    implementation.
    Source: Blot, Picard, Cord, Thome, slides of March 2017.
    """

    weighted: ClassVar[bool] = True
    family: ClassVar[str] = "gossip"
    waits_for: ClassVar[str] = "the answer"
    sends_parameters: ClassVar[bool] = True
    name: Literal["gosgd_pull"] = "gosgd_pull"
    pull_probability: Probability
    timeout_s: Timeout | None = None

    def unfit(self, settings: Settings) -> str | None:
        if may_lose_answers(settings) and self.timeout_s is None:
            return "must have a timeout_s if workers can fail or messages can be lost: a reply may never arrive"
        return None

    def worker(self, w: Worker) -> Process:
        while True:
            for message in w.receive():
                w.merge(message)
            if (yield from self.steps_until(w, self.pull_probability)):
                peer = w.random_peer(self.exchanges_of(w))
                answer = None if peer is None else (yield w.pull(peer, self.timeout_s))
                if answer:
                    w.merge(answer)

    def give_half(self, other: Worker, message: Message | None, reply: Reply) -> None:
        """Reply with the parameters, compressed if configured, and half of the mixing weight α."""
        exchange = ParameterExchange(other, self)
        reply(*exchange.sent(other.row), alpha=other.halved(), size_bytes=exchange.size_bytes)
        exchange.end()
