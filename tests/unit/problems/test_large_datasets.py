"""A Dataset that is too large to read before the run keeps the labels and the stored runs of version 0.2.0."""

import json

import numpy as np
import pytest
from torch.utils.data import Dataset

import gossim
from gossim.problems.data import _generators, _survey
from support.engine import gradients_of
from support.scenarios import scenario
from support.stored import kept_in_earlier

pytestmark = pytest.mark.system

DIGEST_IN_0_2_0 = "321a203ed8f87c9e1c1d65c3d55ce6d9e4b3ce19bbc0bedebcbd5ef3d683bd35"
"""The digest that version 0.2.0 stores for `ratings(0)`."""


@pytest.fixture(autouse=True)
def low_limits(monkeypatch):
    monkeypatch.setattr(_survey, "MAX_READ", 100)
    monkeypatch.setattr(_survey, "INSPECTED", 30)
    monkeypatch.setattr(_generators, "MAX_VISITED", 1000)


class Ratings(Dataset):
    """Too many samples to read them all by default, with the labels `first` to `first` + 2."""

    def __init__(self, count, first):
        self.count, self.first = count, first

    def __len__(self):
        return self.count

    def __getitem__(self, index):
        return np.array([index % 7, index == 5], np.float32), self.first + index % 3


def ratings(first):
    return Ratings(101, first), Ratings(9, first)


def large(first):
    problem = {
        "model": {"name": "logistic"},
        "batch_size": 4,
        "data": {"name": f"{__name__}:ratings", "first": first},
        "evaluate": {"train_samples": 9},
    }
    return scenario(problem=problem, until={"gradient_steps": 4})


def test_the_labels_of_a_large_dataset_are_renumbered_like_those_of_a_small_one():
    problem = gradients_of(large(1).arms["arm"])
    assert problem.samples.classes == 3
    assert problem.samples.batch(np.arange(3), np.arange(3))[1].tolist() == [0, 1, 2]


def test_a_run_that_stored_the_digest_of_a_whole_large_dataset_is_reused(tmp_path):
    gossim.run(large(0), tmp_path / "run", figures=False)
    file = tmp_path / "run" / "manifest.json"
    manifest = json.loads(file.read_text())
    (name,) = (name for name, digest in manifest["inputs"].items() if digest.startswith("partial"))
    manifest["inputs"][name] = DIGEST_IN_0_2_0
    file.write_text(json.dumps(manifest))
    assert gossim.run(large(0), tmp_path / "run", figures=False).manifest["started"] == manifest["started"]
    file.write_text(json.dumps(manifest).replace(DIGEST_IN_0_2_0, "0" * 64))
    with kept_in_earlier(tmp_path / "run", "returns has changed"):
        gossim.run(large(0), tmp_path / "run", figures=False)
