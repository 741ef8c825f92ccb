from __future__ import annotations

from typing import Literal

from ..schema.periods import Rounds
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import InRounds, WithCollective, WithGlobalAverage


@declare(Capability.FAST)
class GossipPGA(WithGlobalAverage):
    """Gossip-PGA: D-PSGD in which every H-th round averages over all workers instead of the neighbours.

        algorithm: {name: gossip_pga, period: 10}
        topology: ring

    Use it when gossip on a sparse graph mixes too slowly and an occasional all-reduce is affordable; that all-reduce
    waits for all workers.

    Each step is:

        x_i ← Σ_j W_ij (x_j − η ∇L^j(x_j))

    In every H-th round, where H = `period`, W_ij is replaced by 1/M. A round consists of `local_steps` steps.

    Invariant: averaging preserves the mean of all x_m. With H = 1, this is local SGD with period 1.
    Cost per step: one parameter vector to each neighbour; in every H-th round, one collective instead.
    Evidence: unchecked against a source. It is tested only against our own statement of the update rule.
    Source: Chen et al. 2021, arXiv:2105.09080, algorithm 1.
    """

    name: Literal["gossip_pga"] = "gossip_pga"
    period: Rounds

    def unfit(self, settings: Settings) -> str | None:
        return WithCollective.unfit(self, settings) or InRounds.unfit(self, settings)

    def sends_along_topology(self) -> bool:
        return self.period != 1

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        group = w.allreduce(self.averaging, timeout_s=self.timeout_s)
        while True:
            round_ = group.enter(w)
            yield from w.local_steps(self.local_steps - 1)
            gradient = w.gradient()
            yield w.compute()
            w.step(gradient)
            if (w.round + 1) % self.period:
                exchange.tell(w.row)
                yield from exchange.mix_in(self.timeout_s)
            else:
                mean = yield group.arrive(round_, w, exchange.brought(), size_bytes=exchange.size_bytes)
                exchange.take(mean)
            w.round += 1
