"""Base classes for families of algorithms, with their shared parameters and compatibility checks."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any, ClassVar

from ..algorithms._base import Algorithm
from ..algorithms._compression import LowRank
from ..algorithms._rules import NEEDS_REPLY_TIMEOUT, may_fail, round_cautions, unfit_group, unfit_to_send_changes
from ..cluster.collectives.buckets import Buckets, Overlap
from ..cluster.collectives.standard import AnyCollective, Collective, RingCollective
from ..cluster.topology import WeightUse
from ..schema.fields import SomeProbability, Timeout
from ..schema.periods import Period
from ..settings import Settings
from ..sim.collectives.base import Averaging
from ..sim.inspection.capabilities import Capability, declare
from ..sim.network.message import Message
from ..sim.nodes.group import GroupOptions, gathering
from ..sim.nodes.rpc import Reply
from ..sim.nodes.server import Server
from ..sim.nodes.worker import Worker
from ..sim.state.context import Call
from ..sim.state.protocols import Process
from .compressing import Compressing, Compressor


@declare(Capability.STANDARD_COLLECTIVE)
class WithCollective(Compressing):
    """Base class for algorithms that average with a `collective`.

    With `timeout_s`, a round closes that long after the first worker has arrived. Without it, the round waits for
    workers that are down, and the run stops if one has failed permanently.

    Compressed vectors cannot be summed in transit, so they are exchanged by all-gather. Only the factors of `low_rank`
    can be summed.

    Attributes:
        attaches_compressor: Whether `worker` calls `Compressor.attach`, which lets its all-reduce sum factors.
    """

    attaches_compressor: ClassVar[bool] = False
    waits_for: ClassVar[str] = "all workers"
    uses_topology: ClassVar[bool] = False
    collective: AnyCollective = RingCollective()
    timeout_s: Timeout | None = None

    @property
    def sums_factors(self) -> bool:
        return self.attaches_compressor and isinstance(self.compression, LowRank)

    @property
    def gathers(self) -> bool:
        """Whether the vectors cannot be summed in transit, and are therefore exchanged by all-gather."""
        return self.compresses and not self.sums_factors

    @property
    def sums(self) -> bool:
        """Whether the result is the plain mean of the workers' vectors, with no compression or robust rule."""
        return not self.compresses

    @property
    def averaging(self) -> Collective:
        """The collective to use: an all-gather if the algorithm `gathers`, otherwise `collective`."""
        return gathering(self.collective) if self.gathers else self.collective

    def goes_on_without(self, settings: Settings) -> bool:
        """Return whether an average may continue without some of the workers."""
        return bool(settings.faults) or self.timeout_s is not None or getattr(self, "backup", 0) > 0

    def _group_options(self) -> GroupOptions:
        backup = getattr(self, "backup", 0)
        size = getattr(self, "group_size", None)
        return GroupOptions(self.collective, None, self.timeout_s, backup, compression=self.compression, size=size)

    def _calls(self, settings: Settings) -> tuple[Call, ...]:
        return (Call("group", self._group_options()._asdict()), *super()._calls(settings))

    def unfit_since_last(self, settings: Settings) -> str | None:
        """Return why changes since the last average cannot be compressed under these settings, or None if they can."""
        return unfit_to_send_changes(self.compression, 0.0 if self.goes_on_without(settings) else None, settings)

    def unfit(self, settings: Settings) -> str | None:
        return unfit_group(self._group_options(), settings, self.gathers)


@declare(Capability.STANDARD_BUCKETS)
class Overlapping(WithCollective):
    """Base class for algorithms that can overlap the collective with the backward pass, as DDP does.

    `buckets` is the number of buckets (an integer) or their size in bytes (a float). The value `ddp` imitates
    DistributedDataParallel, which fills buckets with whole tensors, starting from the last layer. The first bucket
    closes at 1 MiB, and the others at 25 MiB. Without a model, or if you set `network.message_bytes`, the buckets have
    exactly these sizes.

    A bucket's all-reduce starts when all workers have computed that bucket, and the previous all-reduce has finished.
    The collective `gloo` runs two all-reduces at a time. The backward pass is the last `backward_share` of the compute
    time. Overlap changes only the timing, not the parameters. If a worker fails or times out, the round discards its
    buckets, and the remaining workers then average the whole vector. Later rounds overlap again.
    """

    buckets: Buckets | None = None
    backward_share: SomeProbability = 0.67

    def _group_options(self) -> GroupOptions:
        return super()._group_options()._replace(buckets=self.buckets, backward_share=self.backward_share)

    def without_effect(self) -> dict[str, str]:
        idle = self.buckets is None and self.backward_share != type(self).model_fields["backward_share"].default
        return {"backward_share": "because there are no buckets"} if idle else {}

    def uses_restart(self) -> bool:
        return self.timeout_s is None and self.collective.in_front

    @property
    def overlap(self) -> Overlap | None:
        """How the average overlaps with the gradient before it, or None if it does not."""
        return None if self.buckets is None else Overlap(self.buckets, self.backward_share)

    def local_steps(self, w: Worker, group: Averaging, count: int) -> Process:
        """Take `count` steps before an average of parameters. Use `yield from`.

        With buckets, the average begins during the last step, because a parameter is final as soon as its last gradient
        is.
        """
        if self.overlap is None:
            yield from w.local_steps(count)
            return
        yield from w.local_steps(count - 1)
        gradient = w.gradient()
        computed = w.compute()
        group.computes(w)
        yield computed
        w.step(gradient)


class BetweenExchanges(Algorithm):
    """Base class for algorithms with H = `local_steps` steps per exchange. A cost "per step" is then per H steps."""

    local_steps: Period = 1

    def exchanges_of(self, w: Worker) -> int:
        """Return the round of a time-varying topology. It counts exchanges, not steps, so that no graph is skipped."""
        return w.steps // self.local_steps

    def steps_until(self, w: Worker, probability: float) -> Generator[Any, Any, bool]:
        """Take local steps, and return whether an exchange follows, which is random. Use `yield from`."""
        if self.local_steps == 1:
            return (yield from w.local_steps_until(probability))
        yield from w.local_steps(self.local_steps)
        return w.rng.random() < probability


class InRounds(Compressing):
    """Base class for algorithms that synchronize with their neighbours in every round.

    A waiting worker checks for failed neighbours and lost messages every `timeout_s` seconds. It uses its own value in
    place of each missing one.

    Attributes:
        cannot_skip: Why no neighbour may be skipped, as a phrase that follows the algorithm's name in an error message.
            If it is not empty, failures and lost messages are rejected.
    """

    family: ClassVar[str] = "gossip"
    waits_for: ClassVar[str] = "its neighbours"
    sends_parameters: ClassVar[bool] = True
    uses_topology: ClassVar[bool] = True
    uses_weights: ClassVar[WeightUse] = "average"
    timeout_s: Timeout | None = None

    def unfit(self, settings: Settings) -> str | None:
        if settings.workers == 1:
            return None
        if settings.faults and self.cannot_skip:
            return f"{self.cannot_skip}, so it does not work if workers fail"
        if settings.loses_messages and (self.all_messages or self.all_up):
            reason = self.cannot_skip or "cannot skip a neighbour"
            return f"{reason}, so a timeout_s does not help: if messages can be lost, network.resend must be true"
        if settings.loses_messages and self.timeout_s is None:
            return (
                "waits for each message of its neighbours: if messages can be lost, it must have a timeout_s to go on "
                "without them, or network.resend must be true"
            )
        if settings.faults and self.timeout_s is None:
            return "must have a timeout_s if workers can fail: a neighbour's message may never arrive"
        return self.unfit_topology(settings)

    def cautions(self, settings: Settings) -> list[str]:
        return round_cautions(self, settings)

    def unfit_topology(self, settings: Settings) -> str | None:
        return settings.topology.unfit_to_average(self.undirected)

    def peers_each(self, settings: Settings) -> float:
        """Return the mean number of workers to which a worker sends in a round."""
        return settings.topology.mean_degree(settings.workers)


class BiasCorrected(BetweenExchanges, InRounds):
    """Base class for algorithms that correct the bias from non-IID data, by using values from the previous round.

    This works only if every message of every round arrives, and if all rounds use the same symmetric W.
    """

    all_up: ClassVar[bool] = True
    all_messages: ClassVar[bool] = True
    cannot_skip: ClassVar[str] = "carries a correction from one round to the next"
    undirected: ClassVar[bool] = True
    static: ClassVar[bool] = True

    def unfit_topology(self, settings: Settings) -> str | None:
        if not settings.topology.is_static:
            return f"the topology '{settings.topology.name}' changes from round to round, but W must be fixed"
        return super().unfit_topology(settings)

    def corrected_steps(self, w: Worker, *correction: tuple[float, int]) -> Generator[Any, Any, int]:
        """Take all steps of a round but the last, and return the last step's gradient. Use `yield from`.

        After each step, x moves by 1/H of the round's correction, Σ coefficient · row.
        """
        gradient = w.gradient()
        yield w.compute()
        for _ in range(self.local_steps - 1):
            w.step(gradient)
            w.combine(w.row, (1.0, w.row), *((factor / self.local_steps, row) for factor, row in correction))
            gradient = w.gradient()
            yield w.compute()
        return gradient

    def last_step(self, w: Worker, gradient: int, *correction: tuple[float, int]) -> None:
        """Take the last step of a round, and undo the corrections, so that x reflects only the optimizer steps."""
        w.step(gradient)
        if share := 1 - 1 / self.local_steps:
            w.combine(w.row, (1.0, w.row), *((-share * factor, row) for factor, row in correction))


class WithServer(Algorithm):
    """Base class for algorithms with a parameter server. After `timeout_s` without a reply, a worker continues."""

    family: ClassVar[str] = "server"
    waits_for: ClassVar[str] = "the server"
    servers: ClassVar[int] = 1
    one_start: ClassVar[str] = "replaces the workers' parameters by those of its server"
    uses_topology: ClassVar[bool] = False
    timeout_s: Timeout | None = None

    def unfit(self, settings: Settings) -> str | None:
        may_lose_answers = settings.loses_messages or may_fail(settings)
        return NEEDS_REPLY_TIMEOUT if may_lose_answers and self.timeout_s is None else None


@declare(Capability.EPOCHS_BY_STEPS)
class LocalStepsWithServer(WithServer):
    """Base class for algorithms in which workers train locally, and send their results to a server.

    A worker sends its update, or its parameters if `sends_change` is false, and continues from the server's reply.
    Subclasses implement the server in `arrived`. The `note` of the reply can set the worker's next number of local
    steps. If no reply arrives in time, the worker continues from its local parameters. Steps are counted when the
    workers take them.
    """

    family: ClassVar[str] = "local steps"
    waits_for: ClassVar[str] = "the server, every few steps"
    sends_change: ClassVar[bool] = True
    local_steps: Period

    def worker(self, w: Worker) -> Process:
        start = w.draft(w.row)
        compress = Compressor(w, self)
        steps = self.local_steps
        while True:
            began_s = w.now_s
            yield from w.local_steps(steps)
            if w.alone:
                continue
            w.combine(start, *([(1.0, start), (-1.0, w.row)] if self.sends_change else [(1.0, w.row)]))
            compress(start)
            answer = yield w.ask(
                w.server(), "arrived", [start], self.timeout_s,
                version=w.version, size_bytes=compress.size_bytes, note=(w.now_s - began_s) / steps,
            )  # fmt: skip
            steps = w.accept(answer) or steps
            w.combine(start, (1.0, w.row))

    def arrived(self, server: Server, message: Message, reply: Reply) -> None:
        """Process a worker's update or parameters on the server, and reply."""
        raise NotImplementedError
