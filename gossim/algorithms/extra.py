from __future__ import annotations

from typing import Literal

from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import BiasCorrected


@declare(Capability.FAST)
class EXTRA(BiasCorrected):
    """EXTRA: D-PSGD (combine then adapt) with a correction from the previous step, which removes the bias caused by
    non-IID data.

        algorithm: {name: extra}

    Use it for gossip when the workers' data differ, with messages that travel during the computation; it needs a fixed
    undirected graph, and tolerates neither failures nor lost messages.

    For three successive iterates x, x⁺ and x⁺⁺:

        x¹ = W x⁰ − η g⁰
        x⁺⁺ = (I + W) x⁺ − ½(I + W) x − η (g⁺ − g)

    Here −ηg stands for the optimizer's step. W must be symmetric. The parameters are sent while the gradient is
    computed. With `local_steps` H, x is sent before the H steps, and 1/H of the correction is added after each.

    Invariant: the mean x̄ changes only by the mean optimizer step. On a noise-free quadratic, the method converges to
    the exact optimum, unlike D-PSGD. With one worker, this is plain SGD.
    Cost per step: one parameter vector to each neighbour.
    Evidence: independent implementation run. The iterates match `pg_extra` of tvopt 0.2.7.
    Source: Shi, Ling, Wu, Yin 2015, arXiv:1404.6264, algorithm 1 with W̃ = (I + W)/2.
    """

    name: Literal["extra"] = "extra"

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        before = w.draft(w.row)  # ½(I + W) x + step from the previous round; initially x⁰
        while True:
            exchange.tell(w.row)
            at = w.draft(w.row)
            gradient = yield from self.corrected_steps(w, (1.0, at), (-1.0, before))
            mixed = yield from w.mix()
            averaged = w.draft(at)
            exchange.average(averaged, mixed)
            w.use_up_all(mixed)
            self.last_step(w, gradient, (1.0, at), (-1.0, before))
            w.combine(at, (1.0, w.row), (-0.5, at), (0.5, averaged))
            w.combine(w.row, (1.0, w.row), (1.0, averaged), (-1.0, before))
            w.drop(averaged)
            w.drop(before)
            before = at
            w.round += 1
