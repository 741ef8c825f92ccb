from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Index, Quantity
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._aggregation import AnyAggregate, Mean, RobustReduction, unfit_to_reduce
from ._base import Process
from ._compressing import Compressor, WithErrorFeedback
from ._families import Overlapping


@declare(Capability.FAST | Capability.AVERAGES_EVERY_GRADIENT)
class AllReduce(WithErrorFeedback, Overlapping):
    """Synchronous SGD: in every round, all workers apply the mean of their gradients.

        algorithm: {name: allreduce, collective: ring}

    Use it as the synchronous baseline, which is what DistributedDataParallel computes; `buckets: ddp` adds its overlap,
    and without `backup` or `timeout_s`, every round waits for the slowest worker.

    Each round is:

        x ← x − η (1/M) Σ_m ∇L^m(x)

    With `problem.weighting: samples`, the mean is Σ_m n_m ∇L^m / Σ_m n_m over the gradients that arrive in time, where
    worker m has n_m samples. `optimizer.clip_norm` applies to the mean, as with DistributedDataParallel.

    A round lasts as long as its slowest gradient plus the collective. These parameters change the timing:

    - `backup: k` closes a round when M − k gradients have arrived, and all workers apply their mean. The k late workers
      discard their gradients and continue with the others. Ties between simultaneous arrivals are broken at random.
    - `timeout_s` closes a round at most that long after its first gradient. A gradient that arrives exactly at the
      deadline is included. Without `timeout_s`, a round waits for failed workers, and the run stops if one has failed
      permanently.
    - `reduction_s_per_byte` is the time that the summation takes per byte.

    `aggregate` replaces the mean by a rule that resists faulty workers: `median`, `trimmed_mean` or `clipping`. These
    need all gradients in one place, so `ring` becomes an all-gather, which sends M(M−1) vectors. The only other
    collective that can apply them is `parameter_server`.

    A worker that recovers from a failure receives the shared x at the end of a round.

    Invariant: all x_m are equal, so the consensus distance is 0.
    Cost per round: one collective. With `ring`, the workers send 2(M−1) parameter vectors in total.
    Evidence: independent implementation run. The iterates match the all-reduce baseline of epfml/relaysgd (e1e332b).
    Backup workers are unchecked against a source.
    Source: the "map-reduce" baseline of GoSGD (arXiv:1611.09726); backup workers: Chen et al., arXiv:1604.00981.
    """

    attaches_compressor: ClassVar[bool] = True
    brings_back: ClassVar[bool] = True
    clips_mean: ClassVar[bool] = True
    counts_samples: ClassVar[bool] = True
    family: ClassVar[str] = "synchronous"
    one_rate: ClassVar[str] = "applies the same mean gradient on all workers"
    one_start: ClassVar[str] = "averages gradients, not parameters"
    name: Literal["allreduce"] = "allreduce"
    backup: Index = 0
    reduction_s_per_byte: Quantity = 0.0
    aggregate: AnyAggregate = Mean()

    @property
    def sums(self) -> bool:
        return super().sums and not self.aggregate.is_robust

    @property
    def sums_factors(self) -> bool:
        return super().sums_factors and not self.aggregate.is_robust

    @property
    def gathers(self) -> bool:
        return super().gathers or (self.aggregate.is_robust and not self.collective.servers)

    def unfit(self, settings: Settings) -> str | None:
        if self.backup >= settings.workers:
            return f"backup = {self.backup}: must be below the number of workers, {settings.workers}"
        if self.aggregate.is_robust and self.buckets is not None:
            return f"aggregate = {self.aggregate.name}: is applied to whole gradients; remove buckets"
        reason = unfit_to_reduce(self.aggregate, self.collective, settings.workers - self.backup, settings)
        return reason or super().unfit(settings)

    def worker(self, w: Worker) -> Process:
        compress = Compressor(w, self, droppable=bool(self.backup or self.timeout_s))
        added_s = self.reduction_s_per_byte
        group = w.allreduce(self.averaging, self.backup, added_s, self.timeout_s, overlap=self.overlap)
        compress.attach(group)
        if self.aggregate.is_robust and not w.alone and group.decode is None:
            group.decode = RobustReduction(self.aggregate, w.context.program)
        if not group.includes(w):
            yield group.join(w)
        while True:
            yield from w.checkpoint()
            round_ = group.enter(w)
            gradient = w.gradient()
            computed = w.compute()
            if self.overlap:
                group.computes(w)
            yield computed | round_.closed if self.backup or self.timeout_s else computed
            compress(gradient)
            mean = yield group.arrive(round_, w, gradient, size_bytes=compress.size_bytes)
            if w in round_.late:
                compress.take_back()
            w.step(mean, own=w not in round_.late)
