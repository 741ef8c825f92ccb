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
    balanced: Sections = {"problem": {"batch_size": sizes.tolist()}} if has_batches else {}
    source = cluster.compute.time_s
    workload = source if isinstance(source, WorkTime) else cluster.trace if source == "trace" else None
    if has_batches and workload and not workload.samples_per_gradient:  # the step times follow the batch sizes
        return balanced
    factors = sizes / before
    rules = [{"workers": np.flatnonzero(factors == f).tolist(), "factor": f} for f in np.unique(factors).tolist()]
    return balanced | {"compute": {"stragglers": [*sections["compute"].get("stragglers", []), *rules]}}
