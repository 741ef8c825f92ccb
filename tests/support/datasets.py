"""Data sets as users write them, and plain PyTorch loops that read them without gossim's data code."""

from __future__ import annotations

import hashlib
import random
from collections import UserDict
from pathlib import Path

import numpy as np
import pytest
import torch
from torch import nn
from torch.nn.functional import cross_entropy, pad
from torch.utils.data import ConcatDataset, Dataset, TensorDataset

from gossim.problems.data import DATA
from support.engine import gradients_of

CONTEXT, VOCABULARY = 64, 50


def _images(count, seed):
    generator = torch.Generator().manual_seed(seed)
    return torch.rand(count, 1, 4, 4, generator=generator, dtype=torch.float64), torch.arange(count) % 3


class Augmented(TensorDataset):
    """Draws from all three global generators, for the label too."""

    def __getitem__(self, index):
        x, y = super().__getitem__(index)
        x = x.roll(random.randint(-1, 1), -1) + 0.1 * torch.randn_like(x)
        return x, (y + 1) % 3 if np.random.rand() < 0.2 else y  # noqa: NPY002


def augmented():
    return ConcatDataset([TensorDataset(*_images(13, 0)), Augmented(*_images(16, 1))]), TensorDataset(*_images(9, 2))


class Encoded(Dataset):
    """Mappings of a list, a tensor and an array, in which tokens are masked at random, as for BERT."""

    def __init__(self, count):
        self.ids = np.random.default_rng(count).integers(1, 7, (count, 5))

    def __len__(self):
        return len(self.ids)

    def __getitem__(self, index):
        masked = np.arange(5) == random.randrange(4)
        ids = self.ids[index]
        fields = {"attention_mask": torch.arange(5) < 4 + index % 2, "input_ids": np.where(masked, 0, ids).tolist()}
        return UserDict(fields, labels=np.where(masked, ids, -100))


def encoded():
    test = Encoded(6)
    return Encoded(20), [test[index] for index in range(6)]


class Masked(nn.Module):
    def __init__(self):
        super().__init__()
        self.embedding, self.head = nn.Embedding(7, 4), nn.Linear(4, 7)

    def forward(self, input_ids, attention_mask):
        hidden = self.embedding(input_ids) * attention_mask[..., None]
        return self.head(hidden + hidden.mean(1, keepdim=True))


class Windows(Dataset):
    def __init__(self, ids):
        self.ids = ids

    def __len__(self):
        return len(self.ids) - CONTEXT

    def __getitem__(self, index):
        window = torch.from_numpy(self.ids[index : index + CONTEXT + 1].astype(np.int64))
        return window[:-1], window[1:]


def windows(path, vocab_size=None):
    ids = np.asarray(np.memmap(path, np.uint16, "r"))
    train = Windows(ids)
    train.vocab_size = vocab_size
    return train, Windows(ids[: CONTEXT + 5])


def bigram(vocabulary=VOCABULARY):
    return nn.Sequential(nn.Embedding(vocabulary, 3), nn.Linear(3, vocabulary))


def token_file(path: Path, size_bytes: int) -> str:
    """Write at most 1 MB of random uint16 tokens. The rest of the file is a hole, which reads as zeros."""
    np.random.default_rng(0).integers(VOCABULARY, size=min(size_bytes, 10**6) // 2, dtype=np.uint16).tofile(path)
    with path.open("r+b") as file:
        file.truncate(size_bytes)
    return str(path)


def cifar_files(folder: Path, per_file: int = 4) -> tuple[str, torch.Tensor, torch.Tensor]:
    """Write random images in CIFAR-10's format. Return the folder, the training images in [0, 1], and their labels."""
    records = np.random.default_rng(0).integers(256, size=(6, per_file, 3073), dtype=np.uint8)
    records[..., 0] %= 10
    for name, part in zip([*(f"data_batch_{n}" for n in range(1, 6)), "test_batch"], records, strict=True):
        part.tofile(folder / f"{name}.bin")
    train = torch.from_numpy(records[:5].reshape(5 * per_file, -1))
    return str(folder), train[:, 1:].reshape(-1, 3, 32, 32).float() / 255, train[:, 0].long()


def transformed(image, view, shift=0, padding=0, crop=None, flip=False):
    """Roll, pad, crop and flip one image, with the choices in the digits of `view`."""
    crop = crop or image.shape[-1]
    edges = image.shape[-1] + 2 * padding - crop + 1
    down, right, top, left, flipped = np.unravel_index(
        view % ((2 * shift + 1) ** 2 * edges**2 * (1 + flip)), (2 * shift + 1, 2 * shift + 1, edges, edges, 1 + flip)
    )
    image = pad(image.roll((int(down) - shift, int(right) - shift), (-2, -1)), (padding,) * 4)
    image = image[:, top : top + crop, left : left + crop]
    return image.flip(-1) if flipped else image


def seeded_reads(dataset):
    """Return a function that reads a sample after seeding the global generators with a key."""

    def read(index, key):
        for number, seed in enumerate((random.seed, np.random.seed, torch.manual_seed)):
            seed((key + number * 0x9E3779B9) % 2**32)
        sample = dataset[index]
        return {name: torch.as_tensor(value) for name, value in sample.items()} if hasattr(sample, "items") else sample

    return read


def loss_of(network, samples):
    batch = torch.utils.data.default_collate(samples)
    if isinstance(batch, dict):
        labels = batch.pop("labels")
        return cross_entropy(network(**batch).flatten(0, -2), labels.flatten())
    inputs, labels = batch
    return cross_entropy(
        network(inputs.double() if inputs.is_floating_point() else inputs).flatten(0, -2), labels.flatten()
    )


def data_parallel_loop(arm, read, steps):
    """Return the model after `steps` of SGD on the mean of the workers' losses. `read(index, key)` gives a sample."""
    minibatches, network = gradients_of(arm).minibatches, arm.problem.built().double()
    optimizer = torch.optim.SGD(network.parameters(), arm.optimizer.learning_rate)
    for step in range(steps):
        optimizer.zero_grad()
        for worker in range(arm.workers):
            indices, keys = (part[0].tolist() for part in minibatches.indices([worker], [step]))
            (loss_of(network, list(map(read, indices, keys))) / arm.workers).backward()
        optimizer.step()
    return network


def needs_the_text_of_the_pages() -> None:
    """Skip a test of exact results on `python_source`, whose text differs between versions of Python."""
    text = DATA["python_source"].model_validate({"context": 32}).text()
    if not hashlib.sha256(text).hexdigest().startswith("d0ebd441be16f376"):
        pytest.skip("needs the standard library of Python 3.11.7, on whose text the results were computed")
