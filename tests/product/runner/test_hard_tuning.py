"""Tuning survives held-out data that are harder than the test data, and a loss that rejects diverged outputs."""

import numpy as np
import pytest
import torch
from torch import nn

import gossim

pytestmark = pytest.mark.system

RATE = "optimizer.learning_rate"


@pytest.mark.parametrize("prune", [False, True])
def test_noisy_labels_do_not_select_a_slow_rate(tmp_path, prune):
    """A third of the training labels is random. The smallest rate ends at the lowest loss, but is the slowest."""
    random = np.random.default_rng(0)
    y = random.integers(0, 3, 900)
    x = (3 * np.eye(3)[y] + random.normal(size=(900, 3)) / 2).astype("f4")
    noisy = np.where(random.random(600) < 1 / 3, random.integers(0, 3, 600), y[:600])
    np.savez(tmp_path / "data.npz", train_x=x[:600], train_y=noisy, test_x=x[600:], test_y=y[600:])
    scenario = {
        "workers": 1,
        "until": {"steps": 200},
        "target": {"test_accuracy": 0.97},
        "problem": {"model": "logistic", "data": {"name": "npz", "file": str(tmp_path / "data.npz")}, "batch_size": 16},
        "optimizer": {"learning_rate": 0.1},
        "probe": {"every_s": 2},
        "arms": ["sgd"],
    }
    tuned = gossim.tune(scenario, {RATE: [0.01, 0.05, 0.4]}, seeds=2, prune=prune, quiet=True, jobs=1)
    assert tuned.chosen["sgd"][RATE] == 0.4
    assert tuned.criterion.startswith("time to validation accuracy 0.")
    assert "0.97" not in tuned.criterion
    assert any(f"selected by the {tuned.criterion} instead" in text for text in tuned.warnings)


def test_each_arm_names_the_criterion_that_chose_its_value():
    scenario = {
        "workers": 1,
        "until": {"steps": 20},
        "target": {"train_loss": 0.01},
        "problem": {"model": {"name": "quadratic", "spectrum": [1], "start": [1], "optimum": [0]}},
        "optimizer": {"learning_rate": 0.1},
        "arms": {"long": "sgd", "short": {"algorithm": "sgd", "until": {"steps": 2}}},
    }
    tuned = gossim.tune(scenario, {RATE: [0.1, 0.2]}, seeds=1, quiet=True, jobs=1)
    assert tuned.criterion == "time to train loss 0.01 for long, and by the final train loss for short"


def own_loss(outputs, targets):
    return nn.functional.binary_cross_entropy(outputs, targets)


@pytest.mark.parametrize("loss", [nn.BCELoss(), own_loss], ids=["module", "function"])
def test_a_trial_whose_loss_rejects_its_outputs_has_diverged(loss):
    torch.manual_seed(0)
    x = torch.randn(200, 4)
    y = (x[:, :1] > 0).float()
    model = nn.Sequential(nn.Linear(4, 8), nn.ReLU(), nn.Linear(8, 1), nn.Sigmoid())
    scenario = {
        "workers": 2,
        "until": {"steps": 60},
        "probe": {"every_s": 30},
        "problem": {"model": model, "data": ((x[:150], y[:150]), (x[150:], y[150:])), "loss": loss, "batch_size": 16},
        "optimizer": {"learning_rate": 0.1, "weight_decay": 0.1},
        "arms": ["allreduce"],
    }
    tuned = gossim.tune(scenario, {RATE: [0.1, 1000]}, seeds=1, quiet=True, jobs=1)
    assert tuned.trials.set_index(RATE)["status"].to_dict() == {0.1: "complete", 1000: "diverged"}


def own_step(model, batch):
    return own_loss(model(batch[0]), batch[1])


def broken_step(model, batch):
    loss = own_step(model, batch)
    if len(batch[1]) == 16 and loss < 0.3:
        raise KeyError("a mistake of the user")
    return loss


def classifying(**problem):
    torch.manual_seed(0)
    x = torch.randn(200, 4)
    y = (x[:, :1] > 0).float()
    model = nn.Sequential(nn.Linear(4, 8), nn.ReLU(), nn.Linear(8, 1), nn.Sigmoid())
    return {
        "workers": 2,
        "until": {"steps": 60},
        "probe": {"every_s": 30},
        "problem": {"model": model, "data": ((x[:150], y[:150]), (x[150:], y[150:])), "batch_size": 16, **problem},
        "optimizer": {"learning_rate": 0.5, "weight_decay": 0.01},
        "arms": ["allreduce"],
    }


def test_a_step_that_raises_after_a_non_finite_output_has_diverged():
    tuned = gossim.tune(classifying(step=own_step), {RATE: [0.1, 1e4]}, seeds=1, quiet=True, jobs=1)
    assert tuned.trials.set_index(RATE)["status"].to_dict() == {0.1: "complete", 1e4: "diverged"}


def test_a_step_that_raises_after_a_finite_output_is_reported():
    with pytest.raises(Exception, match="a mistake of the user"):
        gossim.run(classifying(step=broken_step), quiet=True, jobs=1)


def test_values_that_were_chosen_for_speed_say_so_if_the_final_runs_miss_the_target_too():
    scenario = {
        "workers": 1,
        "until": {"steps": 60},
        "target": {"test_accuracy": 0.9999},
        "problem": {"model": "logistic", "data": "digits"},
        "optimizer": {"learning_rate": 0.1},
        "arms": ["sgd"],
    }
    grid = {RATE: [0.03, 0.1, 0.3]}
    tuned = gossim.tune(scenario, grid, seeds=1, quiet=True, jobs=1)
    (warning,) = [text for text in tuned.warnings if "chosen for speed" in text]
    assert warning.endswith("--set problem.data.validation=0.2 --metric validation_loss")

    held_out = gossim.load(scenario).override({"problem.data.validation": 0.2})
    advised = gossim.tune(held_out, grid, seeds=1, metric="validation_loss", quiet=True, jobs=1)
    assert advised.criterion == "final validation loss"
