"""`until.target` ends each task at the probe that confirms its target."""

from __future__ import annotations

import random

import numpy as np
import pandas as pd
import pytest

import gossim
from support.averaging import ring
from support.interrupted import Stopped, table_bytes
from support.registry import ALL_TABLES

pytestmark = pytest.mark.system

PUSH = {"name": "gosgd_push", "push_probability": 1}
AVERAGING = {
    "workers": 9,
    "until": {"target": True, "time_s": 1000},
    "target": {"mean_error": 0.01},
    "problem": {"model": {"name": "average", "values": {"linspace": [0, 100]}}},
    "dtype": "float64",
    "arms": {"a": {"algorithm": PUSH}},
}
TRAINING = {
    "workers": 4,
    "until": {"target": True, "time_s": 30},
    "target": {"test_accuracy": 0.6, "hold_probes": 2},
    "problem": {"model": "logistic", "data": "digits", "batch_size": 4},
    "optimizer": {"learning_rate": 0.3},
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.3, "scale": 0.1}},
    "network": {"latency_s": 0.03, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 0.5, "train_samples": 50, "running_average": True},
    "arms": {"a": {"algorithm": PUSH}},
}
CALLS = []


def counting(parameters):
    CALLS.append(len(CALLS))
    return float(len(CALLS))


def run(scenario, changes=None, out=None, **options):
    return gossim.run(gossim.load(scenario).override(changes or {}), out, quiet=True, figures=False, **options)


@pytest.mark.parametrize(
    ("scenario", "changes"),
    [
        (AVERAGING, {"probe.every_s": 1}),
        (AVERAGING, {"probe.every_s": 1, "arms.a.algorithm": "dpsgd", "topology": "ring"}),
        (TRAINING, {"save_models": "mean"}),
        (TRAINING, {"arms.a.algorithm": {"name": "local_sgd", "period": 7}}),
        (TRAINING, {"arms.a.algorithm": "downpour"}),
    ],
    ids=["push-sum", "lockstep", "push", "planned steps", "server"],
)
def test_a_task_has_the_tables_of_a_run_of_its_length(scenario, changes):
    stopped = run(scenario, changes)
    end_s = stopped.stopped_s("a", 0)
    held_s = (stopped.scenario.target.hold_probes - 1) * stopped.scenario.probe.every_s
    assert stopped.summary()["time_to_target_s"].item() + held_s == end_s < scenario["until"]["time_s"] / 4

    limited = run(scenario, changes | {"until": {"time_s": end_s}})
    for name in ALL_TABLES:
        pd.testing.assert_frame_equal(getattr(stopped, name), getattr(limited, name), check_exact=True)
    assert stopped.manifest["runs"][0] == limited.manifest["runs"][0] | {"stopped_at_target_s": end_s}
    if "save_models" in changes:
        assert all(map(np.array_equal, *(each.model("a").state_dict().values() for each in (stopped, limited))))


def test_batched_and_resumed_tasks_have_the_tables_of_single_ones(tmp_path):
    """The first two arms would share a clock without the key, and the last misses the target."""
    rates = {
        name: {"algorithm": PUSH, "optimizer": {"learning_rate": rate}} for name, rate in enumerate([0.3, 0.1, 1e-4])
    }
    changes = {"arms": {f"arm{name}": arm for name, arm in rates.items()}, "until.time_s": 8, "target.hold_probes": 4}
    together = run(TRAINING, changes, tmp_path / "together")
    ends_s = together.summary()["time_s"].tolist()
    assert len(set(ends_s)) == 3
    assert ["stopped_at_target_s" in entry for entry in together.manifest["runs"]] == [True, True, False]

    # The interruption comes while the first arm is holding its target.
    with pytest.raises(KeyboardInterrupt):
        run(TRAINING, changes, tmp_path / "resumed", progress=Stopped(0, ends_s[0] - 0.5), checkpoint_every_s=0)
    progress = Stopped(10)
    resumed = run(TRAINING, changes, tmp_path / "resumed", progress=progress)
    assert progress.resumed_after
    assert table_bytes(tmp_path / "resumed") == table_bytes(tmp_path / "together")
    assert resumed.manifest["runs"] == together.manifest["runs"]


def push_sum_rounds(workers, draws):
    """Return the rounds of push-sum on a chain. A share that is sent after one round is merged after the next."""
    x = np.linspace(0, 100, workers)
    alpha = np.full(workers, 1 / workers)
    travelling = []
    for rounds in range(1, 10_000):
        alpha /= 2
        sent = [(draws.choice([p for p in (m - 1, m + 1) if 0 <= p < workers]), x[m], alpha[m]) for m in range(workers)]
        for peer, value, weight in travelling:
            x[peer] = (alpha[peer] * x[peer] + weight * value) / (alpha[peer] + weight)
            alpha[peer] += weight
        travelling = sent
        if np.mean((x - 50) ** 2) <= 0.01:
            return rounds
    raise AssertionError


def test_the_time_of_push_sum_is_that_of_an_independent_loop():
    draws = random.Random(0)
    expected = np.array([push_sum_rounds(5, draws) for _ in range(200)])
    changes = {
        "workers": 5,
        "topology": "chain",
        "repeats": 10,
        "network": {"latency_s": 0.5, "bandwidth_bytes_per_s": None},
    }
    found = run(AVERAGING, changes | {"probe.every_s": 1, "compute.time_s": 1}).summary()["time_to_target_s"].item()
    assert abs(found - expected.mean()) < 5 * expected.std() * np.sqrt(1 / 10 + 1 / 200)


@pytest.mark.parametrize("workers", [4, 8, 32])
def test_the_default_probes_resolve_a_tenth_of_the_time_or_one_step(workers):
    x = np.linspace(0, 100, workers)
    rounds = 0
    while x.var() > 0.01:
        x = ring(workers) @ x
        rounds += 1
    results = run(AVERAGING, {"workers": workers, "topology": "ring", "arms.a.algorithm": "dpsgd"})
    assert rounds <= results.summary()["time_to_target_s"].item() < max(rounds + 1, 1.1 * rounds)


def test_another_target_runs_again_but_another_title_does_not(tmp_path):
    first = run(AVERAGING, out=tmp_path)
    titled = run(AVERAGING, {"title": "Other"}, tmp_path, progress=(progress := Stopped(10)))
    assert progress.began == []
    assert titled.stopped_s("a", 0) == first.stopped_s("a", 0)
    assert run(AVERAGING, {"target.mean_error": 1e-6}, tmp_path).stopped_s("a", 0) > first.stopped_s("a", 0)


def test_replays_end_where_the_task_ended():
    results = run(TRAINING)
    assert len(results.weights("a").gradients) >= results.probes["gradient_steps"].max()
    assert results.weights("a").gradients["time_s"].max() <= results.stopped_s("a", 0)
    assert results.shares("a")["share"].sum() == pytest.approx(1)


def test_a_custom_measure_is_called_once_for_each_probe():
    values = run(AVERAGING, {"probe.measures": {"calls": counting}}).probes["calls"]
    assert (values.diff().dropna() == 1).all()


def test_only_the_final_runs_of_a_search_stop():
    tuned = gossim.tune(
        gossim.load(TRAINING).override({"until.time_s": 6}),
        {"optimizer.learning_rate": [0.3, 1.0]},
        seeds=1,
        quiet=True,
    )
    assert set(tuned.trials["time_s"]) == {9}  # on held-out data, a trial may run half as long again
    assert tuned.results.stopped_s("a", 0) < 6


def test_the_answer_says_that_nothing_was_observed_after_the_target():
    assert "a later divergence would not be seen" in " ".join(str(run(AVERAGING)).split())
    assert "later divergence" not in " ".join(str(run(AVERAGING, {"until.time_s": 3})).split())


def test_a_target_that_holds_at_the_start_ends_the_task_there():
    results = run(AVERAGING, {"target.mean_error": 1e6})
    assert results.probes["time_s"].tolist() == [0]
    assert "is met before the first step" in str(results)


@pytest.mark.parametrize(
    ("changes", "options", "message"),
    [
        ({"until": {"target": True}}, {}, "because a run may miss its target"),
        ({"target": None}, {}, "until.target = true: needs a top-level `target`"),
        ({"target": {"train_loss": 0.5}}, {}, "cannot be combined with probe.train_samples"),
        ({}, {"real": True}, "a run with --real cannot stop at the target"),
    ],
)
def test_what_cannot_stop_is_rejected(changes, options, message):
    with pytest.raises(gossim.InputError, match=message):
        run(TRAINING, changes, **options)
