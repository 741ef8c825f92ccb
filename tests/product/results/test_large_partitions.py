"""A partition that lists many indices is stored packed, and a run that cannot be read back does not begin."""

from __future__ import annotations

import numpy as np
import pytest

import gossim

SAMPLES = 60_000


def partitioned(folder, shares):
    x = np.random.default_rng(0).normal(size=(SAMPLES, 1)).astype("f4")
    y = (x[:, 0] > 0).astype(int)
    np.savez(folder / "data.npz", train_x=x, train_y=y, test_x=x[:100], test_y=y[:100])
    data = {"name": "npz", "file": str(folder / "data.npz"), "partition": {"name": "indices", "of_workers": shares}}
    return {
        "workers": len(shares),
        "until": {"steps": 2},
        "problem": {"model": "logistic", "data": data},
        "optimizer": {"learning_rate": 0.1},
        "arms": ["allreduce", "dpsgd"],
    }


def test_the_stored_scenario_has_the_same_indices_in_the_same_order(tmp_path):
    shares = np.random.default_rng(1).permutation(SAMPLES).reshape(4, -1).tolist()
    gossim.run(partitioned(tmp_path, shares), out=tmp_path / "run", quiet=True)
    stored = gossim.Results.open(tmp_path / "run").scenario
    assert [list(share) for share in stored.problem.data.partition.of_workers] == shares


def test_a_scenario_that_is_too_large_to_store_does_not_begin(tmp_path, pretend):
    pretend.scenario_files_hold(10_000)
    shares = np.random.default_rng(1).permutation(6000).reshape(2, -1).tolist()
    with pytest.raises(gossim.InputError, match="cannot store this scenario"):
        gossim.run(partitioned(tmp_path, shares), out=tmp_path / "run", quiet=True)
    assert not (tmp_path / "run" / "manifest.json").exists()


def test_a_damaged_partition_is_refused(tmp_path):
    scenario = partitioned(tmp_path, [[0], [1]])
    scenario["problem"]["data"]["partition"]["of_workers"] = "packed:AAAA"
    with pytest.raises(gossim.InputError, match="damaged"):
        gossim.load(scenario)
