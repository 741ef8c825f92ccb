from __future__ import annotations

from typing import Annotated, ClassVar, Literal

from ..schema.bounds import Bounds
from ..schema.fields import AS_INTEGER, Index
from ..schema.periods import Period
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._exchange import ParameterExchange
from ._families import WithCollective


@declare(Capability.FAST | Capability.STANDARD_GROUP_SIZE)
class Prague(WithCollective):
    """Prague: workers average in small random groups that are formed on demand, so a straggler delays only its group.

        algorithm: {name: prague, group_size: 2}

    Use it to limit a straggler's delay to a few workers at a time; any group of workers must be able to run a
    collective.

    After `period` steps, a worker requests a group. If it has not been assigned one, all unassigned workers are
    randomly partitioned into groups of `group_size` (the last may be smaller). Each member joins when it has finished
    its steps. When all have joined, they average their parameters and the group is dissolved.

    With `lead: k`, workers that are more than k rounds behind the requesting worker are not assigned, so they delay no
    one. Requesting a group takes no time. Groups are disjoint, so they never wait for each other.

    Invariant: averaging preserves the mean of all x_m. If every group contains all workers, this is `local_sgd`.
    Cost: one collective within a group every `period` steps.
    Evidence: unchecked against a source. The implementation, its test and this description were written from memory of
    the paper.
    Source: Luo, He, Zhuo, Qian 2020, arXiv:1909.08029, global division with a filter for slow workers.
    """

    family: ClassVar[str] = "groups"
    waits_for: ClassVar[str] = "its group"
    sends_parameters: ClassVar[bool] = True
    name: Literal["prague"] = "prague"
    group_size: Annotated[int, Bounds("an integer >= 2", ge=2), AS_INTEGER]
    period: Period = 1
    lead: Index | None = None

    def unfit(self, settings: Settings) -> str | None:
        if settings.faults and settings.workers > 1 and self.timeout_s is None:
            return "must have a timeout_s if workers can fail: a recovering worker joins another group"
        return super().unfit(settings)

    def worker(self, w: Worker) -> Process:
        exchange = ParameterExchange(w, self)
        while True:
            yield from w.local_steps(self.period)
            group = yield w.find_group(self.group_size, self.lead, self.averaging, self.timeout_s)
            round_ = group.enter(w)
            mean = yield group.arrive(round_, w, exchange.brought(), size_bytes=exchange.size_bytes)
            w.leave_group()
            exchange.take(mean)
            w.round += 1
