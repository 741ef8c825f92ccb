from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Fraction01, Positive
from ..schema.periods import Rounds
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import InRounds, WithCollective, WithGlobalAverage


@declare(Capability.FAST)
class SlowMo(WithGlobalAverage):
    """SlowMo: τ steps of a base algorithm, then a global average with a slow outer momentum.

        algorithm: {name: slowmo, period: 10, slow_momentum: 0.5}

    Use it to add an outer momentum to gossip or to local SGD; every global average waits for all workers.

    From the shared x, the workers take τ = `period` steps of `base` and compute their mean x̄ by all-reduce. With
    α = `slow_rate`, β = `slow_momentum`, and u = 0 initially:

        u ← βu + (x − x̄)/η
        x ← x − αηu

    `base: dpsgd` averages with the neighbours after each step except the last. `base: local_sgd` does not communicate
    between global averages. gossim stores v = ηu, which is equivalent if η is constant. With `compression`, x̄ is the
    mean of the quantized parameters. With `local_steps` H, each of the τ steps stands for H steps.

    A worker that recovers from a failure starts from its local x with u = 0. The following global averages gradually
    pull it towards the others.

    Invariant: without failures, all workers start each period at the same x. With α = 1 and β = 0, this is `gossip_pga`
    or `local_sgd`. With `base: local_sgd`, it is `diloco` with outer learning rate α and momentum β.
    Cost: one collective every τ steps; with `dpsgd`, one parameter vector to each neighbour in all other steps.
    Evidence: independent implementation read. pytorch/torchdistx (9c1b9f5) has the same outer step.
    Differences: when a schedule changes η, gossim carries over ηu instead of u.
    Source: Wang, Tantia, Ballas, Rabbat 2019, arXiv:1910.00643, algorithm 1.
    """

    family: ClassVar[str] = "local steps"
    waits_for: ClassVar[str] = "its neighbours; all workers every few steps"
    name: Literal["slowmo"] = "slowmo"
    period: Rounds
    slow_rate: Positive = 1.0
    slow_momentum: Fraction01 = 0.7
    base: Literal["dpsgd", "local_sgd"] = "dpsgd"

    def unfit(self, settings: Settings) -> str | None:
        return WithCollective.unfit(self, settings) or (
            InRounds.unfit(self, settings) if self.base == "dpsgd" else None
        )

    def sends_along_topology(self) -> bool:
        return self.base == "dpsgd" and self.period != 1

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        group = w.allreduce(self.averaging, timeout_s=self.timeout_s)
        anchor = w.x
        velocity = w.zeros()
        while True:
            round_ = group.enter(w)
            yield from w.local_steps(self.local_steps - 1)
            w.step((yield from w.compute_gradient()))
            if (w.round + 1) % self.period == 0:
                mean = yield group.arrive(round_, w, exchange.brought(), size_bytes=exchange.size_bytes)
                w.take(mean)
                velocity = self.slow_momentum * velocity + anchor - w.x
                anchor -= self.slow_rate * velocity
                w.x = anchor
            elif self.base == "dpsgd":
                exchange.tell(w.row)
                yield from exchange.mix_in(self.timeout_s)
            w.round += 1
