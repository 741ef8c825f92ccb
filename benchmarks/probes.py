"""How the default probes change a speedup: `python -m benchmarks.probes`. It needs Fashion-MNIST.

Each arm is recorded once with a probe at every step. Its times to many targets are then read from these curves, both at
all steps and only at the times of the default probes for several horizons. The confidence interval that gossim prints
for the default probes is compared with the speedup from all steps.
"""

from __future__ import annotations

import math
from typing import Any

import numpy as np
import pandas as pd

import gossim
from gossim.analysis.comparisons.significance import Times, compare_times
from gossim.analysis.measures.target import resolution_s
from gossim.timing.settings.probe_grid import ProbeGrid

STEP_S = 0.1
EPOCHS = (4, 10, 40)
TARGET_STEPS = [30, 500]
TARGETS = 50
"""The targets of the test loss and of the error are evenly spaced between gossip's values after these steps.

They are not values of either curve, because an arm would meet its own records only at single steps.
"""

SCENARIO: dict[str, Any] = {
    "workers": 8,
    "seed": 100,  # the default number of probes was chosen on the seeds from 0 to 11
    "repeats": 3,
    "until": {"epochs": EPOCHS[0]},
    "target": {"test_accuracy": 0.75},
    "problem": {"model": {"name": "mlp", "hidden": [32]}, "data": "fashion_mnist", "batch_size": 32},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": STEP_S},
    "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
    "arms": {"gossip": {"name": "gosgd_push", "push_probability": 0.5}, "allreduce": "allreduce"},
}
CLUSTERS: dict[str, dict[str, Any]] = {
    "2× straggler": {
        "compute.stragglers": [{"workers": [-1], "factor": 2}],
        "arms.allreduce.optimizer.learning_rate": 0.2,
    },
    "5× straggler": {"compute.stragglers": [{"workers": [-1], "factor": 5}]},
    "50 ms of latency": {"network.latency_s": 0.05},
}
DENSE = {
    "probe": {"every_s": STEP_S, "thin_after": 10**6},  # a growing grid does not score an unchanged model again
    "problem.evaluate": {"train_samples": 100, "test_samples": 2000},
}


def times_to(curves: pd.DataFrame, times_s: np.ndarray, goal: float) -> np.ndarray:
    """Return the time of each seed to a goal with probes at `times_s`. `curves` has a column for each seed."""
    times_s = times_s[times_s <= curves.index[-1]]
    is_met = curves.reindex(times_s + 1e-6, method="ffill").to_numpy() <= goal
    return np.where(is_met.any(axis=0), times_s[is_met.argmax(axis=0)], math.nan)


def speedups(probes: pd.DataFrame, grid: ProbeGrid, count: int) -> pd.DataFrame:
    """Return gossip's speedup for each target, and its printed interval, with the first `count` probes of a grid."""
    times_s = np.array([grid.time_s(number) for number in range(count)])
    found = []
    for measure in ("test_loss", "error"):
        curves = {
            arm: rows.pivot(index="time_s", columns="seed", values=measure) for arm, rows in probes.groupby("arm")
        }
        easiest, hardest = curves["gossip"].cummin().median(axis=1).iloc[TARGET_STEPS]
        for goal in np.linspace(easiest, hardest, TARGETS):
            arrivals_s = (times_to(curves[arm], times_s, goal) for arm in ("allreduce", "gossip"))
            slow, fast = (Times(each, resolution_s(grid, pd.Series(each)), math.inf) for each in arrivals_s)
            found.append(compare_times(slow, fast))
    return pd.DataFrame(found)


def coverage(default: pd.DataFrame, dense: pd.Series) -> str:
    """Return how many of the printed intervals contain the speedup from a probe at every step."""
    is_printed = default["low"].notna()
    contains = dense.between(default["low"], default["high"])
    return f"{contains.sum()} of {is_printed.sum()}"


def print_table() -> None:
    print("| cluster |", *(f"{epochs} epochs |" for epochs in EPOCHS))
    for name, changes in CLUSTERS.items():
        scenario = gossim.load(SCENARIO).override(changes)
        probes = gossim.run(scenario.override(DENSE), quiet=True).probes.eval("error = 1 - test_accuracy")
        dense = speedups(probes, ProbeGrid(STEP_S), round(probes["time_s"].max() / STEP_S))["estimate"]

        cells = []
        for epochs in EPOCHS:
            default = speedups(probes, scenario.override({"until.epochs": epochs}).probe.grid, 200)
            low, middle, high = np.quantile(default["estimate"] / dense, [0.05, 0.5, 0.95])
            cells.append(f"{middle:.2f} ({low:.2f}–{high:.2f}); {coverage(default, dense)} |")
        print(f"| {name} |", *cells, flush=True)


if __name__ == "__main__":
    print_table()
