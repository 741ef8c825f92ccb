"""A random Dataset is drawn again at each read, from a key."""

import random

import numpy as np
import pytest
import torch
from torch.utils.data import ConcatDataset, Dataset

from gossim import InputError
from gossim.problems.data._factory import FIXED_DRAW, DataFactory
from gossim.problems.data._generators import Generators

pytestmark = pytest.mark.system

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
UNSEEDABLE = {"unseeded": lambda: np.random.default_rng().random(), "system": random.SystemRandom().random}


class Samples(Dataset):
    def __init__(self, count, value=float):
        self.count, self.value = count, value

    def __len__(self):
        return self.count

    def __getitem__(self, index):
        return np.full(2, self.value(range(self.count)[index])), index % 2


@pytest.fixture
def load(monkeypatch):
    monkeypatch.setattr("gossim.problems.data._generators.MAX_VISITED", 1000)  # the search takes most of the time

    def loaded(*parts, **keys):
        monkeypatch.setitem(globals(), "factory", lambda: parts)
        return DataFactory.model_validate({"name": f"{__name__}:factory", **keys}).load()

    return loaded


def reads(data, index, keys):
    """Return the first input of one training sample for each key."""
    return data.train_x.reader.read(np.full(len(keys), index), np.array(keys))[0][:, 0]


@pytest.mark.parametrize("draw", STATEFUL.values(), ids=STATEFUL)
def test_a_single_random_sample_is_drawn_from_its_key(load, draw):
    data = load(ConcatDataset([Samples(70), Samples(1, lambda _: draw()), Samples(9)]), Samples(4))
    drawn = reads(data, 70, range(400))
    assert abs(drawn.mean() - 0.5) < 5 / np.sqrt(12 * 400)
    assert len(set(drawn)) == 400
    draw()
    assert np.array_equal(reads(data, 70, [7, 3, 7]), drawn[[7, 3, 7]])
    assert np.array_equal(reads(data, 69, [1, 2]), [69, 69])


@pytest.mark.parametrize("draw", STATEFUL.values(), ids=STATEFUL)
def test_a_transform_too_rare_to_observe_is_not_frozen(load, draw):
    assert load(ConcatDataset([Samples(30), Samples(1, lambda _: float(draw() < 1e-12))]), Samples(4)).in_files


def test_reading_leaves_every_generator_as_it_was(load):
    dataset = Samples(5, lambda _: sum(draw() for draw in STATEFUL.values()))
    generators = Generators(dataset)
    before = generators.states()
    assert len(before) == len(STATEFUL)
    reads(load(dataset, Samples(4)), 0, [1, 2])
    assert generators.states() == before


def test_generators_draw_independently_of_each_other(load):
    """With one seed for both, `torch.randint(2)` and `numpy.random.randint(2)` would always agree."""
    agree = Samples(2, lambda _: float(int(torch.randint(2, ())) == np.random.randint(2)))  # noqa: NPY002
    assert abs(reads(load(agree, Samples(4)), 0, range(400)).mean() - 0.5) < 5 * 0.5 / np.sqrt(400)


@pytest.mark.parametrize("draw", UNSEEDABLE.values(), ids=UNSEEDABLE)
def test_randomness_that_cannot_be_seeded_is_rejected(load, draw):
    flipped = Samples(1, lambda _: float(draw() < 0.5))
    with pytest.raises(InputError, match=r"train set: sample 70 changes between reads.*global generator"):
        load(ConcatDataset([Samples(70), flipped, Samples(9)]), None)


def test_every_part_may_be_random(load):
    class Inputs(Samples):
        def __getitem__(self, index):
            return super().__getitem__(index)[0]

    noisy = Samples(300, lambda index: random.random() * (index == 299))
    (note,) = load(Samples(4), noisy).notes
    assert note.endswith(f"test set: {FIXED_DRAW}")
    data = load(Samples(4), noisy, Samples(4), validation="own")
    assert data.validation[0][299][0] == data.validation[0][-3:][2, 0] > 0
    assert len(set(reads(load((Inputs(300, noisy.value), np.arange(300) % 2), Samples(4)), 299, range(5)))) == 5
    (note,) = load(noisy, None).notes
    assert "test samples are held out from the train set, so they have its random transforms" in note


def test_a_small_deterministic_dataset_is_stored(load):
    data = load(Samples(300, lambda index: np.random.default_rng(index).random()), None)
    assert (type(data.train_x), data.notes) == (np.ndarray, ())


def test_a_dataset_may_seed_a_global_generator_with_the_index(load):
    data = load(Samples(30, lambda index: random.seed(index) or random.random()), Samples(4))
    assert reads(data, 5, [1, 2]).tolist() == [random.Random(5).random()] * 2


def test_nan_is_not_mistaken_for_randomness(load):
    with pytest.raises(InputError, match="not finite"):
        load(Samples(4, lambda _: np.nan), None)
