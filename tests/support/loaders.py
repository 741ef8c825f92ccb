"""Sentences of unequal length, the loaders that scripts make of them, and a model for them."""

import os
import time
from contextlib import contextmanager
from dataclasses import dataclass
from unittest.mock import patch

import torch
from torch import nn
from torch.nn import functional
from torch.nn.utils.rnn import pad_sequence
from torch.utils import data

from gossim.numeric.planes import TrainingPlane

WORKERS = 2
BATCH = 4
TRAIN = 24
WORDS = 40
RATE = 0.3


@contextmanager
def watched_batches():
    """Yield a list that gets the inputs of each call in training mode, apart from those of the checks of a model."""
    batches = []
    run = TrainingPlane.run
    forward = Bag.forward

    def noting(model, words):
        if model.training:
            batches.append(words.tolist())
        return forward(model, words)

    def watched(*arguments):
        with patch.object(Bag, "forward", noting):
            return run(*arguments)

    with patch.object(TrainingPlane, "run", watched):
        yield batches


class Sentences(data.Dataset):
    """The first word of sample i is i + 1. With `wait_s`, each process that reads leaves a file in `readers/`."""

    def __init__(self, count, length=None, wait_s=0.0, is_random=False, broken=None):
        self.count = count
        self.length = length
        self.wait_s = wait_s
        self.is_random = is_random
        self.broken = broken

    def __len__(self):
        return self.count

    def __getitem__(self, index):
        if index == self.broken:
            raise OSError("truncated file")
        if self.wait_s:
            os.makedirs(f"readers/{os.getpid()}", exist_ok=True)
            time.sleep(self.wait_s)
        words = (index + 7 * torch.arange(self.length or 2 + index % 5)) % (WORDS - 1) + 1
        if self.is_random:
            words[-1] = torch.randint(1, WORDS, ())
        return words, index % 3


@dataclass
class Packed:
    words: torch.Tensor
    labels: torch.Tensor


def pad(samples):
    words, labels = zip(*samples, strict=True)
    return pad_sequence(words, batch_first=True), torch.tensor(labels)


def mask(samples):
    words, labels = pad(samples)
    words[:, 1:] *= torch.rand(words[:, 1:].shape) < 0.7
    return words, labels


def pack(samples):
    return Packed(*pad(samples))


def packed_step(model, batch):
    return functional.cross_entropy(model(batch.words), batch.labels)


class Bag(nn.Module):
    """Averages over the padding too, so its outputs depend on which samples share a batch."""

    def __init__(self):
        super().__init__()
        self.table = nn.Parameter(torch.arange(3.0 * WORDS, dtype=torch.float64).view(WORDS, 3).sin())

    def forward(self, words):
        return functional.embedding(words, self.table).mean(dim=1)


def loaders(kind="shuffle", num_workers=0, **options):
    collate_fn = {"pad": pad, "mask": mask, "pack": pack}.get(kind)
    length = None if collate_fn else 4
    train = Sentences(TRAIN, length, **options)
    sampler = {
        "random": data.RandomSampler(train),
        "replacement": data.RandomSampler(train, replacement=True),
        "distributed": data.DistributedSampler(train, WORKERS, 1),
    }.get(kind)
    return (
        data.DataLoader(train, BATCH, sampler is None, sampler, num_workers=num_workers, collate_fn=collate_fn),
        data.DataLoader(Sentences(11, length), 3, collate_fn=pad if kind == "mask" else collate_fn),
    )


def shuffled():
    return loaders()


def scenario(given, is_packed=False, **sections):
    problem = {"model": Bag(), "data": given}
    return {
        "workers": WORKERS,
        "until": {"epochs": 2},
        "dtype": "float64",
        "save_models": "all",
        "problem": problem | ({"step": packed_step} if is_packed else {}),
        "optimizer": {"learning_rate": RATE},
        "probe": {"every_s": 2},
        "arms": ["allreduce"],
    } | sections
