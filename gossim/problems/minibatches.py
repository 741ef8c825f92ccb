"""Minibatch sampling. A minibatch depends only on (seed, worker, step), not on the order of requests."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Literal

import numpy as np

from ..rng import Purpose, stream
from .problem import Numbers

BLOCK = 64
"""The number of minibatches that are drawn at a time for one worker."""

Sampling = Literal["with_replacement", "shuffled"]


class Minibatches(ABC):
    """Samples each worker's minibatches from its local data.

    `views` is the number of augmented versions (crops and flips) of each sample. One is drawn with each sample.
    """

    def __init__(self, assigned: list[np.ndarray], views: int, batch_size: int, seed: int):
        self.assigned, self.views, self.batch_size, self.seed = assigned, views, batch_size, seed
        self.streams = [(seed, worker) for worker in range(len(assigned))]

    def joined(self, samplers: Sequence[Minibatches]) -> Minibatches:
        """Combine the samplers of several runs into one, with their workers numbered consecutively."""
        joined = type(self)(
            [indices for sampler in samplers for indices in sampler.assigned], self.views, self.batch_size, self.seed
        )
        joined.streams = [name for sampler in samplers for name in sampler.streams]
        return joined

    def _stream(self, purpose: Purpose, worker: int, number: int) -> np.random.Generator:
        seed, worker_in_run = self.streams[worker]
        return stream(seed, purpose, worker_in_run, number)

    @abstractmethod
    def indices(self, workers: Numbers, steps: Numbers) -> tuple[np.ndarray, np.ndarray]:
        """Return sample indices and view indices, each `(batch, batch_size)`, for workers and steps `(batch,)`."""


class WithReplacement(Minibatches):
    """Draws samples uniformly, with replacement."""

    def __init__(self, assigned: list[np.ndarray], views: int, batch_size: int, seed: int):
        super().__init__(assigned, views, batch_size, seed)
        self._blocks = np.full(len(assigned), -1)  # the current block of each worker
        self._drawn = np.empty((len(assigned), BLOCK, batch_size), dtype=np.int64)

    def indices(self, workers: Numbers, steps: Numbers) -> tuple[np.ndarray, np.ndarray]:
        worker, (block, place) = np.asarray(workers), np.divmod(np.asarray(steps), BLOCK)
        drawn = self._drawn[worker, place]
        for at in (self._blocks[worker] != block).nonzero()[0].tolist():
            stale_worker, number = int(worker[at]), int(block[at])
            if self._blocks[stale_worker] != number:
                self._drawn[stale_worker], self._blocks[stale_worker] = self._draw_block(stale_worker, number), number
            drawn[at] = self._drawn[stale_worker, place[at]]
        return np.divmod(drawn, self.views) if self.views > 1 else (drawn, np.zeros(drawn.shape, np.int64))

    def _draw_block(self, worker: int, block: int) -> np.ndarray:
        local = self.assigned[worker]
        drawn = self._stream(Purpose.DATA, worker, block).integers(
            len(local) * self.views, size=(BLOCK, self.batch_size)
        )
        return local[drawn] if self.views == 1 else local[drawn // self.views] * self.views + drawn % self.views


class Shuffled(Minibatches):
    """Iterates over a worker's samples without replacement, and reshuffles them in every epoch.

    The permutations of all epochs are concatenated, and minibatch k takes positions k · B to (k + 1) · B − 1. A
    minibatch may therefore span the end of one epoch and the start of the next.
    """

    def __init__(self, assigned: list[np.ndarray], views: int, batch_size: int, seed: int):
        super().__init__(assigned, views, batch_size, seed)
        self._epoch = lru_cache(maxsize=2 * len(assigned))(self._drawn)

    def indices(self, workers: Numbers, steps: Numbers) -> tuple[np.ndarray, np.ndarray]:
        drawn = np.empty((len(workers), self.batch_size), dtype=np.int64)
        for row, worker, step in zip(drawn, map(int, workers), map(int, steps), strict=True):
            local = self.assigned[worker]
            epochs, places = np.divmod(np.arange(step * self.batch_size, (step + 1) * self.batch_size), len(local))
            for epoch in range(int(epochs[0]), int(epochs[-1]) + 1):
                here = epochs == epoch
                order, views = self._epoch(worker, epoch)
                row[here] = local[order[places[here]]] * self.views + (0 if views is None else views[places[here]])
        return np.divmod(drawn, self.views) if self.views > 1 else (drawn, np.zeros_like(drawn))

    def _drawn(self, worker: int, epoch: int) -> tuple[np.ndarray, np.ndarray | None]:
        """Draw the order of a worker's samples in an epoch, and the view of each."""
        random, count = self._stream(Purpose.SHUFFLE, worker, epoch), len(self.assigned[worker])
        order = random.permutation(np.arange(count, dtype=np.int32))
        return order, random.integers(self.views, size=count, dtype=np.int32) if self.views > 1 else None


class MinibatchesBySize:
    """Sampler for workers with different batch sizes. All workers in one request must have the same size.

    Args:
        drawn: The sampler for each batch size.
        sizes: The batch size of each worker, `(workers,)`.
    """

    def __init__(self, drawn: Mapping[int, Minibatches], sizes: np.ndarray):
        self.drawn, self.sizes = drawn, sizes

    def indices(self, workers: Numbers, steps: Numbers) -> tuple[np.ndarray, np.ndarray]:
        return self.drawn[int(self.sizes[workers[0]])].indices(workers, steps)


SAMPLINGS: dict[Sampling, type[Minibatches]] = {"with_replacement": WithReplacement, "shuffled": Shuffled}
