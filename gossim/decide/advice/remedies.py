"""The remedies for slow machines within synchronous SGD: smaller batches, or only the fastest machine."""

from __future__ import annotations

from pathlib import Path

import numpy as np

from ...analysis.controls.subcluster import (
    drawn_stragglers,
    fast_subcluster,
    relative_step_times,
    renumbered_stragglers,
)
from ...cluster.compute.stragglers import Straggler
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


def drawn_speeds(cluster: Arm) -> list[Straggler]:
    """Return the rules by which a machine's speed differs between seeds, apart from the `drawn_stragglers`."""
    rules: list[Straggler] = []
    for rule in cluster.compute.stragglers:
        if not rule.count(cluster.workers) or rule in drawn_stragglers(cluster):
            continue
        selects_some = rule.fraction is not None and rule.count(cluster.workers) < cluster.workers
        profile = rule.profile(0)
        if profile.drawn_from or (profile.is_constant and selects_some):
            rules.append(rule)
    return rules


def fastest_drawn_factor(cluster: Arm) -> float | None:
    """Return the median slowdown of the fastest machine, or None unless one distribution gives all drawn speeds.

    The smallest of n draws lies below the quantile q with probability 1 − (1 − q)ⁿ. Only the machines that no other
    rule slows down count.
    """
    rules = drawn_speeds(cluster)
    distribution = rules[0].profile(0).drawn_from if len(rules) == 1 else None
    if distribution is None or rules[0].count(cluster.workers) < cluster.workers:
        return None
    times = relative_step_times(cluster)
    count = int((times == times.min()).sum())
    count -= sum(rule.count(count) for rule in drawn_stragglers(cluster))
    return distribution.quantile(1 - 0.5 ** (1 / max(1, count)))


def fastest_drawn_machine(cluster: Arm, members: list[int], folder: Path) -> Sections:
    """Return the sections of an arm whose one member has the `fastest_drawn_factor` in every seed."""
    sections = fast_subcluster(cluster, members, folder)
    drawn = [*drawn_speeds(cluster), *drawn_stragglers(cluster)]
    kept = [rule for rule in cluster.compute.stragglers if rule not in drawn]
    rules = [*renumbered_stragglers(kept, members), {"workers": [0], "factor": fastest_drawn_factor(cluster)}]
    return sections | {"compute": sections.get("compute", {}) | {"stragglers": rules}}
