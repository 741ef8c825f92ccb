"""The remedy for slow machines that keeps them in synchronous SGD: smaller batches."""

from __future__ import annotations

import numpy as np

from ...cluster.compute.work_time import WorkTime
from ...scenario.arm import Arm
from ...scenario.overrides import Sections
from .candidates import MIN_GAIN

NOMINAL_BATCH = 100
"""The batch size that is divided among the workers if none is known."""


def balanced_batches(sections: Sections, cluster: Arm, times: np.ndarray) -> Sections | None:
    """Return the sections that divide the global batch in proportion to speed, or None if that gains too little."""
    has_batches = bool(cluster.problem and cluster.problem.batch_size)
    before = np.array(cluster.batch_sizes if has_batches else [NOMINAL_BATCH] * cluster.workers)
    per_sample = times / before
    sizes = np.maximum(1, (before.sum() / per_sample / (1 / per_sample).sum()).astype(int))
    while sizes.sum() > before.sum():  # a very slow worker still has one sample
        sizes[sizes.argmax()] -= 1
    while sizes.sum() < before.sum():
        sizes[((sizes + 1) * per_sample).argmin()] += 1
    if times.max() < MIN_GAIN * (sizes * per_sample).max():
        return None
    balanced: Sections = {}
    if has_batches:
        balanced["problem"] = {"batch_size": sizes.tolist()}
        if _times_follow_batches(cluster):
            return balanced
    factors = sizes / before
    rules = list(sections["compute"].get("stragglers", []))
    for factor in np.unique(factors).tolist():
        rules.append({"workers": np.flatnonzero(factors == factor).tolist(), "factor": factor})
    return balanced | {"compute": {"stragglers": rules}}


def _times_follow_batches(cluster: Arm) -> bool:
    """Return whether the cluster computes its step times from the batch sizes."""
    source = cluster.compute.time_s
    if isinstance(source, WorkTime):
        return not source.samples_per_gradient
    if source == "trace" and cluster.trace:
        return not cluster.trace.samples_per_gradient
    return False
