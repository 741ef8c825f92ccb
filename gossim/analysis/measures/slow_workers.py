"""Find the workers that were slow in one task, from the time that they spent computing.

The screen, the figures, the animation and the shares all use this definition.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from itertools import product

import numpy as np
import pandas as pd

from ...base.errors import InputError
from ...cluster.compute.compute_time import RecordingExhausted
from ...scenario.arm import Arm
from ...tables.run_data import RunData
from .samples import rows_at

SLOW_FACTOR = 1.5
"""A worker is slow if its steps take at least this many times as long as those of a fast worker."""

ROUNDING = 1e-9

STANDARD_ERRORS = 4
"""The logarithm of that ratio must also exceed this many standard errors, because equal workers differ by chance."""

SAMPLED_STEPS = 200
"""The number of step times from which their mean and their spread are estimated."""

DRAWN_FACTOR = 1.1
"""The step times of a slow worker must also be this much longer. Dropped gradients alone do not make it slow."""


def slow_by_seed(arm: Arm, workers: pd.DataFrame) -> dict[int, list[int]]:
    """Return the slow workers of an arm in each seed, given the rows of `workers` at the last probes."""
    return {
        seed: slow_workers(arm, int(seed), rows["steps"].tolist(), rows["busy_s"].tolist(), rows["time_s"].max())
        for seed, rows in workers.groupby("seed")
    }


def slow_in_first_seed(results: RunData, name: str) -> list[int]:
    """Return the slow workers of an arm in the seed that the figures show."""
    seed = results.scenario.seed
    last_probe = results.of_run("probes", name, seed, ["arm", "seed", "time_s"]).tail(1)
    workers = rows_at(results, "workers", last_probe, ["steps", "busy_s"])
    return slow_by_seed(results.scenario.arms[name], workers).get(seed, [])


def slow_workers(arm: Arm, seed: int, steps: Sequence[int], busy_s: Sequence[float], end_s: float) -> list[int]:
    """Return the workers whose steps took clearly longer than those of the fastest. These may be most workers.

    If the compute time follows from the batch size, a slow worker is also found if a smaller batch hides that.

    Args:
        arm: The arm of the task.
        seed: Its seed.
        steps: The number of steps that each worker has taken.
        busy_s: The time that each worker has spent computing, including gradients that were dropped.
        end_s: The duration of the task.
    """
    if not any(steps):
        return []
    counts = np.maximum(steps, 1)
    works = [np.ones(len(steps))]
    if len(set(arm.batch_sizes)) > 1 and arm.work_s(0):
        works.append(np.array([arm.work_s(worker) for worker in range(len(steps))]))

    # The fastest worker may have failed after too few steps for a test, so the fastest of the busier half is tried too.
    slow: set[int] = set()
    for work, least_steps in product(works, (1, np.median(counts))):
        unit_s = np.asarray(busy_s) / counts / work
        fastest = int(np.argmin(np.where(np.asarray(steps) >= least_steps, unit_s, np.inf)))
        candidates = set(np.flatnonzero(unit_s > (SLOW_FACTOR - ROUNDING) * unit_s[fastest]).tolist()) - slow
        if not candidates:
            continue

        try:
            fast_s = _step_times(arm, seed, fastest, end_s) / work[fastest]
        except InputError:  # the step times are in a file that a reader of the run may not open
            slow.update(candidates)
            continue

        relative_error = fast_s.std() / fast_s.mean() * np.sqrt(1 / counts + 1 / counts[fastest])
        is_significant = unit_s > np.exp(STANDARD_ERRORS * relative_error) * unit_s[fastest]
        for worker in candidates:
            if not is_significant[worker]:
                continue
            own_s = _step_times(arm, seed, worker, end_s) / work[worker]
            if own_s.mean() > DRAWN_FACTOR * fast_s.mean():
                slow.add(worker)
    return sorted(slow)


def _step_times(arm: Arm, seed: int, worker: int, end_s: float) -> np.ndarray:
    """Return the durations of steps that begin at evenly spaced times of the run. A recording may have fewer."""
    pace = arm.gradient_s(seed, worker)
    steps_s = []
    with suppress(RecordingExhausted):
        for start_s in np.linspace(0, end_s, SAMPLED_STEPS, endpoint=False).tolist():
            steps_s.append(pace(start_s))
    return np.array(steps_s)
