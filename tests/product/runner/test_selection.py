"""By default, a comparison or a search includes the final average, and a search never sees the test data."""

from __future__ import annotations

import numpy as np
import pytest
from sklearn.datasets import load_digits

import gossim

pytestmark = pytest.mark.usefixtures("sparse_distances")

RATE = "optimizer.learning_rate"
GOSSIP = {"algorithm": {"name": "gosgd_push", "push_probability": 0.01}}
LARGE_MODEL = {
    "workers": 4,
    "until": {"time_s": 8},
    "target": {"train_loss": 1.0},
    "problem": {"model": "logistic", "data": "digits", "batch_size": 1},
    "optimizer": {"learning_rate": 0.3},
    "compute": {"time_s": 0.05},
    "network": {"latency_s": "1ms", "bandwidth_bytes_per_s": "1Gbit/s", "message_bytes": "400MB"},
    "arms": {"gossip": GOSSIP},
}
"""Four workers meet the target before one does, but then need almost five seconds to average their models."""


@pytest.fixture(scope="module")
def race():
    arms = {"single": {"algorithm": "sgd", "workers": 1}, "gossip": GOSSIP}
    return LARGE_MODEL | {"arms": arms, "repeats": 3}


@pytest.mark.system
def test_compare_includes_the_final_average(race):
    results = gossim.run(race, quiet=True, jobs=1)
    seeds = gossim.analysis.per_seed(results).pivot(index="seed", columns="arm", values="time_to_model_s")
    (ratio,) = results.compare("single", "gossip").query("kind == 'ratio'").itertuples()

    assert results.summary()["time_to_target_s"].idxmin() == "gossip"
    assert ratio.measure == "time_to_model_s"
    assert ratio.estimate == pytest.approx(np.exp(np.log(seeds["gossip"] / seeds["single"]).mean()))
    assert ratio.estimate > 1
    assert "time to" in str(results)
    assert "model" in str(results).split("time to")[1].splitlines()[1]


def test_a_metric_without_the_final_average_also_names_the_other_winner(race):
    text = " ".join(str(gossim.run(race | {"metric": "time_to_target_s"}, quiet=True, jobs=1)).split())
    assert 'With the final average, the arm "single" leads' in text


@pytest.mark.parametrize(
    ("options", "workers"),
    [({}, 1), ({"prune": True}, 1), ({"metric": "time_to_target_s"}, 4)],
    ids=["default", "pruned", "bare time"],
)
def test_tuning_includes_the_final_average(options, workers):
    tuned = gossim.tune(LARGE_MODEL, {"workers": [1, 4]}, seeds=2, quiet=True, jobs=1, **options)
    assert tuned.chosen["gossip"]["workers"] == workers


def with_test_labels(file, shift):
    """Return a scenario whose test labels are all wrong, unless `shift` is 0."""
    x, y = load_digits(return_X_y=True)
    x = (x / 16).astype("float32")
    np.savez(file, train_x=x[:320], train_y=y[:320], test_x=x[1000:1100], test_y=(y[1000:1100] + shift) % 10)
    return {
        "workers": 2,
        "until": {"epochs": 4},
        "target": {"test_accuracy": 0.7},
        "problem": {"model": "logistic", "data": {"name": "npz", "file": str(file)}, "batch_size": 16},
        "optimizer": {"learning_rate": 1, "schedule": {"name": "cosine", "over_epochs": 4}},
        "arms": ["allreduce"],
    }


@pytest.mark.parametrize("prune", [False, True])
def test_the_test_labels_have_no_part_in_the_trials(prune, folder):
    right, wrong = (
        gossim.tune(with_test_labels(f"{shift}.npz", shift), {RATE: [0.01, 1]}, seeds=1, prune=prune, jobs=1)
        for shift in (0, 1)
    )
    assert right.chosen == wrong.chosen == {"allreduce": {RATE: 1}}
    assert right.trials["time_to_model_s"].notna().any()
    assert right.trials["time_to_model_s"].equals(wrong.trials["time_to_model_s"])
    assert right.results.probes.equals(gossim.run(with_test_labels("0.npz", 0)).probes)


def test_trials_count_the_epochs_of_all_data_and_may_run_longer(folder):
    tuned = gossim.tune(with_test_labels("data.npz", 0), {RATE: [0.01, 1]}, seeds=1, jobs=1)
    assert tuned.results.summary()["gradient_steps"].item() == 4 * 320 / 16
    assert set(tuned.trials["gradient_steps"]) == {6 * 320 / 16}


def test_too_few_samples_to_hold_out_get_an_error_that_says_what_to_state(folder):
    scenario = with_test_labels("data.npz", 0) | {"workers": 320}
    scenario["problem"]["data"]["partition"] = "disjoint"
    with pytest.raises(gossim.InputError, match="without a fifth of the samples.* state problem.data.validation"):
        gossim.tune(scenario, {RATE: [0.01, 1]}, seeds=1, jobs=1)
