"""The candidate that trains on the fastest machine alone, if the speeds are drawn for each seed."""

from __future__ import annotations

from ...scenario.arm import Arm
from ...scenario.controls.subcluster import (
    Write,
    drawn_speeds,
    drawn_stragglers,
    fast_subcluster,
    relative_step_times,
    renumbered_stragglers,
)
from ...scenario.overrides import ScenarioDict


def fastest_drawn_factor(cluster: Arm) -> float | None:
    """Return the median slowdown of the fastest machine, or None unless one distribution gives all drawn speeds.

    The smallest of n draws lies below the quantile q with probability 1 − (1 − q)ⁿ. Only the machines that no other
    rule slows down count.
    """
    rules = drawn_speeds(cluster)
    if len(rules) != 1:
        return None
    distribution = rules[0].profile(0).drawn_from
    if distribution is None or rules[0].count(cluster.workers) < cluster.workers:
        return None

    times = relative_step_times(cluster)
    count = int((times == times.min()).sum())
    count -= sum(rule.count(count) for rule in drawn_stragglers(cluster))
    return distribution.quantile(1 - 0.5 ** (1 / max(1, count)))


def fastest_drawn_machine(cluster: Arm, members: list[int], write: Write) -> ScenarioDict:
    """Return the sections of an arm whose one member has the `fastest_drawn_factor` in every seed."""
    sections = fast_subcluster(cluster, members, write)
    drawn = [*drawn_speeds(cluster), *drawn_stragglers(cluster)]
    kept = [rule for rule in cluster.compute.stragglers if rule not in drawn]
    rules = [*renumbered_stragglers(kept, members), {"workers": [0], "factor": fastest_drawn_factor(cluster)}]
    return sections | {"compute": sections.get("compute", {}) | {"stragglers": rules}}
