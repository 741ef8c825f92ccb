"""Minibatch sampling. A minibatch depends only on (seed, worker, step), not on the order of requests."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from functools import cached_property, lru_cache
from typing import Literal, NamedTuple

import numpy as np

from ...base.errors import InputError
from ...base.rng import Purpose, key, stream
from ..indices import SampleIndices, derived_keys, in_order, shuffled
from ..partition import RedrawnShare, WorkerSamples
from ..problem import Numbers

BLOCK = 64
"""The number of minibatches that are drawn at a time for one worker."""

LISTED_ORDER = 2**22
"""The maximum number of samples in files whose order in an epoch is stored. Changing it changes the minibatches."""


class Reshuffled(NamedTuple):
    """Shuffled sampling in which a worker starts a new epoch after `every` minibatches."""

    every: int


Sampling = Literal["with_replacement", "shuffled", "in_order"] | Reshuffled


class Minibatches(ABC):
    """Samples each worker's minibatches from its local data.

    Each sample comes with a view, a number that determines its augmentation. If `views` is a number, the view is below
    it, and is drawn together with the sample. If it is None, the view is a random 63-bit key from a separate stream, so
    that the samples are the same as without augmentation.

    Attributes:
        uniform: Whether all minibatches have the same size. The minibatches of one request must always have.
    """

    uniform = True

    def __init__(self, assigned: Sequence[WorkerSamples], views: int | None, batch_size: int, seed: int):
        self.assigned = assigned
        self.batch_size = batch_size
        self.seed = seed
        self.views = views or 1
        self.keyed = views is None
        self.streams = [(seed, worker) for worker in range(len(assigned))]

    def concatenate(self, samplers: Sequence[Minibatches]) -> Minibatches:
        """Combine the samplers of several runs into one, with their workers numbered consecutively."""
        assigned = [indices for sampler in samplers for indices in sampler.assigned]
        joined = self._like(assigned)
        joined.streams = [name for sampler in samplers for name in sampler.streams]
        return joined

    def _like(self, assigned: Sequence[WorkerSamples]) -> Minibatches:
        return type(self)(assigned, None if self.keyed else self.views, self.batch_size, self.seed)

    def sizes(self, workers: Numbers, steps: Numbers) -> np.ndarray:
        """Return the number of samples in each of these minibatches."""
        return np.full(len(workers), self.batch_size)

    def _stream(self, purpose: Purpose, worker: int, number: int) -> np.random.Generator:
        seed, worker_in_run = self.streams[worker]
        return stream(seed, purpose, worker_in_run, number)

    @cached_property
    def _worker_keys(self) -> np.ndarray:
        return np.array([key(seed, Purpose.TRANSFORMS, worker) for seed, worker in self.streams])

    def indices(self, workers: Numbers, steps: Numbers) -> tuple[np.ndarray, np.ndarray]:
        """Return sample indices and views, each `(batch, batch_size)`, for workers and steps `(batch,)`."""
        drawn = self._draw(workers, steps)
        if self.keyed:
            step_keys = derived_keys(self._worker_keys[np.asarray(workers)], steps)
            return drawn, derived_keys(step_keys[:, None], np.arange(drawn.shape[1]))
        return np.divmod(drawn, self.views) if self.views > 1 else (drawn, np.zeros(drawn.shape, np.int64))

    @abstractmethod
    def _draw(self, workers: Numbers, steps: Numbers) -> np.ndarray:
        """Return sample · `views` + view, `(batch, batch_size)`."""


class WithReplacement(Minibatches):
    """Draws samples uniformly, with replacement."""

    def __init__(self, assigned: Sequence[WorkerSamples], views: int | None, batch_size: int, seed: int):
        super().__init__(assigned, views, batch_size, seed)
        self._blocks = np.full(len(assigned), -1)  # the current block of each worker
        self._drawn = np.empty((len(assigned), BLOCK, batch_size), dtype=np.int64)

    def _draw(self, workers: Numbers, steps: Numbers) -> np.ndarray:
        if len(workers) == 1 and self._blocks[only := int(workers[0])] == steps[0] // BLOCK:  # fewer calls of NumPy
            return self._drawn[only, steps[0] % BLOCK, None].copy()
        worker = np.asarray(workers)
        block, offset = np.divmod(np.asarray(steps), BLOCK)
        drawn = self._drawn[worker, offset]
        for at in (self._blocks[worker] != block).nonzero()[0].tolist():
            stale_worker = int(worker[at])
            number = int(block[at])
            if self._blocks[stale_worker] != number:
                self._drawn[stale_worker] = self._draw_block(stale_worker, number)
                self._blocks[stale_worker] = number
            drawn[at] = self._drawn[stale_worker, offset[at]]
        return drawn

    def _draw_block(self, worker: int, block: int) -> np.ndarray:
        local = self.assigned[worker]
        assert not isinstance(local, RedrawnShare), "a redrawn partition is read in order"
        drawn = self._stream(Purpose.DATA, worker, block).integers(
            len(local) * self.views, size=(BLOCK, self.batch_size)
        )
        return local[drawn] if self.views == 1 else local[drawn // self.views] * self.views + drawn % self.views


class Shuffled(Minibatches):
    """Iterates over a worker's samples without replacement, and reshuffles them in every epoch.

    The permutations of all epochs are concatenated, and minibatch k takes positions k · B to (k + 1) · B − 1. A
    minibatch may therefore span the end of one epoch and the start of the next.

    With `every`, an epoch instead consists of that many minibatches from the start of its permutation, as a
    `DataLoader` gives them: the last one is short if the samples run out. With `in_files`, the permutations of many
    samples are computed instead of stored.
    """

    def __init__(
        self,
        assigned: Sequence[WorkerSamples],
        views: int | None,
        batch_size: int,
        seed: int,
        every: int | None = None,
        in_files: bool = True,
    ):
        super().__init__(assigned, views, batch_size, seed)
        self.every = every
        self.in_files = in_files
        self._counts = np.array([len(share) for share in assigned])
        self.uniform = every is None or bool(every * batch_size <= self._counts.min())
        self._epoch = lru_cache(maxsize=2 * len(assigned))(self._drawn)

    def _like(self, assigned: Sequence[WorkerSamples]) -> Minibatches:
        views = None if self.keyed else self.views
        return type(self)(assigned, views, self.batch_size, self.seed, self.every, self.in_files)

    def sizes(self, workers: Numbers, steps: Numbers) -> np.ndarray:
        if self.every is None:
            return super().sizes(workers, steps)
        left = self._counts[np.asarray(workers)] - np.asarray(steps) % self.every * self.batch_size
        return np.asarray(np.minimum(left, self.batch_size))

    def _draw(self, workers: Numbers, steps: Numbers) -> np.ndarray:
        size = self.batch_size if self.uniform else int(self.sizes(workers, steps)[0])
        drawn = np.empty((len(workers), size), dtype=np.int64)
        for row, worker, step in zip(drawn, map(int, workers), map(int, steps), strict=True):
            local = self.assigned[worker]
            epoch_size = self.every * self.batch_size if self.every else len(local)
            epochs, positions = np.divmod(step * self.batch_size + np.arange(size), epoch_size)
            for epoch in range(int(epochs[0]), int(epochs[-1]) + 1):
                here = epochs == epoch
                order, views = self._epoch(worker, epoch)
                at = positions[here]
                samples = local.at(epoch, at) if isinstance(local, RedrawnShare) else local[order[at]]
                row[here] = samples * self.views + (0 if views is None else views[at])
        return drawn

    def _drawn(self, worker: int, epoch: int) -> tuple[SampleIndices, np.ndarray | None]:
        """Draw the order of a worker's samples in an epoch, and the view of each."""
        random = self._stream(Purpose.SHUFFLE, worker, epoch)
        count = len(self.assigned[worker])
        order = shuffled(count, random, LISTED_ORDER if self.in_files else count)
        return order, random.integers(self.views, size=count, dtype=np.int32) if self.views > 1 else None


class InOrder(Shuffled):
    """Reads a worker's samples in the same order in every epoch. Only their views are drawn."""

    def _drawn(self, worker: int, epoch: int) -> tuple[SampleIndices, np.ndarray | None]:
        views = super()._drawn(worker, epoch)[1] if self.views > 1 else None
        return in_order(len(self.assigned[worker])), views


class MinibatchesBySize:
    """Sampler for workers with different batch sizes. All workers in one request must have the same size.

    Args:
        drawn: The sampler for each batch size.
        batch_sizes: The batch size of each worker, `(workers,)`.
    """

    uniform = False

    def __init__(self, drawn: Mapping[int, Minibatches], batch_sizes: np.ndarray):
        self.drawn = drawn
        self.batch_sizes = batch_sizes

    def sizes(self, workers: Numbers, steps: Numbers) -> np.ndarray:
        return np.asarray(self.batch_sizes[np.asarray(workers)])

    def indices(self, workers: Numbers, steps: Numbers) -> tuple[np.ndarray, np.ndarray]:
        return self.drawn[int(self.batch_sizes[workers[0]])].indices(workers, steps)


def sampler_of(
    sampling: Sampling,
    assigned: Sequence[WorkerSamples],
    views: int | None,
    sizes: Sequence[int],
    seed: int,
    in_files: bool,
) -> Minibatches | MinibatchesBySize:
    """Return the sampler for workers with these samples and batch sizes.

    Raises:
        InputError: If a worker has too few samples for the minibatches between two shuffles.
    """
    every = sampling.every if isinstance(sampling, Reshuffled) else None
    if every:
        _require_minibatches(every, assigned, sizes)
    in_epochs = InOrder if sampling == "in_order" else Shuffled
    samplers = {
        size: WithReplacement(assigned, views, size, seed)
        if sampling == "with_replacement"
        else in_epochs(assigned, views, size, seed, every, in_files)
        for size in dict.fromkeys(sizes)
    }
    return samplers[sizes[0]] if len(samplers) == 1 else MinibatchesBySize(samplers, np.array(sizes))


def _require_minibatches(every: int, assigned: Sequence[WorkerSamples], sizes: Sequence[int]) -> None:
    """Raise InputError unless each worker has samples for `every` minibatches.

    The last may be short, unless batch sizes differ or it would have a single sample, which BatchNorm cannot normalize.
    """
    one_size = len(set(sizes)) == 1
    most = [
        len(share) // size + (one_size and len(share) % size > 1) for share, size in zip(assigned, sizes, strict=True)
    ]
    if every > most[worker := int(np.argmin(most))]:
        raise InputError(
            f"problem.reshuffle_every = {every}: the {len(assigned[worker]):,} samples of worker {worker} give only "
            f"{most[worker]:,} minibatches with the batch size {sizes[worker]}; lower one of the two"
        )
