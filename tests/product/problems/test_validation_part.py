"""Validation data are held out of training, measured, and decide in `tune`."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import torch

import gossim
from gossim import InputError
from gossim.testing import trajectory
from support.commands import command
from support.drawing import figure_of
from support.problems import samples_of
from support.scenarios import scenario


def problem(**data):
    return {"model": {"name": "logistic"}, "data": {"name": "digits", **data}, "batch_size": 4}


def rows(x):
    return {row.tobytes() for row in x}


@pytest.mark.parametrize(("asked", "count"), [(0.1, 144), (200, 200), (1, 1)])
def test_a_fraction_or_a_count_is_held_out_of_the_training_split(asked, count):
    whole, data = samples_of({"name": "digits"}), samples_of({"name": "digits", "validation": asked})
    x, y = data.validation
    assert (len(x), len(data.train_x)) == (count, 1437 - count)
    assert rows(x) == rows(whole.train_x) - rows(data.train_x)
    assert (data.test_x == whole.test_x).all()
    assert abs(np.bincount(y, minlength=10) - np.bincount(whole.train_y) * count / 1437).max() < 1


def test_validation_columns_measure_the_mean_model_and_epochs_exclude_the_split():
    asked = scenario(problem=problem(validation=1237), until={"epochs": 1}, target={"validation_accuracy": 0.2})
    results, x = gossim.run(asked), trajectory(asked.arms["arm"])[2][-1].mean(dim=0)
    inputs, labels = map(torch.tensor, samples_of({"name": "digits", "validation": 1237}).validation)
    logits, last = inputs.flatten(1).double() @ x[:640].view(10, 64).T + x[640:], results.summary().iloc[0]
    assert last["validation_loss"] == pytest.approx(float(torch.nn.functional.cross_entropy(logits, labels)))
    assert last["validation_accuracy"] == pytest.approx(float((logits.argmax(1) == labels).double().mean()))
    assert last["gradient_steps"] == 200 / 4
    assert [axes.get_ylabel().split()[0] for axes in figure_of(results, "loss").axes] == ["validation", "test"]


def test_standardization_ignores_the_validation_split():
    data = samples_of({"name": "diabetes", "standardize": True, "validation": 0.3})
    assert abs(data.train_x.mean(axis=0)).max() < 1e-12 < abs(data.validation[0].mean(axis=0)).min()
    assert data.validation[0].std() == pytest.approx(1, abs=0.2)


X, Y = np.arange(24.0).reshape(12, 2) ** 2, np.array(list("abcabcabccbc"))


def three_parts():
    return (X[:6], Y[:6]), (X[9:], Y[9:]), (X[6:9], Y[6:9])


def with_its_own_argument(validation=3):
    return (X[validation:], Y[validation:]), (X[:validation], Y[:validation])


@pytest.mark.parametrize(
    "data",
    [
        {"name": "npz", "file": "d.npz"},
        {"name": "csv", "file": "d.csv", "target": "y"},
        {"name": f"{__name__}:three_parts"},
    ],
)
def test_a_user_provided_validation_split(folder, data):
    np.savez("d.npz", train_x=X[:6], train_y=Y[:6], test_x=X[6:9], test_y=Y[6:9], x_val=X[9:], y_val=Y[9:])
    pd.DataFrame(X, columns=["u", "v"]).assign(y=Y, split=["train"] * 6 + ["test"] * 3 + ["Val"] * 3).to_csv(
        "d.csv", index=False
    )
    found = samples_of({**data, "validation": "own"})
    assert (rows(found.train_x), rows(found.test_x), rows(found.validation[0])) == (
        rows(X[:6]),
        rows(X[6:9]),
        rows(X[9:]),
    )
    assert found.validation[1].tolist() == [2, 1, 2]
    assert not scenario(problem=problem(**data, validation="own")).warnings


def test_a_factory_with_a_validation_parameter_receives_the_value():
    name = f"{__name__}:with_its_own_argument"
    data = samples_of({"name": name, "validation": 4})
    assert (len(data.train_x), len(data.test_x), data.validation) == (8, 4, None)
    assert "holds out no validation split" in scenario(problem=problem(name=name, validation=4)).warnings[0]
    assert "validation" not in scenario(problem=problem(name=name)).to_data()["problem"]["data"]


@pytest.mark.parametrize(
    ("sections", "words"),
    [
        *(({"problem": problem(validation=bad)}, "must be a fraction") for bad in (0, 1.0, True, "10%", -3, [1])),
        ({"problem": problem(validation=1437)}, "leaves none"),
        ({"problem": problem(validation="own")}, "has no validation split"),
        ({"problem": problem(validation=5, partition={"name": "indices", "of_workers": [[0]] * 4})}, "would renumber"),
        ({"problem": problem(), "target": {"validation_loss": 1}}, "needs problem.data.validation"),
    ],
)
def test_invalid_validation_settings_are_rejected(sections, words):
    with pytest.raises(InputError, match=words):
        gossim.run(scenario(**sections))


def test_tune_never_looks_at_test_data_if_there_is_a_validation_split(folder):
    """The test labels are the opposite, so that learning makes their loss worse."""
    x = np.linspace(-1, 1, 40)[:, None]
    np.savez("d.npz", train_x=x, train_y=x[:, 0] > 0, test_x=x, test_y=x[:, 0] < 0)

    def tuned(metric=None, **sections):
        asked = scenario(problem=problem(name="npz", file="d.npz", validation=0.25), **sections)
        found = gossim.tune(asked, {"optimizer.learning_rate": [0.01, 3.0]}, seeds=1, metric=metric)
        return *found.chosen["arm"].values(), found.criterion, "test data" in " ".join(found.warnings)

    assert tuned() == (3.0, "final validation loss", False)
    assert tuned(target={"test_loss": 0.2}) == (3.0, "time to validation loss 0.2", False)
    assert tuned("test_loss") == (0.01, "final test loss", True)


@pytest.mark.parametrize("measure", ["test_loss", "validation_loss"])
def test_the_table_says_if_the_target_looks_at_test_data(folder, measure):
    Path("s.yaml").write_text(scenario(problem=problem(validation=0.1), target={measure: 2}).to_yaml())
    status, said = command("run", "s.yaml", "--jobs", "1", "--details")
    assert (status, "is measured on test data" in " ".join(said.split())) == (0, measure == "test_loss")
