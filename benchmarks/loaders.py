"""A whole job with and without `num_workers`, beside a plain loop: `python -m benchmarks.loaders`.

Both train for three epochs on randomly augmented images, and the loop scores the test set after each. Times are wall
times, because a slow `Dataset` waits.
"""

from __future__ import annotations

import time
import warnings
from collections.abc import Callable
from typing import Any

import torch
from torch import nn
from torch.utils.data import DataLoader, Dataset

import gossim

WORKERS = 8
BATCH_SIZE = 32
EPOCHS = 3
SAMPLES = 4096


class SlowImages(Dataset[tuple[torch.Tensor, int]]):
    """Random bytes that are normalized when they are read, and optionally cropped and flipped at random."""

    wait_s = 0.0

    def __init__(self, count: int, is_augmented: bool):
        self.images = torch.randint(256, (count, 1, 28, 28), dtype=torch.uint8)
        self.labels = torch.randint(10, (count,))
        self.is_augmented = is_augmented

    def __len__(self) -> int:
        return len(self.labels)

    def __getitem__(self, index: int) -> tuple[torch.Tensor, int]:
        if self.wait_s:
            time.sleep(self.wait_s)
        image = self.images[index]
        if self.is_augmented:
            top, left = torch.randint(5, (2,)).tolist()
            image = nn.functional.pad(image, (2, 2, 2, 2))[:, top : top + 28, left : left + 28]
            if torch.rand(1) < 0.5:
                image = image.flip(-1)
        return (image.float() / 255 - 0.5) / 0.25, int(self.labels[index])


def loop(model: nn.Module, train: Any, test: Any) -> None:
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    for _ in range(EPOCHS):
        for inputs, labels in train:
            optimizer.zero_grad()
            nn.functional.cross_entropy(model(inputs), labels).backward()
            optimizer.step()
        with torch.no_grad():
            sum((model(inputs).argmax(1) == labels).sum() for inputs, labels in test)


def simulation(model: nn.Module, train: Any, test: Any) -> None:
    scenario = {
        "workers": WORKERS,
        "until": {"epochs": EPOCHS},
        "problem": {"model": model, "data": (train, test)},
        "optimizer": {"learning_rate": 0.01},
        "arms": ["allreduce"],
    }
    gossim.run(scenario, device="cpu", quiet=True)


def wall_s(job: Callable[..., None], wait_s: float, num_workers: int, samples: int = SAMPLES) -> float:
    torch.manual_seed(0)
    loaders = []
    for count, is_train in ((samples, True), (samples // 8, False)):
        images = SlowImages(count, is_augmented=is_train)
        images.wait_s = wait_s
        loaders.append(DataLoader(images, BATCH_SIZE, shuffle=is_train, num_workers=num_workers))
    model = nn.Sequential(nn.Flatten(), nn.Linear(784, 32), nn.ReLU(), nn.Linear(32, 10))

    began = time.perf_counter()
    job(model, *loaders)
    return time.perf_counter() - began


def print_ratios() -> None:
    torch.set_num_threads(1)
    warnings.filterwarnings("ignore", "This DataLoader will create")
    for job in (loop, simulation):  # for the imports
        wall_s(job, 0, 0, samples=512)

    own_s = wall_s(simulation, 0.004, 4)
    loop_s = wall_s(loop, 0.004, 4)
    print(f"4 ms per sample, num_workers=4: {own_s:.1f} s, {own_s / loop_s:.2f} times the loop", flush=True)

    pairs = [(wall_s(simulation, 0, 4), wall_s(simulation, 0, 0)) for _ in range(3)]
    parallel_s, serial_s = map(min, zip(*pairs, strict=True))
    print(f"no waiting, num_workers=4: {parallel_s:.1f} s, {parallel_s / serial_s:.2f} times num_workers=0")


if __name__ == "__main__":
    print_ratios()
