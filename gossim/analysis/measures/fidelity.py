"""Measure how closely a simulation matches a real run."""

from __future__ import annotations

import pandas as pd

from ...formatting import counted
from ...tables.run_data import RunData
from .summary import per_seed

RELATIVE = {
    "time_s": "time",
    "gradient_steps": "steps",
    "messages_sent": "messages",
    "staleness_steps": "staleness",
    "train_loss": "train loss",
}
"""The columns whose relative error is reported, with their display names."""


def totals(run: RunData) -> pd.DataFrame:
    """Return the final values of the compared measures, indexed by arm and seed, for all completed tasks."""
    key = ["arm", "seed"]
    entries = pd.DataFrame(run.manifest["runs"], columns=[*key, "status", "staleness_steps"]).set_index(key)
    final = run.probes.groupby(key).last().join(per_seed(run).set_index(key)["idle_share"]).join(entries)
    return final.loc[final["status"] == "complete", [*RELATIVE, "idle_share"]].astype(float)


def how_far_off(first: RunData, second: RunData) -> list[str]:
    """Describe the error of a simulation relative to a real run.

    Returns:
        One sentence per arm, followed by the warnings of the real run. The list is empty unless exactly one of the two
            runs is real.
    """
    if first.is_real == second.is_real:
        return []
    real, simulated = map(totals, (first, second) if first.is_real else (second, first))
    both = real.index.intersection(simulated.index)
    lines = []
    for arm in first.scenario.arms:
        common = [key for key in both if key[0] == arm]
        if not common:
            lines.append(f"{arm}: no seed completed in both the real run and the simulation.")
            continue
        real_mean = real.loc[common].mean()
        simulated_mean = simulated.loc[common].mean()
        errors = (simulated_mean / real_mean - 1)[real_mean > 0].dropna()
        parts = [
            f"{errors[key]:+z.1%} in {name}"
            for key, name in RELATIVE.items()
            if key in errors and (key != "time_s" or errors[key])
        ]
        lines.append(
            f"{arm}: the simulation is off by {', '.join(parts)}; simulated workers wait "
            f"{simulated_mean['idle_share']:.1%} of the time, "
            f"the real workers {real_mean['idle_share']:.1%} ({counted(len(common), 'seed')})."
        )
    entries = (first if first.is_real else second).manifest["runs"]
    return lines + [
        f"{entry['arm']}, real run of seed {entry['seed']}: {warning}."
        for entry in entries
        for warning in entry.get("warnings", [])
    ]
