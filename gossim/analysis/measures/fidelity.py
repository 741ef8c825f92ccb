"""Measure how closely a simulation matches a real run."""

from __future__ import annotations

from typing import NamedTuple

import pandas as pd

from ...tables.run_data import RunData
from .summary import per_seed

RELATIVE = ("time_s", "gradient_steps", "messages_sent", "staleness_steps", "train_loss")
"""The columns whose relative error is reported."""


def totals(run: RunData) -> pd.DataFrame:
    """Return the final values of the compared measures, indexed by arm and seed, for all completed tasks."""
    key = ["arm", "seed"]
    entries = pd.DataFrame(run.manifest["runs"], columns=[*key, "status", "staleness_steps"]).set_index(key)
    final = run.probes.groupby(key).last().join(per_seed(run).set_index(key)["idle_share"]).join(entries)
    return final.loc[final["status"] == "complete", [*RELATIVE, "idle_share"]].astype(float)


class Deviation(NamedTuple):
    """The relative `errors` of a simulated arm by column, and the idle shares in both runs, on average over `seeds`."""

    errors: dict[str, float]
    simulated_idle: float
    real_idle: float
    seeds: int


def deviations(real: RunData, simulated: RunData) -> dict[str, Deviation]:
    """Return the deviation of each arm that has completed a seed in both runs."""
    real_totals = totals(real)
    simulated_totals = totals(simulated)
    in_both = real_totals.index.intersection(simulated_totals.index)

    by_arm = {}
    for arm in in_both.unique("arm"):
        tasks = [task for task in in_both if task[0] == arm]
        real_mean = real_totals.loc[tasks].mean()
        simulated_mean = simulated_totals.loc[tasks].mean()
        errors = (simulated_mean / real_mean - 1)[real_mean > 0].dropna().filter(RELATIVE)
        by_arm[arm] = Deviation(errors.to_dict(), simulated_mean["idle_share"], real_mean["idle_share"], len(tasks))
    return by_arm
