"""If the final runs miss the target, a search does not keep a value that was only fast."""

from __future__ import annotations

import numpy as np
import pytest
from sklearn.datasets import load_breast_cancer

import gossim

pytestmark = pytest.mark.system

GRID = {"optimizer.learning_rate": [0.1, 0.3, 1.0, 10.0]}


@pytest.fixture(scope="module")
def scenario(tmp_path_factory):
    file = tmp_path_factory.mktemp("data") / "data.npz"
    x, y = load_breast_cancer(return_X_y=True)
    order = np.random.default_rng(0).permutation(len(y))
    x, y = ((x - x.mean(0)) / x.std(0)).astype("f4")[order], y[order]
    np.savez(file, train_x=x[:400], train_y=y[:400], test_x=x[400:], test_y=y[400:])
    return {
        "workers": 2,
        "repeats": 3,
        "until": {"steps": 300},
        "problem": {"model": "logistic", "data": {"name": "npz", "file": str(file)}, "batch_size": 4},
        "compute": {"time_s": 0.1},
        "network": {"latency_s": 0.001},
        "optimizer": {"learning_rate": 0.1},
        "probe": {"every_s": 0.5, "thin_after": 16},
        "arms": ["allreduce"],
    }


@pytest.mark.parametrize("prune", [False, True])
def test_the_choice_ends_near_the_best_loss_also_when_it_is_repeated(scenario, prune, tmp_path):
    unreached = scenario | {"target": {"test_loss": 0.001}}
    best = gossim.run(unreached, vary=GRID, quiet=True, jobs=1).summary()["test_loss"].min()
    for _ in range(2):
        tuned = gossim.tune(unreached, GRID, tmp_path, seeds=2, prune=prune, quiet=True, jobs=1, figures=False)
        assert tuned.results.summary()["test_loss"].iloc[0] <= 1.25 * best
        assert "missed the target in the final runs, so gossim chose again" in " ".join(tuned.warnings)


def test_a_race_keeps_its_fastest_value(scenario):
    tuned = gossim.tune(scenario | {"target": {"test_loss": 0.12}}, GRID, seeds=2, quiet=True, jobs=1)
    assert tuned.chosen["allreduce"] == {"optimizer.learning_rate": 1.0}
