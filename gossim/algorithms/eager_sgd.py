from __future__ import annotations

from typing import Literal

from gossim.algorithms import (
    Algorithm,
    AnyCollective,
    AnyCompression,
    ErrorFeedback,
    NoCompression,
    Process,
    RingCollective,
    Worker,
)
from gossim.schema import Timeout


class EagerSGD(Algorithm):
    """Eager-SGD: synchronous SGD with a partial all-reduce that does not wait for all workers.

        algorithm: {name: eager_sgd, trigger: majority}

    Use it when step times vary from round to round and all workers should keep the same parameters. No worker may fail.

    A round is one partial all-reduce. It sums the gradients that have been finished since the previous round. All
    workers then apply x ← x − η G, where G is this sum divided by M. The key `trigger` decides when a round starts:

    - `trigger: solo`: the first worker to finish its gradient starts the round.
    - `trigger: majority`: gossim picks a random worker for each round. The round starts when this worker has finished
      its gradient. On average, half of the workers have finished by then.

    A worker that has finished its gradient waits until the round ends. A worker that is still computing also applies
    the step, and its stale gradient is included in the next round.

    Invariant: all x_m are equal, so the consensus distance is 0. With one worker, this is plain SGD.
    Cost per round: one collective.
    Evidence: official code read. Shigangli/eager-SGD (d96905a) has the same two triggers and also divides by M.
    Differences: the official ImageNet optimizer clears its send buffer after each call, so it appears to drop late
    gradients, which gossim keeps. Under `solo`, the official code synchronizes all workers after every 32 partial
    rounds. In that code, a worker that is several rounds behind receives only the last G; in gossim, it applies all
    steps. gossim omits the paper's periodic model averaging.
    Source: Li, Ben-Nun, Di Girolamo, Alistarh, Hoefler 2020, arXiv:1908.04207.

    Attributes:
        trigger: Which worker starts a round by finishing its gradient. With `solo`, it is the first worker to finish;
            with `majority`, it is a worker drawn at random for each round.
        timeout_s: A timeout in seconds, which has no effect here, because only `trigger` decides when a round starts.
    """

    family = "synchronous"
    waits_for = "the first worker, or a random one"
    all_up = True
    cannot_skip = "keeps all workers at the same x"
    one_rate = "applies the same mean gradient on all workers"
    one_start = "averages gradients, not parameters"

    name: Literal["eager_sgd"] = "eager_sgd"
    trigger: Literal["solo", "majority"] = "majority"
    collective: AnyCollective = RingCollective()
    compression: AnyCompression = NoCompression()
    error_feedback: ErrorFeedback = 0.0
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        group = yield from w.group(
            self.collective,
            trigger=self.trigger,
            timeout_s=self.timeout_s,
            compression=self.compression,
            error_feedback=self.error_feedback,
        )
        while True:
            yield from group.contribute((yield from w.compute_gradient(counts=False)))
