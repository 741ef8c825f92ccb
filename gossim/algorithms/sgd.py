from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, Process, Worker


class SGD(Algorithm):
    """Plain SGD without communication: x ← x − η ∇L(x). With one worker, it is the baseline for all other algorithms.

        algorithm: {name: sgd}
        workers: 1

    Use it as the reference when you measure the gain from adding workers. Synchronous SGD on several workers is
    `allreduce`.

    If there are several workers, each trains independently, starting from the same parameters.

    Cost: nothing is sent.
    Evidence: independent implementation run. After 40 steps of one worker, the parameters match `torch.optim.SGD`,
    `Adam` and `AdamW`.
    Source: Robbins and Monro 1951 (doi:10.1214/aoms/1177729586).
    """

    family = "alone"
    counts_samples = True

    name: Literal["sgd"] = "sgd"

    def worker(self, w: Worker) -> Process:
        yield from w.local_steps()
