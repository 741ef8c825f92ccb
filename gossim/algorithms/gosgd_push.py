from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Probability
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressing
from ._exchange import ParameterExchange
from ._families import BetweenExchanges
from ._overload import overload_cautions


@declare(Capability.FAST | Capability.ONLY_SENDS_AFTER_STEPS)
class GoSGDPush(BetweenExchanges, Compressing):
    """GoSGD: with probability p, a worker sends its parameters and half of its mixing weight to a random peer.

        algorithm: {name: gosgd_push, push_probability: 0.05}

    Use it when no worker should ever wait, as with stragglers; it needs no server, and p trades traffic against the
    consensus distance.

    After each step, with probability p = `push_probability`, worker s halves α_s and sends (x_s, α_s) to a peer r,
    which merges the message before its next gradient:

        x_r ← (α_r x_r + α_s x_s) / (α_r + α_s)
        α_r ← α_r + α_s

    Workers never wait. With `local_steps` H, they send and merge only after every H-th step.

    Invariant: Σα = 1, and communication preserves Σ α_m x_m, both including messages in flight. With `compression`, the
    latter holds only in expectation.
    Cost per step: on average p parameter vectors.
    Evidence: independent implementation read. uoguelph-mlrg/Theano-MPI (4bf0ebc) has the same initial weights, halving,
    merge and choice of peers.
    Differences: that implementation merges before it pushes, and its sender blocks until the peer receives.
    Source: Blot, Picard, Cord, Thome, arXiv:1611.09726 and arXiv:1804.01852.
    """

    weighted: ClassVar[bool] = True
    family: ClassVar[str] = "gossip"
    sends_parameters: ClassVar[bool] = True
    name: Literal["gosgd_push"] = "gosgd_push"
    push_probability: Probability

    def cautions(self, settings: Settings) -> list[str]:
        return [*super().cautions(settings), *overload_cautions(self, settings, self.push_probability)]

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        while True:
            for message in w.receive():
                w.merge(message)
            if (yield from self.steps_until(w, self.push_probability)):
                peer = w.random_peer(self.exchanges_of(w))
                if peer is not None:
                    exchange.push(peer)
