"""A custom model that has an output for each integer label gets the labels as they are, from any source."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
import torch
from safetensors.torch import save_file
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import TensorDataset

import gossim
from gossim import InputError
from gossim.analysis import load_dataset
from support.one_worker import alone, losses, seeded, torch_losses

pytestmark = pytest.mark.system

X = torch.randn(24, 5, generator=torch.Generator().manual_seed(0))
CLASSES = torch.arange(24) % 3


def classifier(outputs=12):
    return seeded(lambda: nn.Sequential(nn.Linear(5, 7), nn.ReLU(), nn.Linear(7, outputs)))


class Drawing(TensorDataset):
    """Uses a random number generator, so it is read on demand."""

    def __getitem__(self, index):
        torch.rand(1)
        return super().__getitem__(index)


def data(source, labels):
    y = torch.tensor(labels)[CLASSES]
    forms = {
        "arrays": (X, y),
        "floats": (X, y.double()),
        "strings": (X, y.numpy().astype(str)),
        "one-hot": (X, np.eye(12)[y.clamp(min=0)]),
        "samples": list(zip(X, y, strict=True)),
        "on demand": Drawing(X, y),
    }
    return forms[source], forms[source]


def section(source, labels):
    y = np.array(labels)[CLASSES]
    if source == "npz":
        np.savez("data.npz", train_x=X, train_y=y, test_x=X, test_y=y, val_x=X, val_y=y)
        return {"name": "npz", "file": "data.npz", "task": "classification", "validation": "own"}
    if source == "csv":
        table = pd.DataFrame(X.double().numpy(), columns=list("abcde")).assign(y=y)
        pd.concat(table.assign(split=split) for split in ("train", "test", "val")).to_csv("data.csv", index=False)
        return {"name": "csv", "file": "data.csv", "target": "y", "task": "classification", "validation": "own"}
    return {"name": data, "source": source, "labels": labels, "task": "classification"}


@pytest.mark.sample("csv", "on demand")
@pytest.mark.parametrize("source", ["arrays", "floats", "strings", "one-hot", "samples", "on demand", "npz", "csv"])
def test_label_k_is_output_k(source, folder):
    described = alone(classifier, section(source, [11, 2, 5]))
    results = gossim.run(described)
    y = torch.tensor([11, 2, 5])[CLASSES]
    assert results.probes["test_loss"].tolist() == torch_losses(classifier(), X, y)
    if source in ("npz", "csv"):
        assert results.probes["validation_loss"].equals(results.probes["test_loss"])
    assert "classes" not in results.manifest
    assert np.array_equal(load_dataset(described.arms["arm"]).test_y, y)


@pytest.mark.sample("2")
@pytest.mark.parametrize("workers", [1, 2])
def test_the_label_that_pytorch_ignores_is_no_class(workers):
    model = {"name": classifier, "outputs": 3}
    sections = {"workers": workers, "algorithm": {"name": "allreduce"}}
    described = alone(model, section("arrays", [-100, 0, 2]), 6 * workers, 6 // workers, **sections)
    assert losses(described) == torch_losses(classifier(3), X, torch.tensor([-100, 0, 2])[CLASSES], 6, 6)


class OnlyDouble(nn.Linear):
    def __init__(self):
        super().__init__(5, 12)

    def forward(self, x):
        return super().forward(x.double())


@pytest.mark.slow
def test_a_model_that_works_only_in_float64_keeps_its_labels():
    results = gossim.run(alone(OnlyDouble, section("arrays", [11, 2, 5]), dtype="float64", save_models="mean"))
    expected = cross_entropy(results.model("arm")(X), torch.tensor([11, 2, 5])[CLASSES]).item()
    assert results.probes["test_loss"].iloc[-1] == pytest.approx(expected)


def test_class_counts_have_the_same_labels():
    by_class = section("arrays", [11, 2, 5]) | {"partition": {"name": "classes", "per_worker": 1}}
    assert sorted(gossim.run(alone(classifier, by_class, workers=3)).class_counts["label"]) == [2, 5, 11]


@pytest.mark.parametrize(("outputs", "warned"), [(3, False), (11, True)])
def test_labels_without_an_output_are_renumbered(outputs, warned, caplog):
    results = gossim.run(alone({"name": classifier, "outputs": outputs}, section("arrays", [2, 5, 11])))
    assert results.probes["test_loss"].tolist() == torch_losses(classifier(outputs), X, CLASSES)
    assert results.manifest["classes"] == {"arm": ["2", "5", "11"]}
    assert ("are renumbered 0 to 2 in this order, but the model has 11 outputs" in caplog.text) == warned


def per_sample(outputs, targets):
    return cross_entropy(outputs, targets, reduction="none")


def test_a_custom_loss_is_warned_of_new_numbers(caplog):
    gossim.run(alone({"name": "logistic"}, section("arrays", [-1, 1, 1]), problem={"loss": f"{__name__}:per_sample"}))
    assert "per_sample receives the new numbers" in caplog.text


def test_a_start_with_other_classes_names_the_renumbering(folder):
    save_file({"1.weight": torch.zeros(12, 5), "1.bias": torch.zeros(12)}, "start.safetensors")
    described = alone({"name": "logistic"}, section("arrays", [2, 5, 11]), problem={"start_from": "start.safetensors"})
    with pytest.raises(InputError, match=r"has the shape \(12,.*are renumbered 0 to 2"):
        gossim.run(described)
