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

pytestmark = pytest.mark.system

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


@pytest.mark.parametrize(
    ("steps", "target", "expected"),
    [(1000, None, 12), (100, None, 5), (2000, {"test_loss": 0.5}, 72), (10**5, None, 128)],
)
def test_a_run_has_as_many_probes_as_its_training_outweighs(large, steps, target, expected):
    """A step of all workers trains on 32 samples, and a probe scores 1,700."""
    grid = large.override({"until.steps": steps, "target": target}).probe.grid
    assert grid.intervals_until(0.1 * steps) == pytest.approx(expected, abs=1)


def test_waiting_adds_probes_only_by_its_logarithm(large, caplog):
    late = {"name": "temporary", "workers": [0], "factor": 100, "from_s": 12}
    times_s = gossim.run(large.override({"compute.stragglers": [late]})).probes.query("arm == 'sync'")["time_s"]
    assert times_s.max() > 300
    assert len(times_s) <= 10 + 5 * np.log2(times_s.max() / 6) + 2
    assert "probe.every_s = 1.2: the default for all arms" in caplog.text
    assert "problem.evaluate.train_samples = 1200" in caplog.text


def test_an_arm_keeps_its_own_interval_and_the_answer_says_whom_that_favors(large):
    results = gossim.run(large.override({"target.test_loss": 1.0, "arms.sync.probe.every_s": 2}))
    assert set(np.diff(results.probes.query("arm == 'sync'")["time_s"][:-1])) == {2}
    assert 'rounded up to the next probe, which favors "pull"' in " ".join(str(results).split())


@pytest.mark.parametrize("key", ["probe.every_s", "probe.train_samples", "probe.thin_after"])
def test_stating_or_deleting_a_key_is_an_edit(large, key):
    short = large.override({"until.steps": 20, "arms": ["sgd"]})
    for scenario in (short.override({key: 5}), short):
        assert gossim.run(scenario, "deleted").scenario == scenario
    assert gossim.run(short.override({key: 7}), "deleted").scenario == short.override({key: 7})


def test_fewer_test_samples_do_not_switch_off_the_default(large):
    assert large.override({"problem.evaluate.test_samples": 100}).probe.train_samples == 1200


def test_an_arm_with_few_samples_scores_all_of_them(large):
    np.savez("few.npz", train_x=X[:50], train_y=Y[:50])
    scenario = large.override({"arms.sync.problem.data.file": "few.npz"})
    assert [arm.problem.evaluate.train_samples for arm in scenario.arms.values()] == [None, 1200]


def test_the_last_probe_and_the_parameters_are_those_of_the_whole_table(large):
    large = large.override({"until.steps": 2000})  # over five epochs
    default, whole = (gossim.run(large.override(changes)) for changes in ({}, {"probe.every_s": 5}))
    at_the_end = (
        each.probes.drop(columns="mean_consensus_distance").groupby("arm").last() for each in (default, whole)
    )
    pd.testing.assert_frame_equal(*at_the_end, check_exact=True)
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
        {"target.train_loss": 0.5},
    ],
    ids=str,
)
def test_the_training_loss_stays_whole_where_it_matters(large, changes):
    assert large.override(changes).arms["pull"].probe.train_samples is None


def test_a_million_parameters_make_a_problem_large():
    problem = {"model": {"name": "mlp", "hidden": [1000, 1000]}, "data": "digits", "batch_size": 8}
    assert gossim.load(LARGE | {"problem": problem}).arms["pull"].probe.train_samples == 143


def test_all_commands_resolve_the_same_probes_and_open_without_the_data(large, folder, pretend):
    pretend.limits(steps_to_choose_controls=32)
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
