from __future__ import annotations

import math
from typing import Literal

from gossim.algorithms import Algorithm, AnyCollective, Process, RingCollective, Worker
from gossim.schema import Lasting, Quantity, Timeout

ROUNDING = 1e-9
"""A time that is this close to an average, in periods, counts as the time of that average."""


class TimedLocalSGD(Algorithm):
    """Timed local SGD: all workers average their parameters at fixed time intervals, regardless of their step counts.

        algorithm: {name: timed_local_sgd, period_s: 0.1}

    Use it when step times are erratic or unequal, because it neither waits for slow gradients nor discards them. The
    drawback is that a slow worker's data have less influence than a fast worker's.

    With T = `period_s`:

        x_m ← x_m − η g_m    (whenever worker m has finished a gradient g_m)
        x_m ← (1/M) Σ_j x_j    (at the times T, 2T, 3T, …)

    While the workers average, each can finish the gradient that it has started, but starts no new one. The finished
    gradient is applied to the averaged parameters. If an all-reduce is still running when the next one is due, the next
    one is skipped. With `timeout_s`, the all-reduce leaves out failed workers.

    Invariant: averaging preserves the mean of all x_m. If exactly τ steps fit into each interval, and averaging takes
    no time, this is `local_sgd` with the period τ. With one worker, this is plain SGD.
    Cost: one collective every T seconds.
    Evidence: own design. It is tested against `local_sgd`, and against a plain loop with random step times.
    Source: RETURNN also averages the parameters at a fixed time interval, so that unequal batches do not hold up the
    fast workers (`horovod_param_sync_time_diff`, github.com/rwth-i6/returnn/issues/318). So does Bagua's
    `async_model_average.py` (`sync_interval_ms`), but in a background thread, while the workers keep taking steps.

    Attributes:
        period_s: The simulated time T between two averages, in seconds.
    """

    family = "local steps"
    waits_for = "all workers, but not for their gradients"
    counts_samples = True

    name: Literal["timed_local_sgd"] = "timed_local_sgd"
    period_s: Lasting
    collective: AnyCollective = RingCollective()
    timeout_s: Timeout | None = None
    reduction_s_per_byte: Quantity = 0.0

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        group = yield from w.group(
            self.collective, timeout_s=self.timeout_s, reduction_s_per_byte=self.reduction_s_per_byte
        )
        computing = None
        number = 0  # of the next average
        while True:
            number = 1 + max(number, math.floor(w.now_s / self.period_s + ROUNDING))
            due = w.wait(number * self.period_s - w.now_s)
            while not due.processed and w.now_s / self.period_s < number - ROUNDING:
                computing = computing or w.compute_gradient(wait=False)
                yield computing | due
                if computing.is_due:
                    w.step((yield from computing))
                    computing = None
            w.x = yield from w.all_mean(w.x, group=group)
