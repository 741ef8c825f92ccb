"""After an edit, a stored task is reused only if its data and its environment are the same."""

import numpy as np
import pytest

import gossim
from gossim.runner.stored.reuse import same_arms

SCENARIO = {
    "workers": 2,
    "until": {"steps": 3},
    "problem": {"model": "logistic", "data": {"name": "npz", "file": "data.npz"}, "batch_size": 2},
    "optimizer": {"learning_rate": 0.1},
    "arms": ["sgd"],
}


def write_data(scale):
    np.savez("data.npz", train_x=scale * np.eye(10), train_y=np.arange(10) % 2)


def test_changed_data_are_trained_on_again(folder):
    write_data(1)
    before = gossim.run(SCENARIO, "out").probes
    write_data(5)
    after = gossim.run(SCENARIO, "out").probes
    assert after.equals(gossim.run(SCENARIO).probes)
    assert not after.equals(before)


@pytest.mark.parametrize(("key", "value"), [("device", "cuda"), ("executor", "reference")])
def test_another_environment_supplies_no_task(key, value, folder):
    write_data(1)
    results = gossim.run(SCENARIO, "out")
    manifest = results.manifest
    other = manifest | {key: value}
    assert same_arms(results.scenario, manifest, manifest, folder / "out") == {"sgd": "sgd"}
    assert not same_arms(results.scenario, manifest, other, folder / "out")
    assert not same_arms(results.scenario, other, manifest, folder / "out")
