"""Small problems and known optima for the searches of `gossim rank`, and ways to shorten rankings and maps."""

from __future__ import annotations

import math

import pytest

from gossim.decide.map.entrants import entrants_of
from gossim.decide.ranking.benchmarks import benchmarks_file

RATE = "optimizer.learning_rate"
MOMENTUM = "optimizer.momentum"
PERIOD = "algorithm.period"

QUADRATIC = {
    "workers": 3,
    "repeats": 2,
    "until": {"time_s": 3},
    "target": {"train_loss": 0.5},
    "problem": {"model": {"name": "quadratic", "dim": 4, "condition_number": 4.0, "gradient_noise": 0.5}},
    "optimizer": {"learning_rate": 0.05},
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.25, "scale": 0.1}},
    "network": {"latency_s": 0.02, "bandwidth_bytes_per_s": 1000, "sharing": "fair"},
    "probe": {"every_s": 0.2},
    "arms": {"a": {"algorithm": {"name": "local_sgd", "period": 2}}},
}


def bowl(best_period, best_momentum, best_step):
    """Return a time to the target, as a function of period, momentum and rate, that has its minimum at these values."""
    return lambda period, momentum, rate: (
        1
        + math.log(period / best_period) ** 2
        + (momentum - best_momentum) ** 2
        + math.log(rate / (1 - momentum) / best_step) ** 2
    )


def keep_benchmarks(patch: pytest.MonkeyPatch, *names: str, **of_small_size: object) -> None:
    """Give new rankings only these benchmarks, and shorten the choice of their controls."""
    config = benchmarks_file()
    config["benchmarks"] = {name: config["benchmarks"][name] for name in names}
    config["sizes"]["small"] |= of_small_size
    patch.setattr("gossim.decide.ranking.rules.benchmarks_file", lambda: config)
    patch.setattr("gossim.scenario.controls.synchronous.SAMPLE_STEPS", 32)
    patch.setattr("gossim.scenario.controls.synchronous.BUCKET_COUNTS", (4,))


def keep_entrants(patch: pytest.MonkeyPatch, *names: str) -> None:
    """Give the cells of new maps only these entrants."""

    def entrants(cluster):
        found = entrants_of(cluster)
        return found._replace(by_name={name: found.by_name[name] for name in names})

    patch.setattr("gossim.decide.map.cells.entrants_of", entrants)
