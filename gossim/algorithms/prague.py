from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, AnyCollective, NoCompression, Process, Quantization, RingCollective, Worker
from gossim.schema import GroupSize, Index, Period, Timeout


class Prague(Algorithm):
    """Prague: workers average in small random groups that are formed on demand, so a straggler delays only its group.

        algorithm: {name: prague, group_size: 2}

    Use it so that a straggler delays only a few workers at a time. Any two workers must be able to communicate.

    After `period` steps, a worker requests a group. If the worker has not yet been assigned to a group, all unassigned
    workers are randomly partitioned into groups of `group_size` (the last may be smaller). A group waits until all its
    members have finished their steps. They then average their parameters and the group is dissolved.

    `lead: k` keeps stragglers from delaying the others. When a worker requests a group, gossim leaves out the workers
    that lag far behind. These are the workers that are more than k rounds of averaging behind the requester. Requesting
    a group takes no time. Groups are disjoint, so they never wait for each other.

    Invariant: averaging preserves the mean of all x_m. If every group contains all workers, this is `local_sgd`.
    Cost: one collective within a group every `period` steps.
    Evidence: unchecked against a source. The implementation, its test and this description were written from memory of
    the paper.
    Source: Luo, He, Zhuo, Qian 2020, arXiv:1909.08029, global division with a filter for slow workers.

    Attributes:
        group_size: The number of workers in each random group. The last group may be smaller.
        period: The number of local steps before a worker requests a group. You can also give it in epochs, as in `2
            epochs`.
        lead: When a worker requests a group, gossim leaves out the workers that are more than this many averaging
            rounds behind it. Null sets no limit.
    """

    family = "groups"
    waits_for = "its group"
    sends_parameters = True

    name: Literal["prague"] = "prague"
    group_size: GroupSize
    period: Period = 1
    lead: Index | None = None
    collective: AnyCollective = RingCollective()
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        while True:
            yield from w.local_steps(self.period)
            group = yield from w.group(
                self.collective,
                size=self.group_size,
                lead=self.lead,
                timeout_s=self.timeout_s,
                compression=self.compression,
            )
            w.x = yield from w.all_mean(w.x, group=group, keeps_rest=True)
            w.round += 1
