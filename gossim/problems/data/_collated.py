"""Data whose batches a `collate_fn` makes.

Their arrays hold only the number of each sample, counted over all splits, so that partitions and subsets work as for
any data. `Batches` turns numbers into a batch.
"""

from __future__ import annotations

import copy
import hashlib
from collections.abc import Callable, Iterator, Mapping
from types import SimpleNamespace
from typing import Any

import numpy as np
import torch
from torch.overrides import TorchFunctionMode
from torch.utils.data import default_collate

from ...base.errors import InputError, error_line
from ...base.formatting import join_truncated
from ...base.process.activity import report_activity
from ...base.process.pickles import ByContent
from ..indices import derived_keys
from ..task import Task
from ..threads import one_thread
from . import _survey
from ._conversion import WITH_STEP, inputs_and_target
from ._fields import main_key
from ._generators import Generators
from ._loaders import Split
from ._reader import Reader
from ._whole_samples import class_of

REPEATED_BATCHES = 4
"""The number of batches of each split that are made twice, to check that they depend only on their seeds."""

Collated = tuple[Any, torch.Tensor]
"""The inputs and the targets of a batch. For a step, these are the whole batch and a zero for each sample."""


class _Replacing(TorchFunctionMode):
    def __init__(self, function: Callable[[torch.Tensor], Any]):
        super().__init__()
        self.function = function

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: dict[str, Any] | None = None) -> Any:
        return self.function(args[0]) if func is torch.Tensor.__deepcopy__ else func(*args, **(kwargs or {}))


def map_tensors(function: Callable[[torch.Tensor], Any], value: Any) -> Any:
    """Return a deep copy of any object, with `function(tensor)` in place of each tensor."""
    with _Replacing(function):
        return copy.deepcopy(value)


class RawReader(Reader):
    """Returns samples as the `Dataset` gives them."""

    def _copied(self, sample: Any) -> Any:
        return map_tensors(torch.clone, sample)  # a collate_fn may modify it, and a view pickles its whole storage

    def _unused_keys(self, sample: Any) -> list[str]:
        return []


class Batches:
    """Makes the batch of any samples of one split. Creating it inspects the batches, and raises InputError.

    Args:
        splits: The splits by name, the training split first.
        readers: The reader of each.
        is_whole: Whether a step takes the batches, which are then not opened.

    Attributes:
        rows: The numbers of each split's samples.
        size: The batch size of the last loader, at which all splits are evaluated. Padding may affect the outputs.
        digest: Identifies the inspected batches, which are all of a split that is not too large to read.
        shape: The shape of one main input, with −1 for a dimension that varies.
        target_shape: Likewise for one target.
        classes: The number of labels or tokens.
    """

    def __init__(self, splits: Mapping[str, Split], readers: list[RawReader], is_whole: bool):
        self.readers = readers
        self.is_whole = is_whole
        self._functions = [split.collate_fn or default_collate for split in splits.values()]
        self._starts = np.cumsum([0, *(len(reader.dataset) for reader in readers)])
        self.rows = list(map(np.arange, self._starts, self._starts[1:]))
        self.size = [split.options.batch_size for split in splits.values() if split.options][-1]
        self._kept: dict[bytes, Collated] = {}
        self._kept_bytes = 0

        # The first call of a function may create its generator.
        self._generators = Generators(self._functions)
        firsts = [self.make(rows[: self.size]) for rows in self.rows]
        self._generators = Generators(self._functions)

        # The last split decides, because a function such as mixup turns only the training labels into probabilities.
        inputs, targets = firsts[-1]
        self.task: Task = "classification" if targets.dim() == 1 else "tokens"
        if targets.is_floating_point():
            self.task = "regression"
        self.integer_inputs = not _main_input(inputs).is_floating_point()
        self.shape = tuple(_main_input(inputs).shape[1:])
        self.target_shape = tuple(targets.shape[1:])
        self.classes = 1
        self.digest = self._inspect(sample_bytes=_size_bytes(firsts[-1]) / len(targets))

    def _inspect(self, sample_bytes: float) -> str:
        """Find the shapes and the classes of the batches, and return their digest."""
        sha256 = hashlib.sha256(repr((self._starts.tolist(), self.size)).encode())
        activity = report_activity("")
        for reader, rows in zip(self.readers, self.rows, strict=True):
            is_complete = len(rows) <= _survey.MAX_READ and len(rows) * sample_bytes <= _survey.LIMITS.read
            if not is_complete:
                rows = rows[_survey.chosen_indices(len(rows), _survey.INSPECTED)]
                self.classes = max(self.classes, _survey.declared_classes(reader))

            for first in range(0, len(rows), self.size):
                report_activity(f"reading the {reader.split} set: {first:,} of {len(rows):,} samples")
                block = rows[first : first + self.size]
                batch = self.make(block) if reader.split == "train" else self.evaluated(block)
                self._note(*batch)
                sha256.update(digest := _digest(batch))
                if first < REPEATED_BATCHES * self.size and _digest(self.make(block)) != digest:
                    raise InputError(f"{reader.location}: a batch {_survey.NOT_REPEATABLE}")
        report_activity(activity)
        return sha256.hexdigest()

    def _note(self, inputs: Any, targets: torch.Tensor) -> None:
        main = _main_input(inputs)
        self.shape = _common_shape(self.shape, main)
        self.target_shape = _common_shape(self.target_shape, targets)
        for labels in (targets, main) if self.task == "tokens" else (targets,):
            if labels.numel() and not labels.is_floating_point():
                self.classes = max(self.classes, int(labels.max()) + 1)

    def arrays(self) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        """Yield for each split the numbers of its samples as inputs, and zeros as targets of the task's type."""
        zero = np.zeros(() if self.task == "classification" else 1, np.int64)
        if self.task == "regression":
            zero = np.zeros(max([1, *self.target_shape[-1:]]), np.float32)
        for rows in self.rows:
            yield rows[:, None], np.broadcast_to(zero, (len(rows), *zero.shape))

    def evaluated(self, rows: np.ndarray) -> Collated:
        """Return a batch for evaluation, which must not be modified. It is kept for the next probe if there is room."""
        batch = self._kept.get(rows.tobytes())
        if batch is None:
            batch = self.make(rows)
            if self._kept_bytes < _survey.LIMITS.read:
                self._kept[rows.tobytes()] = batch
                self._kept_bytes += _size_bytes(batch)
        return batch

    def make(self, rows: np.ndarray, keys: np.ndarray | None = None) -> Collated:
        """Return a batch, which depends only on the arguments. Without `keys`, it has the draws of evaluation."""
        split = int(np.searchsorted(self._starts, rows[0], "right")) - 1
        indices = rows - self._starts[split]
        keys = derived_keys(0, rows) if keys is None else keys
        with one_thread():  # as in the workers of a DataLoader
            samples = self.readers[split].samples(indices, keys)
            try:
                with self._generators.borrowed():
                    self._generators.seed(int(derived_keys(keys[:1], 0)[0]))
                    return self._opened(self._functions[split](samples), len(rows))
            except Exception as error:  # user code may raise anything
                subject = f"the batch that collate_fn makes of the samples {join_truncated(list(map(str, indices)))}"
                raise InputError(f"{self.readers[split].location}: {subject}: {error_line(error)}") from None

    def _opened(self, batch: Any, count: int) -> Collated:
        if self.is_whole:
            return batch, torch.zeros(count, dtype=torch.int64)
        inputs, targets = inputs_and_target(batch, "the batch")
        if not isinstance(targets, torch.Tensor) or targets.shape[:1] != (count,):
            raise TypeError(f"the targets are not a tensor with one row for each sample; {WITH_STEP}")
        return inputs, targets

    def classes_of(self, rows: np.ndarray) -> np.ndarray:
        """Read the class of each of these training samples, which is 0 if it has none."""
        blocks = np.split(rows, range(self.size, len(rows), self.size))
        samples = (sample for block in blocks for sample in self.readers[0].samples(block, block))
        if not self.is_whole and self.task == "classification":
            # Only the function knows where the label is. It gets single samples, because it may sort them.
            with self._generators.borrowed():
                return np.array([int(inputs_and_target(self._functions[-1]([sample]))[1]) for sample in samples])
        return np.array(list(map(class_of, samples)))


def _main_input(inputs: Any) -> torch.Tensor:
    """Return the tensor whose shape a model factory gets, or an empty one if the inputs have another structure."""
    if isinstance(inputs, Mapping) and inputs:
        return _main_input(inputs[main_key(inputs)])
    if isinstance(inputs, list | tuple) and inputs:
        return _main_input(inputs[0])
    return inputs if isinstance(inputs, torch.Tensor) else torch.zeros(0)


def _common_shape(shape: tuple[int, ...], batch: torch.Tensor) -> tuple[int, ...]:
    return tuple(size if batch.shape[axis : axis + 1] == (size,) else -1 for axis, size in enumerate(shape, start=1))


def _size_bytes(batch: Collated) -> int:
    sizes = []

    def counted(tensor: torch.Tensor) -> torch.Tensor:
        sizes.append(tensor.numel() * tensor.itemsize)
        return tensor

    map_tensors(counted, batch)
    return sum(sizes)


def _digest(batch: Collated) -> bytes:
    sha256 = hashlib.sha256()
    pickler = ByContent(SimpleNamespace(write=sha256.update))
    pickler.fast = True  # whether equal strings are one object depends on the process that has read them
    pickler.dump(batch)
    return sha256.digest()
