from __future__ import annotations

from typing import ClassVar, Literal

from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressor, WithErrorFeedback
from ._families import WithCollective


@declare(Capability.FAST)
class EagerSGD(WithErrorFeedback, WithCollective):
    """Eager-SGD: synchronous SGD with a partial all-reduce that does not wait for all workers.

        algorithm: {name: eager_sgd, trigger: majority}

    Use it when step times vary from round to round and all workers should keep the same parameters; no worker may fail.

    In each round, all workers apply x ← x − η G, where G is the sum of the gradients that have arrived since the
    previous round, divided by M.

    - `trigger: solo`: the first worker to finish its gradient starts the round.
    - `trigger: majority`: a worker chosen at random for each round starts it. On average, half of the workers have
      finished by then.

    Waiting workers continue when the round ends. A worker that is still computing also applies the step, and its stale
    gradient is included in the next round.

    Invariant: all x_m are equal, so the consensus distance is 0. With one worker, this is plain SGD.
    Cost per round: one collective.
    Evidence: official code read. Shigangli/eager-SGD (d96905a) has the same two triggers and also divides by M.
    Differences: the official ImageNet optimizer clears its send buffer after each call, so it appears to drop late
    gradients, which gossim keeps. Under `solo`, it synchronizes all workers after every 32 partial rounds. A worker
    that is several rounds behind receives only the last G there; gossim applies all steps, and omits the paper's
    periodic model averaging.
    Source: Li, Ben-Nun, Di Girolamo, Alistarh, Hoefler 2020, arXiv:1908.04207.
    """

    attaches_compressor: ClassVar[bool] = True
    family: ClassVar[str] = "synchronous"
    one_rate: ClassVar[str] = "applies the same mean gradient on all workers"
    waits_for: ClassVar[str] = "the first worker, or a random one"
    all_up: ClassVar[bool] = True
    one_start: ClassVar[str] = "averages gradients, not parameters"
    name: Literal["eager_sgd"] = "eager_sgd"
    trigger: Literal["solo", "majority"] = "majority"

    def unfit(self, settings: Settings) -> str | None:
        if settings.faults and settings.workers > 1:
            return "keeps all workers at the same x, but a worker that fails would miss steps"
        if self.timeout_s is not None:
            return f"timeout_s = {self.timeout_s:g}: has no effect, because a round does not wait for late workers"
        if not self.collective.in_front:
            return "collective.barrier = false: is not supported, because one worker starts the round for all"
        return super().unfit(settings)

    def worker(self, w: Worker) -> Process:
        compress = Compressor(w, self)
        majority = self.trigger == "majority"
        group = w.partial_allreduce(self.averaging, majority, compress.size_bytes)
        compress.attach(group)
        while True:
            gradient = w.gradient()
            yield w.compute()
            compress(gradient)
            yield group.bring(w, gradient)
