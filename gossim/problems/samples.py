"""A data set as tensors on the compute device, with crop and flip augmentation."""

from __future__ import annotations

import warnings
from collections.abc import Mapping

import numpy as np
import torch

from ..errors import InputError
from .data import Dataset
from .data._arrays import is_mapped
from .device import is_gpu
from .memory_mapped import Mapped

with warnings.catch_warnings():
    # PyTorch warns once per process about tensors made from read-only arrays. Trigger the warning here, silently,
    # because gossim never writes to them.
    warnings.simplefilter("ignore")
    torch.from_numpy(np.frombuffer(bytes(1), np.uint8))


def _to_device(device: torch.device, array: np.ndarray, dtype: torch.dtype) -> torch.Tensor:
    """Move an array to the device. Floats are cast to `dtype`; integers, such as labels or tokens, are not."""
    tensor = torch.from_numpy(array).to(device)
    return tensor.to(dtype) if tensor.is_floating_point() else tensor


def _inputs_to_device(device: torch.device, array: np.ndarray, dtype: torch.dtype) -> torch.Tensor | Mapped:
    """Move inputs to the device. Memory-mapped inputs are read on demand on a CPU, but copied in full to a GPU."""
    if not (isinstance(array, np.memmap) and is_mapped(array)):
        return _to_device(device, array, dtype)
    mapped = Mapped(array, str(array.filename), dtype)
    return mapped.whole().to(device) if is_gpu(device) else mapped


def as_int64(numbers: torch.Tensor) -> torch.Tensor:
    """Cast integers to int64, which layers expect. Floats are returned unchanged."""
    return numbers if numbers.is_floating_point() else numbers.long()


def evenly_spaced(samples: int, count: int) -> np.ndarray:
    """Return `count` evenly spaced indices from the first sample to the last, or only the first if `count` is 1."""
    return np.linspace(0, samples - 1, count).round().astype(np.int64)


class Samples:
    """The splits of a data set as tensors.

    With `crop`, each training image has several views: every square crop of that side length, flipped or not.
    """

    def __init__(self, data: Dataset, crop: int | None, dtype: torch.dtype, device: torch.device):
        self.crop, self.dtype = crop, dtype
        self.device = device
        self.train_x, self.test_x = (_inputs_to_device(device, x, dtype) for x in (data.train_x, data.test_x))
        self.train_y, self.test_y = (_to_device(device, y, dtype) for y in (data.train_y, data.test_y))
        self.task, self.classes, self.output_shape = data.task, data.outputs, data.output_shape
        self.measured = {"train": (self.train_x, self.train_y), "test": (self.test_x, self.test_y)}
        if data.validation:
            self.measured["validation"] = (
                _inputs_to_device(device, data.validation[0], dtype),
                _to_device(device, data.validation[1], dtype),
            )
        self.offsets = tuple(side - crop + 1 for side in data.shape[1:]) if crop else (1, 1)
        self.views = 2 * self.offsets[0] * self.offsets[1] if crop else 1
        self.shape = (data.shape[0], crop, crop) if crop else data.shape

    def measure_on(self, counts: Mapping[str, int | None]) -> None:
        """Restrict evaluation to an evenly spaced subset of each split.

        Args:
            counts: The subset sizes, under the keys `train_samples` and so on. None means the whole split.

        Raises:
            InputError: If a split has fewer samples than requested.
        """
        for name, (x, y) in self.measured.items():
            count = counts[f"{name}_samples"]
            if count is not None and count > len(x):
                raise InputError(f"problem.evaluate.{name}_samples = {count}: that split has {len(x):,} samples")
            if count is not None and count < len(x):
                index = torch.from_numpy(evenly_spaced(len(x), count)).to(self.device)
                self.measured[name] = x.index_select(0, index), y.index_select(0, index)

    def share(self, indices: np.ndarray) -> tuple[torch.Tensor | Mapped, torch.Tensor]:
        """Return a worker's training samples, thinned evenly to at most the number that probes evaluate."""
        if len(indices) == len(self.train_y):
            return self.measured["train"]
        count = min(len(indices), len(self.measured["train"][1]))
        index = torch.from_numpy(indices[evenly_spaced(len(indices), count)]).to(self.device)
        return self.train_x.index_select(0, index), self.train_y.index_select(0, index)

    def batch(self, samples: np.ndarray, views: np.ndarray) -> tuple[torch.Tensor, torch.Tensor]:
        """Return the inputs and targets for arrays of sample indices and view indices, both of shape `(...)`.

        Image inputs are `(..., channels, height, width)`. Targets are labels `(...)`, real values `(..., outputs)` or
        tokens `(..., length)`.
        """
        index = torch.from_numpy(samples.ravel()).to(self.device)
        # `[index]` would take five times as long on a CPU.
        inputs, labels = as_int64(self.train_x.index_select(0, index)), as_int64(self.train_y.index_select(0, index))
        inputs, labels = torch.unflatten(inputs, 0, samples.shape), torch.unflatten(labels, 0, samples.shape)
        if self.crop:
            inputs = self._apply_views(inputs, torch.from_numpy(views).to(self.device))
        return inputs, labels

    def require_unchanged(self) -> None:
        """Raise RunError if a memory-mapped input file was modified since the run started."""
        for x in (self.train_x, self.test_x):
            if isinstance(x, Mapped):
                x.require_unchanged()

    def central(self, x: torch.Tensor | Mapped) -> torch.Tensor:
        """Return the inputs as they are used for evaluation: the center crop, if there is cropping."""
        if isinstance(x, Mapped):
            x = x.whole()
        if not self.crop:
            return as_int64(x)
        top, left = (count // 2 for count in self.offsets)
        return x[..., top : top + self.crop, left : left + self.crop]

    def _apply_views(self, inputs: torch.Tensor, views: torch.Tensor) -> torch.Tensor:
        assert self.crop
        flipped, offset = views % 2, views // 2
        steps = torch.arange(self.crop, device=inputs.device)
        rows = (offset // self.offsets[1])[..., None] + steps
        columns = (offset % self.offsets[1])[..., None] + torch.where(flipped[..., None].bool(), steps.flip(0), steps)
        width = inputs.shape[-1]
        positions = (rows[..., :, None] * width + columns[..., None, :]).flatten(-2)
        flat = inputs.flatten(-2)
        positions = positions.unsqueeze(-2).expand(*flat.shape[:-1], positions.shape[-1])
        return flat.gather(-1, positions).unflatten(-1, (self.crop, self.crop))


class Float64Samples(Samples):
    """The same samples, converted to float64 as they are read, so that the data set is not copied."""

    def __init__(self, samples: Samples):
        vars(self).update(vars(samples), dtype=torch.float64)

    def batch(self, samples: np.ndarray, views: np.ndarray) -> tuple[torch.Tensor, torch.Tensor]:
        inputs, labels = super().batch(samples, views)
        return _as_float64(inputs), _as_float64(labels)

    def central(self, x: torch.Tensor | Mapped) -> torch.Tensor:
        return _as_float64(super().central(x))


def _as_float64(numbers: torch.Tensor) -> torch.Tensor:
    return numbers.double() if numbers.is_floating_point() else numbers
