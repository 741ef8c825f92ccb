from __future__ import annotations

from typing import Literal

from gossim.algorithms import (
    Algorithm,
    AnyAggregate,
    AnyCollective,
    AnyCompression,
    Buckets,
    ErrorFeedback,
    Group,
    Mean,
    NoCompression,
    Process,
    RingCollective,
    Worker,
)
from gossim.schema import Index, Quantity, SomeProbability, Timeout


class AllReduce(Algorithm):
    """Synchronous SGD: in every round, all workers apply the mean of their gradients.

        algorithm: {name: allreduce, collective: ring}

    Use it as the synchronous baseline. It computes the same updates as DistributedDataParallel. Without `backup` or
    `timeout_s`, every round waits for the slowest worker. `buckets: ddp` overlaps the all-reduce with the backward
    pass, as DistributedDataParallel does.

    Each round is:

        x ← x − η (1/M) Σ_m ∇L^m(x)

    With `problem.weighting: samples`, each gradient is weighted by its worker's number of samples.
    `optimizer.clip_norm` applies to the mean, as with DistributedDataParallel.

    A round lasts as long as its slowest gradient plus the collective. The following keys change the timing:

    - `backup: k` closes a round when M − k gradients have arrived. All workers then apply the mean of these gradients.
      The k late gradients are discarded, and their workers apply the same mean. Ties between simultaneous arrivals are
      broken at random.
    - `timeout_s` closes a round at most that long after its first gradient. A gradient that arrives exactly at the
      deadline is included. Without `timeout_s`, a round waits for failed workers, except for as many as the key
      `backup` allows it to skip. If the awaited workers never recover, the run stops.
    - `stop` says what a late worker does when the round closes. By default, it abandons its gradient at once, even in
      the middle of a stall. With `stop: false`, it must finish the dropped gradient before it can start the next one.
      Meanwhile, it still receives and applies the mean of every round.

    `aggregate` replaces the mean by a rule that resists faulty workers: `median`, `trimmed_mean` or `clipping`. These
    rules need all gradients in one place. With `collective: ring`, the workers therefore perform an all-gather, which
    sends M(M−1) vectors. Robust aggregation also works with `collective: parameter_server`, but with no other
    collective.

    A worker that recovers from a failure receives the shared x at the end of a round.

    Invariant: all x_m are equal, so the consensus distance is 0.
    Cost per round: one collective. With `ring`, the workers send 2(M−1) parameter vectors in total.
    Evidence: independent implementation run. The iterates match the all-reduce baseline of epfml/relaysgd (e1e332b).
    For `backup`, tensorflow/tensorflow (01788c9, `tensorflow/python/training/sync_replicas_optimizer.py`) was read. It
    also averages the first M − k gradients, and drops the late ones.
    Differences: TensorFlow's late workers always finish their gradients, as with `stop: false`. TensorFlow's fast
    workers may contribute several gradients to one round.
    Source: the "map-reduce" baseline of GoSGD (arXiv:1611.09726); backup workers: Chen et al., arXiv:1604.00981.

    Attributes:
        timeout_s: The maximum time from a round's first gradient until the round closes, in seconds. With null, a round
            also waits for failed workers.
        backup: The number k of slowest workers that a round does not wait for. Their gradients are discarded.
        stop: By default, a late worker stops computing its gradient as soon as the round closes. With `stop: false`,
            the worker first finishes this gradient, which is discarded anyway.
        aggregate: How the gradients are combined. The default is their `mean`. The alternatives `median`,
            `trimmed_mean` and `clipping` resist faulty workers.
    """

    family = "synchronous"
    waits_for = "all workers"
    joins_every_round = True
    counts_samples = True
    one_rate = "applies the same mean gradient on all workers"
    one_start = "averages gradients, not parameters"

    name: Literal["allreduce"] = "allreduce"
    collective: AnyCollective = RingCollective()
    timeout_s: Timeout | None = None
    backup: Index = 0
    stop: bool | None = None
    buckets: Buckets | None = None
    backward_share: SomeProbability = 0.67
    reduction_s_per_byte: Quantity = 0.0
    compression: AnyCompression = NoCompression()
    error_feedback: ErrorFeedback = 0.0
    aggregate: AnyAggregate = Mean()

    def worker(self, w: Worker) -> Process:
        group = yield from w.group(
            self.collective,
            timeout_s=self.timeout_s,
            backup=self.backup,
            stop=self.stop,
            buckets=self.buckets,
            backward_share=self.backward_share,
            reduction_s_per_byte=self.reduction_s_per_byte,
            compression=self.compression,
            error_feedback=self.error_feedback,
            aggregate=self.aggregate,
            brings_back=True,
            clips_mean=True,
        )
        while True:
            yield from w.checkpoint()
            yield from self.one_step(w, group)

    def one_step(self, w: Worker, group: Group) -> Process:
        """Take the step x ← x − η · (the mean of the gradients). Use `yield from`."""
        gradient = yield from w.compute_gradient(group=group)
        w.step((yield from w.all_mean(gradient, group=group)))

    def uses_restart(self) -> bool:
        return self.timeout_s is None and self.collective.in_front
