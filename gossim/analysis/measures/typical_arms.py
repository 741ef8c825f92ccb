"""Choose the varied values whose timelines a figure shows."""

from __future__ import annotations

from collections.abc import Mapping

from ...scenario.edits import VariedArm
from ...tables.run_data import RunData


def typical_arms(results: RunData) -> list[str]:
    """Return the arms at one combination of the varied values, or all arms if nothing was varied.

    The combinations are ordered by the time in which workers do not compute, and the upper median is chosen. At the
    lowest, nothing may happen, and at the highest, the fast workers' steps may be too short to see.
    """
    variants = results.scenario.variants
    first = next(iter(variants.values()), None)
    if first is None:
        return list(results.scenario.arms)
    activities = results.activities
    idle_s = activities[["waiting_s", "sending_s", "down_s"]].sum(axis="columns")
    total_s = idle_s + activities["computing_s"]

    def idle_share(arms: list[str]) -> float:
        rows = activities["arm"].isin(arms)
        return float(idle_s[rows].sum() / (total_s[rows].sum() or 1))

    everywhere = {key: len(values) // 2 for key, values in results.scenario.edits.grid.items()}
    own = (variant.indices for variant in variants.values() if variant.arm == first.arm)
    groups = [list(arms_at(variants, everywhere | indices)) for indices in own]
    return sorted(groups, key=idle_share)[len(groups) // 2]


def arms_at(variants: Mapping[str, VariedArm], indices: Mapping[str, int]) -> dict[str, str]:
    """Return the variants that run at one combination of values, each with its original arm."""
    return {name: variant.arm for name, variant in variants.items() if variant.indices.items() <= indices.items()}
