"""The whole jobs that `benchmarks.whole_job` times. Their data are drawn, so that they need no download."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import torch
from torch import nn
from torch.nn.utils.rnn import pad_sequence
from torch.utils.data import DataLoader, Dataset, TensorDataset


@dataclass
class Job:
    """A model, its data and its training.

    With `clients`, the only arm is FedAvg, and `steps` counts its rounds. Otherwise, it counts those of a worker.
    """

    model: nn.Module
    train: Any
    test: Any
    workers: int
    steps: int
    batch_size: int
    optimizer: dict[str, Any]
    arms: tuple[str, ...] = ("allreduce", "dpsgd")
    clients: int = 0
    period: int = 0
    test_batch_size: int = 100
    collate: Any = None
    target: dict[str, float] | None = None


def images(count: int, channels: int, side: int, classes: int = 10, noise: float = 2.0) -> TensorDataset:
    """Return noisy copies of one smooth pattern for each class."""
    patterns = torch.randn(classes, channels, 4, 4, generator=torch.Generator().manual_seed(1))
    patterns = nn.functional.interpolate(patterns, size=side, mode="bilinear")
    labels = torch.randint(classes, (count,))
    return TensorDataset(torch.randn(count, channels, side, side).mul_(noise).add_(patterns[labels]), labels)


def texts(count: int, longest: int, words: int = 5000) -> list[tuple[torch.Tensor, int]]:
    """Return sequences of unequal length, in which a fifth of the words tell one of four classes."""
    labels = torch.randint(4, (count,)).tolist()
    lengths = torch.randint(8, longest, (count,)).tolist()
    samples = []
    for label, length in zip(labels, lengths, strict=True):
        telling = 1 + 20 * label + torch.randint(20, (length,))
        samples.append((torch.where(torch.rand(length) < 0.2, telling, torch.randint(1, words, (length,))), label))
    return samples


def padded(batch: list[tuple[torch.Tensor, int]]) -> tuple[torch.Tensor, torch.Tensor]:
    return pad_sequence([words for words, _ in batch], batch_first=True), torch.tensor([label for _, label in batch])


def block(inputs: int, outputs: int, stride: int) -> nn.Module:
    return nn.Sequential(nn.Conv2d(inputs, outputs, 3, stride, 1, bias=False), nn.BatchNorm2d(outputs), nn.ReLU())


def pretrained(trunk: nn.Module, inputs: torch.Tensor) -> nn.Module:
    """Give a trunk running statistics, as pretraining does, and freeze its parameters. It stays in train mode."""
    torch.optim.swa_utils.update_bn([inputs], trunk)
    return trunk.requires_grad_(False)


def cnn() -> Job:
    """A custom CNN with BatchNorm, on data of the size of MNIST's test set and a third of its training set."""
    model = nn.Sequential(block(1, 16, 2), block(16, 32, 2), nn.Flatten(), nn.Linear(32 * 49, 10))
    optimizer = {"name": "sgd", "learning_rate": 0.005, "momentum": 0.9}
    return Job(model, images(20_000, 1, 28, noise=4), images(10_000, 1, 28, noise=4), 8, 50, 32, optimizer)


def fedavg() -> Job:
    """FedAvg of a perceptron, with 100 clients and 10 in each of 20 rounds."""
    hidden = [nn.Linear(784, 200), nn.ReLU(), nn.Linear(200, 200), nn.ReLU()]
    model = nn.Sequential(nn.Flatten(), *hidden, nn.Linear(200, 10))
    optimizer = {"name": "sgd", "learning_rate": 0.005}
    train, test = images(60_000, 1, 28, noise=4), images(10_000, 1, 28, noise=4)
    return Job(model, train, test, 100, 20, 20, optimizer, clients=10, period=15, test_batch_size=500)


class TextClassifier(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.embedding = nn.Embedding(5000, 64, padding_idx=0)
        self.layer = nn.TransformerEncoderLayer(64, 4, 128, batch_first=True)
        self.head = nn.Linear(64, 4)

    def forward(self, words: torch.Tensor) -> torch.Tensor:
        kept = (words != 0)[..., None]
        states = self.layer(self.embedding(words), src_key_padding_mask=words == 0)
        return self.head((states * kept).sum(1) / kept.sum(1))


def text() -> Job:
    """A Transformer classifies padded batches."""
    optimizer = {"name": "adamw", "learning_rate": 0.003, "weight_decay": 0.01}
    train, test = texts(2000, 48), texts(1000, 48)
    return Job(TextClassifier(), train, test, 4, 40, 16, optimizer, test_batch_size=64, collate=padded)


def trunk() -> Job:
    """A new head on a frozen convolutional trunk, whose BatchNorm layers are in train mode."""
    layers = [block(3, 32, 2), block(32, 64, 2), block(64, 64, 1), block(64, 128, 2), block(128, 128, 1)]
    frozen = pretrained(nn.Sequential(*layers, nn.AdaptiveAvgPool2d(2), nn.Flatten()), images(16, 3, 64).tensors[0])
    optimizer = {"name": "adamw", "learning_rate": 0.01, "weight_decay": 0.01}
    model = nn.Sequential(frozen, nn.Linear(512, 10))
    return Job(model, images(1000, 3, 64), images(300, 3, 64), 4, 25, 16, optimizer, test_batch_size=32)


class Recurrent(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.gru = nn.GRU(6, 96, batch_first=True)
        self.head = nn.Sequential(nn.LayerNorm(96), nn.Dropout(0.1), nn.Linear(96, 5))

    def forward(self, signals: torch.Tensor) -> torch.Tensor:
        states, _ = self.gru(signals)
        return self.head(states.mean(1))


def signals(count: int) -> TensorDataset:
    """Return 60 readings of six sensors, whose frequency tells one of five classes."""
    labels = torch.randint(5, (count,))
    phases = (1 + labels[:, None, None]) * torch.linspace(0, 6, 60)[:, None] + 6 * torch.rand(count, 1, 6)
    return TensorDataset(phases.sin() + torch.randn(count, 60, 6), labels)


def sensors() -> Job:
    """A GRU classifies time series. gossim runs this job from the command line, with its directory and its figures."""
    optimizer = {"name": "adamw", "learning_rate": 0.003, "weight_decay": 0.01}
    return Job(Recurrent(), signals(6000), signals(1500), 6, 60, 32, optimizer, test_batch_size=250)


class Augmented(Dataset[tuple[torch.Tensor, int]]):
    """Images that are flipped and shifted at random whenever they are read."""

    def __init__(self, stored: TensorDataset):
        self.images, self.labels = stored.tensors

    def __len__(self) -> int:
        return len(self.labels)

    def __getitem__(self, index: int) -> tuple[torch.Tensor, int]:
        image = self.images[index]
        if torch.rand(()) < 0.5:
            image = image.flip(-1)
        return image.roll(int(torch.randint(-2, 3, ())), -2), int(self.labels[index])


class Residual(nn.Sequential):
    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return x + super().forward(x)


def augmented() -> Job:
    """A residual network with GroupNorm trains for a third of an epoch on 50,000 augmented images."""
    blocks = [Residual(nn.Conv2d(24, 24, 3, padding=1), nn.GroupNorm(4, 24), nn.SiLU()) for _ in range(2)]
    model = nn.Sequential(nn.Conv2d(3, 24, 4, 4), *blocks, nn.Flatten(), nn.Linear(24 * 64, 10))
    optimizer = {"name": "sgd", "learning_rate": 0.002, "momentum": 0.9}
    return Job(model, Augmented(images(50_000, 3, 32)), images(5000, 3, 32), 8, 65, 32, optimizer)


class Tabular(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.embedding = nn.Embedding(2000, 16)
        hidden = [nn.Linear(12 * 16, 256), nn.BatchNorm1d(256), nn.ReLU(), nn.Linear(256, 256), nn.ReLU()]
        self.layers = nn.Sequential(nn.Flatten(), *hidden, nn.Linear(256, 2))

    def forward(self, categories: torch.Tensor) -> torch.Tensor:
        return self.layers(self.embedding(categories))


def records(count: int) -> TensorDataset:
    """Return twelve categories for each record, whose effects add up to its label."""
    effects = torch.randn(2000, generator=torch.Generator().manual_seed(1))
    categories = (2000 * torch.rand(count, 12) ** 3).long()
    return TensorDataset(categories, (effects[categories].sum(1) > 0).long())


def tabular() -> Job:
    """Embeddings and a perceptron with BatchNorm learn from categories, with a target."""
    optimizer = {"name": "adamw", "learning_rate": 0.003, "weight_decay": 0.01}
    train, test = records(40_000), records(5000)
    return Job(Tabular(), train, test, 4, 300, 64, optimizer, test_batch_size=500, target={"test_accuracy": 0.8})


JOBS = {job.__name__: job for job in (cnn, fedavg, text, trunk, sensors, augmented, tabular)}


def built(name: str, times: int = 1) -> Job:
    """Return a job with this many times its steps."""
    torch.manual_seed(0)
    job = JOBS[name]()
    job.steps *= times
    return job


def loaders_of(job: Job) -> tuple[DataLoader[Any], DataLoader[Any]]:
    train = DataLoader(job.train, job.batch_size, shuffle=True, drop_last=True, collate_fn=job.collate)
    return train, DataLoader(job.test, job.test_batch_size, collate_fn=job.collate)


def scenario_of(job: Job) -> dict[str, Any]:
    """Return a scenario that leaves all that it can to gossim's defaults."""
    scenario = {
        "workers": job.workers,
        "until": {"steps": job.steps},
        "target": job.target,
        "problem": {"model": job.model, "data": loaders_of(job)},
        "optimizer": job.optimizer,
        "device": "cpu",
    }
    if not job.clients:
        return scenario | {"topology": "ring", "arms": list(job.arms)}
    algorithm = {"name": "local_sgd", "period": job.period, "clients_per_round": job.clients}
    until = {"gradient_steps": job.steps * job.clients * job.period}
    return scenario | {"until": until, "arms": {"fedavg": {"algorithm": algorithm}}}


def sensor_loaders() -> tuple[DataLoader[Any], DataLoader[Any]]:
    """Return the data of `sensors`, for a scenario file."""
    return loaders_of(sensors())
