"""A Dataset that is too large to read before the run has the labels of a small one."""

import numpy as np
import pytest
from torch.utils.data import Dataset

from gossim.problems.data import _generators, _survey
from support.engine import gradients_of
from support.scenarios import scenario

pytestmark = pytest.mark.system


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
