"""Convert samples and columns, as users have them, to an array of inputs and an array of targets."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from ...base.limits import DENSE_BYTES
from ._fields import pack

WITH_STEP = "`problem.step` accepts any structure of tensors"

LABEL_KEYS = ("labels", "label")
"""The keys of a dictionary that may hold the target. The first that is present does."""


def is_mapped(array: Any) -> bool:
    """Return whether the array is a read-only memory map."""
    return isinstance(array, np.memmap) and not array.flags.writeable


def to_array(values: Any) -> np.ndarray:
    """Convert to a NumPy array. Tensors may be on any device, and memory maps are returned unchanged.

    Raises TypeError for masked values, because NumPy would silently return the data under the mask.
    """
    if type(values) is np.ndarray or is_mapped(values):
        return values
    if hasattr(values, "detach"):
        return np.asarray(values.numpy(force=True))
    if hasattr(values, "toarray"):  # a sparse matrix of SciPy
        if math.prod(values.shape) * values.dtype.itemsize > DENSE_BYTES.maximum:
            raise TypeError(
                f"a sparse matrix of shape {values.shape} needs over {DENSE_BYTES.maximum:,} bytes if dense"
            )
        return np.asarray(values.toarray())
    parts = values if isinstance(values, tuple | list) else [values]
    if any(np.ma.is_masked(part) for part in parts if isinstance(part, np.ma.MaskedArray)):
        raise TypeError("some values are masked; fill them in, or remove their samples")
    return np.asarray(values)


def inputs_and_target(sample: Any, subject: str = "a sample") -> tuple[Any, Any]:
    """Split a pair or a dictionary into inputs and target. Raises TypeError for anything else."""
    if isinstance(sample, (tuple, list)) and len(sample) == 2:
        return sample[0], sample[1]
    if isinstance(sample, Mapping):
        label = next((key for key in LABEL_KEYS if key in sample), None)
        if label is None:
            raise TypeError(f"a dictionary has the keys {list(sample)}, but neither 'labels' nor 'label'; {WITH_STEP}")
        return {key: sample[key] for key in sample if key not in LABEL_KEYS}, sample[label]
    size = f" of {len(sample)} items" if isinstance(sample, tuple | list) else ""
    kind = f"{type(sample).__name__}{size}"
    raise TypeError(f"{subject} is a {kind}, not (input, label) or a dictionary with 'labels'; {WITH_STEP}")


def unused_keys(sample: Any) -> list[str]:
    """Return the keys of a dictionary sample, or of a dictionary of columns, that are neither inputs nor the target."""
    inputs, _ = inputs_and_target(sample)
    second = list(LABEL_KEYS[1:]) if isinstance(sample, Mapping) and all(key in sample for key in LABEL_KEYS) else []
    return [key for key in inputs if _is_text(inputs[key])] + second if isinstance(inputs, Mapping) else []


def _is_text(value: Any) -> bool:
    """Return whether a value is a string or a column of strings, which cannot be passed to a model as a tensor."""
    while isinstance(value, list | tuple | np.ndarray) and getattr(value, "ndim", 1) > 0 and len(value):
        value = value[0]
    return isinstance(value, str | bytes) or (isinstance(value, np.ndarray) and value.dtype.kind in "SU")


def _numeric_keys(inputs: Mapping[str, Any]) -> list[str]:
    keys = [key for key in inputs if not _is_text(inputs[key])]
    if not keys:
        raise TypeError(f"a dictionary has no numeric input, only {list(inputs)}; tokenize the text")
    return keys


def from_columns(inputs: Any, targets: Any) -> tuple[np.ndarray, np.ndarray]:
    """Convert the inputs of all samples, which may be a dictionary of columns, and their targets."""
    if not isinstance(inputs, Mapping):
        return to_array(inputs), to_array(targets)
    columns = {key: inputs[key] for key in _numeric_keys(inputs)}
    fields = {key: _stack(key, rows) if isinstance(rows, list) else to_array(rows) for key, rows in columns.items()}
    return _pack_numbers(fields), to_array(targets)


def from_samples(samples: Sequence[tuple[Any, Any]]) -> tuple[np.ndarray, np.ndarray]:
    """Stack pairs from `inputs_and_target`. Raises TypeError or ValueError if they do not have the same form."""
    inputs, targets = zip(*samples, strict=True)
    if not isinstance(inputs[0], Mapping):
        return _stack("input", inputs), _stack("label", targets)
    for other in inputs:
        if set(other) != set(inputs[0]):
            raise ValueError(f"one sample has the inputs {list(inputs[0])}, but another has {list(other)}")
    fields = {key: _stack(key, [sample[key] for sample in inputs]) for key in _numeric_keys(inputs[0])}
    return _pack_numbers(fields), _stack("label", targets)


def snapshot(value: Any) -> Any:
    """Copy the arrays of an input or a target, because a `Dataset` may reuse their memory for its next sample."""
    if type(value) is int:  # the usual label
        return np.array(value)
    if type(value).__module__ == "torch":  # the usual input
        return value.numpy(force=True).copy()
    if isinstance(value, Mapping):
        return {key: snapshot(value[key]) for key in value}
    return np.array(to_array(value))


def _stack(name: str, values: Sequence[Any]) -> np.ndarray:
    arrays = [value if type(value) is np.ndarray else to_array(value) for value in values]
    for other in arrays:
        if other.shape != arrays[0].shape:
            raise ValueError(different_shapes(name, arrays[0].shape, other.shape))
    return np.array(arrays)  # faster than `np.stack` for many small arrays


def different_shapes(name: str, first: tuple[int, ...], other: tuple[int, ...]) -> str:
    """Describe a value whose shape differs between samples."""
    return (
        f"'{name}' has the shape {first} in one sample and {other} in another; resize or pad all samples to one shape, "
        "for example with a tokenizer's padding='max_length' and truncation=True, or use a DataLoader with a collate_fn"
    )


def _pack_numbers(fields: Mapping[str, np.ndarray]) -> np.ndarray:
    for key, values in fields.items():
        if values.dtype.kind not in "fiub":
            raise TypeError(f"'{key}' does not hold numbers; convert it to a tensor, or remove it")
    return pack(fields)
