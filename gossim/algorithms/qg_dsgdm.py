from __future__ import annotations

from typing import Literal

from ..schema.fields import Fraction01
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import BetweenExchanges, InRounds


@declare(Capability.FAST)
class QGDSGDm(BetweenExchanges, InRounds):
    """Quasi-global momentum: D-PSGD whose momentum accumulates the changes of the averaged parameters instead of local
    gradients.

        algorithm: {name: qg_dsgdm, beta: 0.9}

    Use it for gossip with momentum when the workers' data differ; it has its own momentum, so give the optimizer none.

    With β = `beta`, and m = 0 initially:

        x⁺ = W (x − η(g + βm))
        m⁺ = βm + (1 − β)(x − x⁺)/η

    gossim stores v = ηm and computes x⁺ = W (ψ − βv) and v⁺ = βv + (1 − β)(x − x⁺), where ψ is the result of
    `local_steps` optimizer steps. Both forms are equivalent if η is constant.

    Invariant: with a constant η, the fixed point is that of D-PSGD (adapt then combine), where x⁺ = x and v = 0.
    Averaging preserves the mean of all x_m. With β = 0, this is D-PSGD (adapt then combine); with one worker, a variant
    of SGD with momentum.
    Cost per step: one parameter vector to each neighbour.
    Evidence: official code run. The iterates match the optimizer of epfml/quasi-global-momentum (d1d2f75) at β = 0.9,
    and at β = 0.7 if its `factor` is set to 1 − β.
    Differences: by default, the official code decays m by 0.9 regardless of β. It also has a Nesterov variant. When a
    schedule changes η, gossim carries over ηm instead of m.
    Source: Lin et al. 2021, arXiv:2102.04761, algorithm 1.
    """

    name: Literal["qg_dsgdm"] = "qg_dsgdm"
    beta: Fraction01 = 0.9

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        velocity = w.draft()
        while True:
            before = w.draft(w.row)
            yield from w.local_steps(self.local_steps - 1)
            gradient = w.gradient()
            yield w.compute()
            w.step(gradient)
            w.combine(w.row, (1.0, w.row), (-self.beta, velocity))
            exchange.tell(w.row)
            yield from exchange.mix_in(self.timeout_s)
            w.combine(velocity, (self.beta, velocity), (1 - self.beta, before), (self.beta - 1, w.row))
            w.drop(before)
            w.round += 1
