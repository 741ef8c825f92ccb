"""Inspect a map-style `Dataset`, and either store its samples in arrays or arrange to read them on demand."""

from __future__ import annotations

import hashlib
import os
import time
import zlib
from collections.abc import Sequence
from functools import partial
from typing import Any, NamedTuple

import numpy as np

from ...base.errors import InputError
from ...base.process.activity import report_activity
from ...base.rng import Purpose, stream
from ..indices import in_order
from ._fields import main_field
from ._generators import reachable
from ._on_demand import BLOCK_BYTES, BLOCK_SAMPLES, OnDemand, Survey
from ._reader import Arrays, Reader
from ._targets import CLASS_ATTRIBUTES, IGNORED

MIB = 2**20


class Limits(NamedTuple):
    """The largest size in bytes of a split whose samples are all `stored`, and of one whose samples are all `read`.

    Samples that were all read are kept for evaluation, even if training reads them again for new random transforms.
    """

    stored: int
    read: int


LIMITS = Limits(256 * MIB, 1024 * MIB)
TOKEN_LIMITS = Limits(16 * MIB, 256 * MIB)
"""Token sequences have lower limits, because they are cheap to read, and windows often overlap."""

MAX_READ = 2**20
"""The largest number of samples of a split that are all read before the run."""

MAX_RENUMBERED = 2**24
"""The largest number of samples that are all read, beyond the limits, to find the labels that must be renumbered."""

INSPECTED = 4096
"""The maximum number of samples that are inspected in a split beyond the limits, or that a check reads again."""

TARGET_BYTES = 16 * MIB
"""The maximum size of the targets, other than tokens, that are kept of a split that is read on demand."""

EXTRA_PASSES = 32
EXTRA_S = 0.25
"""Limits on the number and the duration of the additional passes that look for samples that rarely change."""

NOT_REPEATABLE = (
    "changes between reads with the same seeds; a random transform must draw from the global generator of PyTorch, "
    "NumPy or Python, or from a generator that the Dataset keeps, and must not modify the stored samples"
)


def arrays_of(reader: Reader, all_labels: bool = False) -> tuple[Any, Any]:
    """Return the inputs and targets of a split: arrays if it is small and deterministic, and otherwise `OnDemand`.

    With `all_labels`, every sample is read and its label is kept, however large the split is.

    Raises:
        InputError: If a sample is invalid, or changes between two reads with the same seeds.
    """
    count = len(reader.dataset)
    x, y = reader.read(np.zeros(1, np.int64))
    sample_bytes = max(1, x.nbytes + y.nbytes)
    are_tokens = y.size > 1 and {main_field(x).dtype.kind, y.dtype.kind} <= {"i", "u"}
    limits = TOKEN_LIMITS if are_tokens else LIMITS
    complete = all_labels or (count <= MAX_READ and count * sample_bytes <= limits.read)
    small = count <= MAX_READ and count * sample_bytes <= limits.stored
    indices = np.arange(count) if complete else chosen_indices(count, min(INSPECTED, limits.read // sample_bytes))
    size = int(np.clip(BLOCK_BYTES // sample_bytes, 1, BLOCK_SAMPLES))
    blocks = np.split(indices, range(size, len(indices), size))
    keeps_targets = all_labels or small or (not are_tokens and len(indices) * y.nbytes <= TARGET_BYTES)
    kept_bytes = count * x.size * (8 if x.dtype.kind in "iu" else x.itemsize)  # integers become int64
    fits = complete and keeps_targets and kept_bytes <= limits.read
    keeps_inputs = fits or (small and not reader.draws)

    sha256 = hashlib.sha256()
    checksums = []
    step = -(-len(indices) // INSPECTED)
    inputs = np.zeros((count if keeps_inputs else 0, *x.shape[1:]), x.dtype)
    targets = []
    activity = report_activity("")
    for number, block in enumerate(blocks):
        report_activity(f"reading the {reader.split} set: {number * size:,} of {len(indices):,} samples")
        x, y = reader.read(block)
        if number % step == 0:
            checksums.append(_checksums((x, y)))
        if not complete:  # otherwise `Dataset.digest` hashes the samples themselves
            sha256.update(x.tobytes() + y.tobytes())
        if keeps_inputs:
            inputs = inputs.astype(np.result_type(inputs, x), copy=False)
            inputs[block] = x
        else:
            inputs = _extremes(np.concatenate([inputs, x]))
        targets.append(y)
        if not keeps_targets:
            targets = [_extremes(np.concatenate(targets))]
    report_activity(f"checking the {reader.split} set")
    _require_repeatable(reader, blocks[::step], checksums)
    report_activity(activity)

    x = inputs
    y = np.concatenate(targets)
    if small and not reader.draws:
        return x, y
    if not complete and (listed := _listed_labels(reader.dataset, indices, y)) is not None:
        y = listed
    elif not complete and count <= MAX_RENUMBERED and _needs_renumbering(reader, x, y):
        return arrays_of(reader, all_labels=True)
    files = {str(array.filename) for array in reachable(reader.dataset, (np.memmap,)) if array.filename}
    existing = tuple(sorted(filter(os.path.isfile, files)))
    survey = Survey(len(indices), complete, size, sha256.hexdigest(), existing, declared_classes(reader))
    lazy_x, lazy_y = (
        OnDemand(reader, field, in_order(count), values, survey, partial(_as_type, reader.location, values.dtype))
        for field, values in enumerate((x, y))
    )
    return lazy_x, lazy_y


def chosen_indices(count: int, most: int) -> np.ndarray:
    """Return the first and the last index and random others, because labels may be sorted or alternating."""
    drawn = stream(0, Purpose.TRANSFORMS).choice(count, min(count, max(0, most - 2)), replace=False)
    return np.unique([0, count - 1, *drawn])


def _extremes(values: np.ndarray) -> np.ndarray:
    """Return the samples with the smallest and the largest value, and with the smallest value other than `IGNORED`."""
    rows = main_field(values).reshape(len(values), -1)
    if rows.dtype.kind not in "iu" or not rows.size:
        return values[:1].copy()
    counted = np.where(rows == IGNORED, rows.max(), rows) if rows.dtype.kind == "i" else rows
    return values[np.unique([rows.min(1).argmin(), rows.max(1).argmax(), counted.min(1).argmin()])]


def _checksums(arrays: Arrays) -> np.ndarray:
    x, y = arrays
    return np.array([zlib.crc32(x[at : at + 1].tobytes() + y[at : at + 1].tobytes()) for at in range(len(x))])


def _require_repeatable(reader: Reader, blocks: Sequence[np.ndarray], checksums: Sequence[np.ndarray]) -> None:
    """Read blocks of samples again. Raises InputError unless they have the same checksums."""
    deadline = np.inf
    one_pass = list(zip(blocks, checksums, strict=True))
    for number, (block, expected) in enumerate(one_pass * (1 + EXTRA_PASSES)):
        if number == len(blocks):
            deadline = time.monotonic() + EXTRA_S
        if time.monotonic() > deadline:
            break
        changed = block[_checksums(reader.read(block)) != expected]
        if len(changed):
            raise InputError(f"{reader.location}: sample {changed[0]} {NOT_REPEATABLE}")


def _listed_labels(dataset: Any, indices: np.ndarray, labels: np.ndarray) -> np.ndarray | None:
    """Return the attribute `targets`, as torchvision's data sets have it, if it agrees with the inspected labels."""
    if labels.ndim != 1:
        return None
    try:
        targets = np.array(_targets_of(dataset), labels.dtype.kind if labels.dtype.kind in "SU" else labels.dtype)
    except (AttributeError, IndexError, TypeError, ValueError, RuntimeError):
        return None
    return targets if targets.shape == (len(dataset),) and np.array_equal(targets[indices], labels) else None


def _targets_of(dataset: Any) -> np.ndarray:
    """Return the attribute `targets`, also through a `Subset` or a `ConcatDataset`. Raises AttributeError."""
    if hasattr(dataset, "targets"):
        return np.asarray(dataset.targets)
    if hasattr(dataset, "cumulative_sizes"):
        return np.concatenate([_targets_of(part) for part in dataset.datasets])
    return _targets_of(dataset.dataset)[np.asarray(dataset.indices)]


def _needs_renumbering(reader: Reader, x: np.ndarray, labels: np.ndarray) -> bool:
    """Return whether the inspected samples are deterministic pairs whose integer labels are not numbered from 0.

    Gaps among them do not count if the `Dataset` declares a number of classes that covers them.
    """
    if reader.draws or x.dtype.names or labels.size != len(labels) or labels.dtype.kind not in "iu":
        return False
    values = np.unique(labels)
    return bool(values[0] < 0 or values[-1] >= (declared_classes(reader) or len(values)))


def declared_classes(reader: Reader) -> int:
    values = (getattr(reader.dataset, name, None) for _, name in CLASS_ATTRIBUTES.values())
    return next((int(value) for value in values if isinstance(value, int | np.integer)), 0)


def _as_type(location: str, dtype: np.dtype, values: np.ndarray) -> np.ndarray:
    """Cast values to the type of the inspected ones. Raises InputError if this would truncate them."""
    if dtype.kind in "SU":
        return values
    if not np.can_cast(values.dtype, dtype, "same_kind"):
        raise InputError(f"{location}: some samples are {dtype}, but others are {values.dtype}; return one type")
    return values.astype(dtype, copy=False)
