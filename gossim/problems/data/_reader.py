"""Read samples from a map-style `Dataset`, so that random transforms depend only on a key for each sample."""

from __future__ import annotations

import time
import zlib
from collections.abc import Sequence
from concurrent.futures import BrokenExecutor
from contextlib import suppress
from typing import Any

import numpy as np

from ...base.errors import InputError, error_line
from ..indices import derived_keys
from ._conversion import different_shapes, from_samples, inputs_and_target, snapshot, unused_keys
from ._fields import fields_of
from ._generators import Generators
from ._processes import Processes, Read, Request, warn_of_serial_reads

FLOAT32_MAX = float(np.finfo(np.float32).max)

SENDING_S = 2e-4
PREPARING_S = 2.0
SLOW_S = 1e-3
"""Processes cost `SENDING_S` per sample and `PREPARING_S` once.

They are used if one pass over the split repays that, or if a sample takes longer than `SLOW_S`.
"""

Arrays = tuple[np.ndarray, np.ndarray]
"""The inputs and the targets of some samples."""


class Reader:
    """Reads one split, and leaves all random number generators as they were.

    Args:
        location: The name of the split in messages.
        split: `train`, `validation` or `test`. Each has different keys for evaluation.
        dataset: An object with `__len__` and `__getitem__`.
        processes: Those of its loader's `num_workers`.

    Attributes:
        unused: The keys of dictionary samples that are not read.
    """

    def __init__(self, location: str, split: str, dataset: Any, processes: Processes | None = None):
        self.processes = processes
        self._sample_s = 0.0  # the time of one sample in the latest read
        self.location = location
        self.dataset = dataset
        self.split = split
        self._used: set[int] = set()  # the generators that reads have used so far; only these are seeded per sample
        self._key = zlib.crc32(split.encode())

        self._generators = Generators(dataset)
        with self._generators.borrowed():
            self._generators.seed(0)
            try:
                self.unused = self._unused_keys(dataset[0])
            except Exception as error:  # user code may raise anything
                raise self._unreadable(0, error) from None

        self._generators = Generators(dataset)  # the first read may have created a generator, or imported torch
        self._first: Arrays | None = None

    @property
    def draws(self) -> bool:
        """Whether a read has used a generator so far."""
        return bool(self._used)

    def read(self, indices: np.ndarray, keys: np.ndarray | None = None) -> Arrays:
        """Return the inputs and targets of the samples at `indices`, `(n,)`.

        Args:
            indices: At least one index.
            keys: The seed of the generators for each sample. By default, it is a function of the index, as it is for
                evaluation.

        Raises:
            InputError: If a sample cannot be read, differs in form from the first, or is not finite.
        """
        samples = self.samples(indices, derived_keys(self._key, indices) if keys is None else keys)
        try:
            arrays = from_samples(samples)
            self._first = self._first or (arrays[0][:1].copy(), arrays[1][:1].copy())
            _require_same_form(self._first, arrays)
        except (TypeError, ValueError) as error:
            raise InputError(
                f"{self.location}: its samples cannot be converted to arrays: {error_line(error)}"
            ) from None
        self._require_finite(indices, arrays)
        return arrays

    @property
    def uses_processes(self) -> bool:
        if self.processes is None or not self.processes.is_open:
            return False
        saved_s = self._sample_s - SENDING_S
        return self._sample_s > SLOW_S or saved_s * len(self.dataset) > PREPARING_S

    def samples(self, indices: np.ndarray, keys: np.ndarray) -> list[Any]:
        """Return a copy of the sample at each index, read with the generators seeded by its key. Raises InputError."""
        requests = list(zip(indices.tolist(), keys.tolist(), strict=True))
        if self.processes and self.uses_processes:
            try:
                read = self.processes.take(self.split, requests)
            except Exception as error:  # user code may raise anything
                read = self.read_here(requests)  # if the fault is the sample's, this reports it
                self.processes.close()
                warn_of_serial_reads(f"one of them failed ({error_line(error)})")
        else:
            read = self.read_here(requests)
        self._used |= read.used
        self._sample_s = read.seconds
        return read.samples

    def read_ahead(self, indices: np.ndarray, keys: np.ndarray) -> None:
        """Have the processes begin to read samples that will probably be needed."""
        assert self.processes is not None
        with suppress(BrokenExecutor):  # the next read reports it
            self.processes.start(self.split, list(zip(indices.tolist(), keys.tolist(), strict=True)))

    def read_here(self, requests: Sequence[Request]) -> Read:
        """Read samples in this process. If they turn out to use a further generator, they are read again."""
        generators = self._generators
        with generators.borrowed():
            while True:
                generators.seed(0)
                before = generators.states()
                times_s = [time.perf_counter()]
                samples = []
                for index, key in requests:
                    if self._used:
                        generators.seed(key, self._used)
                    samples.append(self._sample(index))
                    times_s.append(time.perf_counter())

                # The median, because processes that share a core would otherwise make a cheap Dataset seem slow.
                seconds = float(np.median(np.diff(times_s)))

                moved = {number for number, state in enumerate(generators.states()) if state != before[number]}
                if moved <= self._used:
                    return Read(samples, self._used, seconds)
                self._used |= moved

    def _unused_keys(self, sample: Any) -> list[str]:
        return unused_keys(sample)

    def _copied(self, sample: Any) -> Any:
        inputs, target = inputs_and_target(sample)
        return snapshot(inputs), snapshot(target)

    def _sample(self, index: int) -> Any:
        try:
            return self._copied(self.dataset[index])
        except Exception as error:  # user code may raise anything
            raise self._unreadable(index, error) from None

    def _unreadable(self, index: int, error: Exception) -> InputError:
        message = f"{self.location}: sample {index} cannot be read: {error_line(error)}"
        if isinstance(error, AttributeError) or "NoneType" in str(error):
            message += (
                "; gossim also reads in the main process, where `get_worker_info()` is None, and never calls "
                "`worker_init_fn`, so open any file in `__getitem__`"
            )
        return InputError(message)

    def _require_finite(self, indices: np.ndarray, arrays: Arrays) -> None:
        for name, values in _named(arrays).items():
            if values.dtype.kind == "f":
                finite = abs(values) <= min(FLOAT32_MAX, float(np.finfo(values.dtype).max))  # also False for NaN
                if not finite.all():
                    raise InputError(
                        f"{self.location}: '{name}' of sample {indices[np.argwhere(~finite)[0, 0]]} has a value that "
                        f"is not finite or exceeds {FLOAT32_MAX:.2g}, the maximum of float32"
                    )


def _named(arrays: Arrays) -> dict[str, np.ndarray]:
    return fields_of("input", arrays[0]) | {"label": arrays[1]}


def _require_same_form(first: Arrays, arrays: Arrays) -> None:
    expected = _named(first)
    actual = _named(arrays)
    if list(expected) != list(actual):
        raise ValueError(f"one sample has the keys {list(expected)}, but another has {list(actual)}")
    for name, values in actual.items():
        if values.shape[1:] != expected[name].shape[1:]:
            raise ValueError(different_shapes(name, expected[name].shape[1:], values.shape[1:]))
        if values.dtype.kind == "O":
            raise TypeError(f"'{name}' does not hold numbers; convert it to a tensor")
