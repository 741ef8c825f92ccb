"""The targets of your own data decide the task, and classes keep their names."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import gossim
from gossim import Algorithm, InputError, ScenarioError
from support.runs import merge
from support.scenarios import scenario
from support.sweeps import curves_of_points

X = np.random.default_rng(0).normal(size=(30, 2))
Y = np.arange(30) % 3


def learning(data, **more):
    problem = {"model": {"name": "mlp", "hidden": [3]}, "data": data, "batch_size": 2, **more}
    return scenario(problem=problem, until={"gradient_steps": 8})


def table(targets, **columns):
    pd.DataFrame({**columns, "a": X[:, 0], "b": X[:, 1], "y": targets}).to_csv("t.csv", index=False)
    return {"name": "csv", "file": "t.csv", "target": "y"}


@pytest.mark.parametrize(("targets", "more", "task"), [
    (Y, {}, "classification"), (Y + 1, {}, "classification"), (Y > 0, {}, "classification"),
    (Y + 0.5, {}, "regression"), (X, {}, "regression"), (7 * Y + 20, {"loss": "mse"}, "regression"),
])  # fmt: skip
def test_the_task_follows_from_the_targets(targets, more, task, folder):
    np.savez("keras.npz", x_train=X, y_train=targets, x_test=X, y_test=targets)
    assert learning({"name": "npz", "file": "keras.npz"}, **more).arms["arm"].problem.data.task == task


def test_the_task_is_asked_for_if_two_are_possible(folder):
    with pytest.raises(
        ScenarioError, match="problem.data.task: is required, .* could mean classification or regression"
    ):
        learning(table(7 * Y + 20))


@pytest.mark.parametrize("names", [["EU", "NA", "ZA"], [1, 2, 3], [-1, 1], [False, True]])
def test_classes_are_numbered_in_order_and_keep_their_names(names, folder):
    numbers = (Y + 1) % len(names)
    numbered = gossim.run(learning(table(numbers)))
    named = gossim.run(learning(table(np.array(names)[numbers])))
    assert named.probes.equals(numbered.probes)
    assert named.manifest["classes"] == {"arm": list(map(str, names))}


def test_one_hot_rows_are_classes_if_the_task_says_so(folder):
    np.savez("hot.npz", train_x=X, train_y=np.eye(3)[Y])
    hot = {"name": "npz", "file": "hot.npz"}
    with pytest.raises(ScenarioError, match="problem.data.task: is required"):
        learning(hot)
    assert gossim.run(learning(hot | {"task": "classification"})).probes.equals(gossim.run(learning(table(Y))).probes)


def test_a_stored_sweep_knows_its_task_without_the_data(folder):
    described = learning(table(Y + 0.5)).override({"target": {"test_rmse": 1.0}})
    swept = gossim.sweep(described, {"workers": [2]}, out="part", jobs=1)
    Path("t.csv").unlink()
    assert merge(["part"], "whole").table.equals(swept.table)
    assert curves_of_points(Path("whole"))[0].probes["test_rmse"].notna().all()


def test_a_misspelled_class_is_noticed(folder):
    names = ["red wine", "white"] * 15
    with pytest.raises(InputError, match="may be one class or two"):
        gossim.run(learning(table(["Red\u00a0wine", *names[1:]])))
    assert "the class 'red vine' has only this sample" in str(learning(table(["red vine", *names[1:]])).warnings)


@pytest.mark.parametrize("name", ["id", "ID", "PassengerId", "user_id", "Serial No.", "index", "Unnamed: 0", ""])
def test_a_row_index_is_left_out(name, folder):
    scenario = learning(table(Y, **{name: range(90, 0, -3)}))
    assert scenario.problem.data.shape == (2,)
    assert str(scenario.warnings).count("is a row index, and is left out") == 1


@pytest.mark.parametrize("name", ["valid", "humid", "GRID", "Acid", "heat_index"])
def test_another_column_that_counts_up_is_an_input(name, folder):
    scenario = learning(table(Y, **{name: range(30)}))
    assert scenario.problem.data.shape == (3,)
    assert f"column '{name}' looks like a row index" in str(scenario.warnings)


@pytest.mark.parametrize("values", [np.arange(30) // 2, np.arange(30) / 2])
def test_an_id_without_unique_integers_is_an_input(values, folder):
    assert learning(table(Y, id=values)).problem.data.shape == (3,)


def test_a_row_index_may_begin_anew_in_each_split(folder):
    data = table(Y, id=np.arange(30) % 10, split=np.repeat(["train", "validation", "test"], 10))
    assert learning(data | {"validation": "own"}).problem.data.shape == (2,)


class Accumulate(Algorithm):
    """Steps along the sum of three gradients."""

    def worker(self, w):
        while True:
            total = w.zeros()
            for _ in range(3):
                total += yield from w.compute_gradient(counts=False)
            w.step(total)
            w.count_step()


def test_epochs_count_the_samples_of_accumulated_gradients(folder):
    """Twice 24 samples are 8 steps along 3 gradients of 2 samples."""
    problem = {"model": {"name": "mlp", "hidden": [3]}, "data": table(Y), "batch_size": 2}
    results = gossim.run(scenario(problem=problem, until={"epochs": 2}, algorithm={"name": f"{__name__}:Accumulate"}))
    assert results.probes["gradient_steps"].iloc[-1] == 8
