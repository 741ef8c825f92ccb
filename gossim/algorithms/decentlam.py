from __future__ import annotations

from typing import Literal

from ..schema.fields import Fraction01
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import BetweenExchanges, InRounds


@declare(Capability.FAST)
class DecentLaM(BetweenExchanges, InRounds):
    """DecentLaM: D-PSGD with momentum on the combined gradient and averaging step, so that momentum adds no bias.

        algorithm: {name: decentlam, beta: 0.9}

    Use it for gossip with momentum, where the bias of ordinary momentum matters, as with large batches; it has its own
    momentum, so give the optimizer none, and it can diverge on a directed or changing graph.

    With β = `beta`, and m = 0 initially:

        g̃ = (x − W (x − ηg))/η
        m⁺ = βm + g̃
        x⁺ = x − ηm⁺

    gossim stores v = ηm and computes v⁺ = βv + x − Wψ and x⁺ = x − v⁺, where ψ is the result of `local_steps` optimizer
    steps. Both forms are equivalent if η is constant.

    Invariant: with a constant η, the fixed point is that of D-PSGD (adapt then combine), x = W (x − ηg). D-PSGD with a
    momentum optimizer has a different one. With β = 0, this is D-PSGD (adapt then combine); with one worker, SGD with
    momentum.
    Cost per step: one parameter vector to each neighbour.
    Evidence: independent implementation read. yukiTakezawa/MomentumTracking has the same equations.
    Differences: when a schedule changes η, gossim carries over ηm instead of m.
    Source: Yuan et al. 2021, arXiv:2104.11981, algorithm 2.
    """

    name: Literal["decentlam"] = "decentlam"
    beta: Fraction01 = 0.9

    def cautions(self, settings: Settings) -> list[str]:
        cautions = super().cautions(settings)
        topology = settings.topology
        if self.beta and settings.workers > 1 and (topology.is_directed or not topology.is_static):
            graph = "is directed" if topology.is_directed else "changes from round to round"
            cautions.append(
                f"its momentum includes the averaging step, which can make the workers diverge at any learning rate "
                f"because the topology '{topology.name}' {graph}; use a fixed undirected graph, or qg_dsgdm"
            )
        return cautions

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        velocity = w.draft()
        while True:
            before = w.draft(w.row)
            yield from w.local_steps(self.local_steps - 1)
            gradient = w.gradient()
            yield w.compute()
            w.step(gradient)
            exchange.tell(w.row)
            yield from exchange.mix_in(self.timeout_s)
            w.combine(velocity, (self.beta, velocity), (1.0, before), (-1.0, w.row))
            w.combine(w.row, (1.0, before), (-1.0, velocity))
            w.drop(before)
            w.round += 1
