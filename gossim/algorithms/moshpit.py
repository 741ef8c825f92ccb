from __future__ import annotations

from typing import Annotated, ClassVar, Literal

from ..schema.bounds import Bounds
from ..schema.fields import AS_INTEGER, Count
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import WithCollective


@declare(Capability.FAST | Capability.STANDARD_GROUP_SIZE)
class Moshpit(WithCollective):
    """Moshpit SGD: every τ steps, each worker averages within a small group that changes in every round.

    The workers form a d-dimensional grid: a worker's coordinates are the d digits of its index in base
    g = `group_size`. In round r, after τ = `period` steps, workers that differ only in digit r mod d average their
    parameters. If M = g^d, d rounds of averaging alone compute the exact mean. `timeout_s` excludes failed workers from
    an average.

    Invariant: averaging preserves the mean of all x_m.
    Cost: one collective among g workers every τ steps.
    Evidence: official code read. The averaging experiments of yandex-research/moshpit-sgd (949b60b) also average along
    alternating grid axes.
    Differences: the official code assigns random grid cells, while gossim fills them in order. For 512, 768 and 900
    workers on a 32 × 32 grid, its stored results need 8.2, 6 and 5 rounds to reach a variance of 1e-9; gossim needs 2,
    2 and 6. Forming groups through a distributed hash table is not simulated.
    Source: Ryabinin et al. 2021, arXiv:2103.03239.
    """

    family: ClassVar[str] = "groups"
    waits_for: ClassVar[str] = "its group"
    sends_parameters: ClassVar[bool] = True
    name: Literal["moshpit"] = "moshpit"
    group_size: Annotated[int, Bounds("an integer >= 2", ge=2), AS_INTEGER]
    period: Count = 1

    def unfit(self, settings: Settings) -> str | None:
        if settings.faults and settings.workers > self.group_size and self.timeout_s is None:
            return "must have a timeout_s if workers can fail: a recovering worker joins a later group than before"
        return super().unfit(settings)

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        while True:
            group = w.allreduce(self.averaging, timeout_s=self.timeout_s, members=self.members(w))
            round_ = group.enter(w)
            yield from w.local_steps(self.period)
            mean = yield group.arrive(round_, w, exchange.brought(), size_bytes=exchange.size_bytes)
            exchange.take(mean)
            w.round += 1

    def members(self, w: Worker) -> list[int]:
        """Return the group of this worker in its current round."""
        digits = 1
        while self.group_size**digits < w.workers:
            digits += 1
        place = self.group_size ** (w.round % digits)
        first = w.index - w.index // place % self.group_size * place
        return list(range(first, min(w.workers, first + self.group_size * place), place))
