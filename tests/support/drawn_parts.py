"""What drawn scenarios name besides gossim's own parts: four custom algorithms, small data, files and a scheduler.

A drawn scenario is plain data, so that it can be printed and shrunken. It holds the rows of a file as a list, and
PyTorch's scheduler as the word `torch`. `runnable` replaces both.
"""

from __future__ import annotations

import copy
import functools
import hashlib
import tempfile
from pathlib import Path

import numpy as np
import pandas as pd
import torch

import gossim


class Sparing(gossim.Algorithm):
    """Gossip through the mailbox. One worker sends nothing in every third round, and only a timeout ends that wait."""

    timeout_s: float = 0.3
    silent: int = 0

    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            if w.round % 3 or w.index != self.silent:
                w.tell(w.x)
            messages = yield from w.gather(w.neighbours(), self.timeout_s)
            w.x = sum((message.vectors[0] for message in messages), w.x) / (len(messages) + 1)
            w.round += 1


class Twice(gossim.Algorithm):
    """Two rounds of gossip in each step, and an all-reduce without a group in every fourth."""

    timeout_s: float | None = None

    def worker(self, w):
        while True:
            gradient = yield from w.compute_gradient()
            w.step((yield from w.gossip(gradient, timeout_s=self.timeout_s)))
            w.x = yield from w.gossip(w.x, timeout_s=self.timeout_s)
            if w.round % 8 == 0:
                w.x = yield from w.all_mean(w.x, timeout_s=self.timeout_s)


class Pulling(gossim.Algorithm):
    """A pull from the next worker after every step."""

    timeout_s: float | None = None

    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            reply = yield w.pull((w.index + 1) % w.workers, self.timeout_s)
            messages = list(w.receive())
            if reply:
                messages.append(reply)
            for message in messages:
                w.x = (w.x + message.vectors[0]) / 2


class Stalling(gossim.Algorithm):
    """A deadlock: after some `rounds`, the workers wait for messages that nobody sends."""

    rounds: int = 1

    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            if w.round < self.rounds:
                w.tell(w.x)
            yield from w.gather(w.neighbours())
            w.round += 1


CUSTOM = {f"{__name__}:{kind.__name__}": kind for kind in (Sparing, Twice, Pulling)}
STALLING = f"{__name__}:Stalling"

POINTS = f"{__name__}:points"


def points():
    """Return 64 training and 32 test samples, whose class is their largest coordinate."""
    x = np.random.default_rng(0).normal(size=(96, 3))
    y = x.argmax(axis=1)
    return (x[:64], y[:64]), (x[64:], y[64:])


def runnable(data):
    """Return a drawn scenario in a form that gossim loads."""
    data = with_files(data)
    if data.get("optimizer", {}).get("schedule") == "torch":
        module = torch.nn.Linear(3, 3)
        torch.nn.init.zeros_(module.weight)
        torch.nn.init.zeros_(module.bias)
        sgd = torch.optim.SGD(module.parameters(), lr=0.05)
        data["problem"]["model"] = module
        data["optimizer"] = sgd, torch.optim.lr_scheduler.StepLR(sgd, 4, 0.5), "step"
    return data


def with_files(data, key=None):
    """Return a copy of a drawn scenario in which files hold the rows of its logs and its outages."""
    if key in ("replay", "file") and isinstance(data, list):
        return _written(pd.DataFrame(data).to_csv(index=False))
    if isinstance(data, dict):
        return {name: with_files(value, name) for name, value in data.items()}
    if isinstance(data, list):
        return [with_files(value) for value in data]
    return copy.copy(data)


@functools.cache
def _folder():
    return tempfile.TemporaryDirectory(prefix="gossim-drawn-")


@functools.cache
def _written(text):
    path = Path(_folder().name) / f"{hashlib.sha256(text.encode()).hexdigest()[:16]}.csv"
    path.write_text(text)
    return str(path)
