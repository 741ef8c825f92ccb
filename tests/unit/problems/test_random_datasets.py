"""A random Dataset is never frozen without an error or a warning."""

import random

import numpy as np
import pytest
import torch
from torch.utils.data import ConcatDataset, Dataset

from gossim import InputError
from gossim.problems.data._factory import DataFactory

GLOBAL = np.random.default_rng(0)
TORCH = torch.Generator()
STATEFUL = {
    "torch": lambda: float(torch.rand(())),
    "numpy": lambda: np.random.rand(),  # noqa: NPY002
    "python": random.random,
    "global variable": lambda: GLOBAL.random(),
    "torch.Generator": lambda: float(torch.rand((), generator=TORCH)),
    "RandomState": np.random.RandomState(0).rand,
    "Random": random.Random(0).random,
}
DRAWS = STATEFUL | {"unseeded": lambda: np.random.default_rng().random(), "system": random.SystemRandom().random}


class Samples(Dataset):
    def __init__(self, count, value=float):
        self.count, self.value = count, value

    def __len__(self):
        return self.count

    def __getitem__(self, index):
        return np.full(2, self.value(range(self.count)[index])), index % 2


@pytest.fixture
def load(monkeypatch):
    def loaded(*parts, **keys):
        monkeypatch.setitem(globals(), "factory", lambda: parts)
        return DataFactory.model_validate({"name": f"{__name__}:factory", **keys}).load()

    return loaded


@pytest.mark.parametrize("draw", DRAWS.values(), ids=DRAWS)
def test_a_single_random_sample_is_found(load, draw):
    flipped = Samples(1, lambda _: float(draw() < 0.5))
    with pytest.raises(InputError, match="train set: sample 70 changes between reads"):
        load(ConcatDataset([Samples(70), flipped, Samples(9)]), None)


@pytest.mark.parametrize("draw", STATEFUL.values(), ids=STATEFUL)
def test_a_transform_too_rare_to_observe_gives_a_warning(load, draw):
    (note,) = load(ConcatDataset([Samples(30), Samples(1, lambda _: float(draw() < 1e-12))]), None).notes
    assert "draws random numbers" in note


def test_every_part_is_checked(load):
    class Inputs(Samples):
        def __getitem__(self, index):
            return super().__getitem__(index)[0]

    noisy = Samples(600, lambda index: random.random() * (index == 599))
    with pytest.raises(InputError, match="test set: sample 599"):
        load(Samples(4), noisy)
    with pytest.raises(InputError, match="validation set: sample 599"):
        load(Samples(4), noisy, Samples(4), validation="own")
    with pytest.raises(InputError, match="train set: sample 599"):
        load((Inputs(600, noisy.value), np.arange(600) % 2), None)


def test_seeding_by_index_is_deterministic(load):
    assert load(Samples(300, lambda index: random.seed(index) or random.random()), None).notes == ()


def test_nan_is_not_mistaken_for_randomness(load):
    with pytest.raises(InputError, match="not finite"):
        load(Samples(4, lambda _: np.nan), None)
