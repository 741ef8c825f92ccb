"""A sample depends only on its index and its key."""

import random

import numpy as np
import pytest

from gossim.problems.data._reader import Reader


class LateDraws:
    """Only the samples from the third on use a generator."""

    def __init__(self, draw):
        self.draw = draw

    def __getitem__(self, index):
        return np.array([self.draw() if index >= 2 else 0.0]), 0


@pytest.mark.parametrize(
    "draw", [random.random, np.random.random, random.Random(0).random], ids=["python", "numpy", "own"]
)
def test_a_generator_that_is_used_late_is_seeded_for_each_sample(draw):
    reader = Reader("data", "train", LateDraws(draw))
    reader.read(np.arange(2))
    together, _ = reader.read(np.arange(2, 6))
    alone = [reader.read(np.array([index]))[0].item() for index in range(2, 6)]
    assert list(together[:, 0]) == alone
    assert len(set(alone)) == 4
