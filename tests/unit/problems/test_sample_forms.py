"""The forms in which a factory may return samples: dictionaries, columns, and Datasets that are read on demand."""

import itertools
from collections import UserDict
from unittest import mock

import numpy as np
import pytest
import torch
from torch.utils.data import DataLoader, IterableDataset, Subset

import gossim
from gossim import InputError
from gossim.problems.data import DataFactory, _survey
from gossim.problems.data._base import _read
from gossim.problems.data._reader import Reader
from gossim.problems.sampling import samples

IDS, LABELS = np.arange(24).reshape(6, 4), np.array([0, 2, 2, -100, 0, 2])


class Computed:
    def __init__(self, count, sample):
        self.count, self.sample, self.reads = count, sample, 0

    def __len__(self):
        return self.count

    def __getitem__(self, index):
        self.reads += 1
        return self.sample(index)


class Stream(IterableDataset):
    def __iter__(self):
        return zip(IDS, LABELS, strict=True)

    def __len__(self):
        return len(IDS)


@pytest.fixture
def load(monkeypatch):
    def loaded(*parts, **keys):
        monkeypatch.setitem(globals(), "factory", lambda: parts)
        return _read(DataFactory.model_validate({"name": f"{__name__}:factory", **keys}))

    return loaded


def row(index, label="labels"):
    return {"weight": 0.5 * index, "input_ids": IDS[index].tolist(), label: int(LABELS[index])}


COLUMNS = {"weight": 0.5 * np.arange(6), "input_ids": torch.tensor(IDS)}
FORMS = {
    "list": [row(index) for index in range(6)],
    "DataLoader": DataLoader([row(index) for index in range(6)]),
    "label": [row(index, "label") for index in range(6)],
    "Dataset of Mappings": Computed(6, lambda index: UserDict(row(index))),
    "pairs": [({"weight": 0.5 * index, "input_ids": IDS[index]}, LABELS[index]) for index in range(6)],
    "columns": UserDict(COLUMNS, labels=LABELS.tolist()),
    "columns and labels": (COLUMNS, LABELS),
}


@pytest.mark.parametrize("split", FORMS.values(), ids=FORMS)
def test_every_form_of_dictionary_gives_the_same_data_and_keeps_its_labels(load, split):
    data = load(split, [row(0), row(1)])
    assert np.array_equal(data.train_x["input_ids"], IDS)
    assert np.array_equal(data.train_x["weight"], COLUMNS["weight"])
    assert np.array_equal(data.train_y, LABELS)
    assert (data.classes, data.shape, data.integer_inputs, data.ignores_labels, data.notes) == (3, (4,), True, True, ())


def test_the_list_of_a_stream_has_its_samples(load):
    data = load(list(Stream()), list(Stream()))
    assert np.array_equal(data.train_x, IDS)
    assert np.array_equal(data.train_y, load((IDS, LABELS), (IDS, LABELS)).train_y)


def test_keys_that_are_not_used_are_reported(load):
    data = load(Computed(6, lambda index: row(index) | {"text": "a" * index, "label": "yes"}), None)
    assert data.train_x.dtype.names == ("weight", "input_ids")
    assert "the keys ['text', 'label'] are not used" in data.notes[0]


@pytest.mark.parametrize(
    ("split", "message"),
    [
        (Stream(), r"IterableDataset .* cannot be read by index.*__len__ and __getitem__.*list\(stream\)"),
        (iter(FORMS["list"]), "cannot be read by index"),
        ([], "has no samples"),
        ([{"input_ids": [1]}] * 3, "neither 'labels' nor 'label'; `problem.step` accepts any structure of tensors"),
        ([{"text": "a", "label": 0}] * 3, "tokenize the text"),
        (Computed(3, lambda index: row(index) | {"input_ids": [1] * (index + 1)}), "'input_ids' has the shape.*pad"),
        (Computed(3, lambda index: row(index) | ({"other": 1} if index else {})), "but another has"),
        (Computed(3, lambda index: row(index) | {"other": None}), "'other' does not hold numbers"),
        (Computed(3, lambda index: row(index) | {"labels": -1}), "has the label -1.*use -100"),
        (Computed(3, lambda index: (IDS[index], 1 // (2 - index))), "sample 2 cannot be read: ZeroDivisionError"),
        (Computed(3, lambda index: (IDS[index], 0, 0)), "a sample is a tuple of 3 items"),
    ],
    ids=itertools.count(),
)
def test_invalid_splits_are_rejected(load, split, message):
    with pytest.raises(InputError, match=message):
        load(split, None)


SAMPLES = {
    "classification": lambda index: (np.full(3, index, np.uint8), "abc"[index % 3] * (1 + index % 3)),
    "regression": lambda index: (np.full(3, index / 7, np.float32), index**2),
    "tokens": lambda index: (np.arange(3, dtype=np.int16) + index, np.array([index % 9, 1, -100], np.int32)),
}


@pytest.mark.parametrize("task", SAMPLES)
def test_a_dataset_on_demand_has_the_samples_splits_and_digest_of_a_stored_one(load, monkeypatch, task):
    stored = load(Computed(30, SAMPLES[task]), None, task=task, validation=0.25)
    for name in ("LIMITS", "TOKEN_LIMITS"):
        monkeypatch.setattr(_survey, name, _survey.Limits(0, 10**6))
    data = load(Computed(30, SAMPLES[task]), None, task=task, validation=0.25)
    assert (stored.in_files, data.in_files) == (False, True)
    assert (data.digest, data.classes, data.class_names) == (stored.digest, stored.classes, stored.class_names)
    assert np.array_equal(data.validation[1], stored.validation[1])


def test_a_large_dataset_is_only_sampled_and_may_list_its_labels(load, monkeypatch):
    monkeypatch.setattr(_survey, "INSPECTED", 10)
    labels = np.zeros(2 * 10**6, np.int8)
    labels[[123, -1]] = 2, 1
    train, test = (Computed(count, lambda index: (np.ones(3), int(labels[index]))) for count in (len(labels), 2))
    data = load(train, test)
    assert (data.classes, data.classes_known, train.reads < 1000) == (2, False, True)
    assert "`num_classes`" in data.notes[0]
    train.targets = labels
    data = load(train, test)
    assert (data.classes, data.classes_known, data.notes) == (3, True, ())
    assert np.array_equal(data.train_labels, labels)
    assert train.reads < 2000


def test_listed_labels_are_found_through_subsets_and_concatenations(load, monkeypatch):
    monkeypatch.setattr(_survey, "INSPECTED", 10)
    monkeypatch.setattr(_survey, "MAX_READ", 10)
    whole = Computed(10_000, lambda index: (np.ones(3), index % 3))
    whole.targets = [index % 3 for index in range(len(whole))]
    odd = Subset(whole, range(1, len(whole), 2))
    data = load(odd + Subset(odd, [2, 0]), Subset(whole, [0, 1]))
    assert list(data.train_labels) == [*whole.targets[1::2], 2, 1]
    assert whole.reads < 1000


def test_a_dataset_may_reuse_a_buffer(load):
    buffer = np.zeros(2)
    dataset = Computed(5, lambda index: (np.add(np.zeros(2), index, out=buffer), index % 2))
    assert load(dataset, dataset).train_x[:, 0].tolist() == [0, 1, 2, 3, 4]


@pytest.mark.parametrize("model", ["logistic", "support.networks:small_cnn"])
def test_reads_for_evaluation_are_bounded_in_bytes(model, monkeypatch):
    monkeypatch.setattr(_survey, "LIMITS", _survey.Limits(0, 2000))
    images = Computed(60, lambda index: (np.full((1, 8, 8), index / 60, np.float32), index % 2))
    monkeypatch.setitem(globals(), "images", lambda: (images, images))
    problem = {"model": model, "data": f"{__name__}:images", "batch_size": 2}
    scenario = {"workers": 1, "until": {"steps": 1}, "problem": problem, "optimizer": {"learning_rate": 0.1}}
    expected = gossim.run(scenario | {"arms": ["sgd"]}).probes.test_loss

    monkeypatch.setattr(samples, "READ_BYTES", 10 * (64 * 4 + 8))
    with mock.patch.object(Reader, "read", autospec=True, side_effect=Reader.read) as read:
        losses = gossim.run(scenario | {"arms": ["sgd"]}).probes.test_loss
    assert max(len(call.args[1]) for call in read.call_args_list) == 10
    assert list(losses) == pytest.approx(list(expected))
