"""On a large problem, measuring costs less than training, and changes no result."""

import shutil
import sys

import numpy as np
import pandas as pd
import pytest
import torch
from torch import nn

import gossim
from support.stored import succeed

X = np.random.default_rng(0).normal(size=(12_500, 3)).astype(np.float32)
Y = X.argmax(axis=1)
LARGE = {
    "workers": 4,
    "until": {"steps": 60},
    "problem": {"model": {"name": "mlp", "hidden": [4]}, "data": {"name": "npz", "file": "data.npz"}, "batch_size": 8},
    "optimizer": {"learning_rate": 0.2},
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [-1], "factor": 8}]},
    "network": {"latency_s": 0.05, "bandwidth_bytes_per_s": None},
    "arms": {"sync": "allreduce", "pull": {"name": "gosgd_pull", "pull_probability": 0.2}},
}


@pytest.fixture
def large(folder):
    np.savez("data.npz", train_x=X[:12_000], train_y=Y[:12_000], test_x=X[12_000:], test_y=Y[12_000:])
    return gossim.load(LARGE)


def probes_of(scenario):
    return {name: scenario.arms[name].probe for name in LARGE["arms"]}


@pytest.mark.parametrize(("target", "expected"), [(None, 10), ({"test_loss": 0.5}, 50)])
def test_waiting_does_not_multiply_the_probes(large, target, expected, caplog):
    counts = gossim.run(large.override({"target": target})).probes.groupby("arm").size()
    assert counts.between(0.8 * expected, 1.2 * expected + 2).all()
    assert "probe.every_s: in this large problem" in caplog.text
    assert "probe.train_samples = 1200" in caplog.text


def test_a_late_straggler_does_not_multiply_the_probes(large):
    late = {"name": "temporary", "workers": [0], "factor": 100, "from_s": 12}
    assert len(gossim.run(large.override({"compute.stragglers": [late]})).probes.query("arm == 'sync'")) <= 12


def test_the_answer_says_that_finer_probes_favor_the_winner(large):
    answer = " ".join(str(gossim.run(large.override({"target.test_loss": 1.0}))).split())
    assert "rounded up to the next probe, which favors pull" in answer


def test_the_last_probe_and_the_parameters_are_those_of_the_whole_table(large):
    default, whole = (gossim.run(large.override(changes)) for changes in ({}, {"probe.every_s": 5}))
    pd.testing.assert_frame_equal(*(each.probes.groupby("arm").last() for each in (default, whole)), check_exact=True)
    np.testing.assert_array_equal(default.values("pull")[-1], whole.values("pull")[-1])
    subset = gossim.run(large.override({"problem.evaluate.train_samples": 1200}))
    assert default.probes["train_loss"][0] == subset.probes["train_loss"][0] != whole.probes["train_loss"][0]


@pytest.mark.parametrize(
    "changes",
    [
        {"probe.every_s": 1},
        {"probe.train_samples": None},
        {"problem.model": "logistic"},
        {"problem.batch_size": "all"},
        {"problem.evaluate.test_samples": 100},
        {"target.train_loss": 0.5},
    ],
    ids=str,
)
def test_the_training_loss_stays_whole_where_it_matters(large, changes):
    assert large.override(changes).arms["pull"].probe.train_samples is None


def test_a_million_parameters_make_a_problem_large():
    problem = {"model": {"name": "mlp", "hidden": [1000, 1000]}, "data": "digits", "batch_size": 8}
    assert gossim.load(LARGE | {"problem": problem}).arms["pull"].probe.train_samples == 143


def test_all_commands_resolve_the_same_probes_and_open_without_the_data(large, folder):
    tuned = gossim.tune(large, {"optimizer.learning_rate": [0.1]}, "tuned", seeds=1).results
    controlled = gossim.run(large, controls=True, gradients=False)
    swept = gossim.sweep(large, {"workers": [4, 2]}, "swept", jobs=1)
    for scenario in (tuned.scenario, controlled.scenario, swept.scenario):
        assert probes_of(scenario) == probes_of(large)
    assert controlled.scenario.arms["one_worker"].probe.train_samples == 1200
    shutil.move("data.npz", "elsewhere.npz")
    assert gossim.Results.open("tuned").scenario == tuned.scenario
    succeed("merge swept --out merged")
    pd.testing.assert_frame_equal(pd.read_parquet("merged/sweep.parquet"), swept.table)


def test_pruning_sees_the_losses_of_full_trials(large):
    scenario = large.override({"probe": {"every_s": 1, "train_samples": 5}, "target.train_loss": 0.6})
    rates = {"optimizer.learning_rate": [0.3, 1, 3]}
    full, pruned = (gossim.tune(scenario, rates, seeds=1, prune=prune) for prune in (False, True))
    assert full.chosen == pruned.chosen


class Noisy(torch.utils.data.Dataset):
    def __len__(self):
        return 12_000

    def __getitem__(self, index):
        sys.reads.append(index)  # on a module, because the data set is copied with its variables
        return torch.from_numpy(X[index]) + 0.1 * torch.randn(3), int(Y[index])


def test_an_augmented_sample_is_read_once_for_all_checks_and_probes(monkeypatch):
    monkeypatch.setattr(sys, "reads", [], raising=False)
    model = nn.Sequential(nn.Linear(3, 3), nn.BatchNorm1d(3))
    problem = {"model": model, "data": (Noisy(), (X[:50], Y[:50])), "batch_size": 8}
    gossim.run(LARGE | {"problem": problem, "until": {"steps": 5}})
    assert np.median(np.bincount(sys.reads)) == 1
