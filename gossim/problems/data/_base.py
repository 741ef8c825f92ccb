"""What a data set is: its samples, their split into training and test part, and their division among workers."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cache, cached_property
from pathlib import Path
from typing import ClassVar, Self

import numpy as np
from pydantic import model_validator

from ...errors import InputError
from ...process.call_cache import call_cache
from ...process.global_rng import PROCESS
from ...schema.fields import Frozen
from ...schema.violations import broken_at
from ..partition import IID, AnyPartition
from ..stratified import stratified_split
from ..task import Task
from ._targets import Tasks
from ._validation import Validation, held_out_count, held_out_mask

TEST_SHARE = 0.2
"""Share of the samples to test on, for data sets without a split. The split is part of the data set: the same for every
seed.
"""

DIGEST_BYTES = 2**24
"""The most bytes of samples that a digest copies at a time, of arrays that are not in one piece."""


@dataclass(frozen=True, eq=False)
class Dataset:
    """Samples `(n, channels, height, width)` and their labels `(n,)`, from 0 to `classes` − 1.

    Without `classes`, the largest label determines their number. The targets of a regression are real numbers `(n,
    outputs)`, without classes. Tokens are whole numbers `(n, length)`, with a target at each position. Threads share
    the arrays, which are read-only.
    """

    train_x: np.ndarray
    train_y: np.ndarray
    test_x: np.ndarray
    test_y: np.ndarray
    classes: int = 0
    columns: Mapping[str, np.ndarray] = field(default_factory=dict)
    """Further columns by name, with a value for each training sample, `(n,)`."""
    class_names: tuple[str, ...] = ()
    """What your own data call each class, unless that is its number."""
    notes: tuple[str, ...] = ()
    """What was assumed in reading it, where that can change a number."""
    validation: tuple[np.ndarray, np.ndarray] | None = None
    """The inputs and targets of the validation part, if there is one."""

    def __post_init__(self) -> None:
        if self.task == "regression":
            return
        parts = (self.train_y, self.test_y)
        least, most = min(int(y.min()) for y in parts), max(int(y.max()) for y in parts)
        if not self.classes:
            object.__setattr__(self, "classes", most + 1)
        if least < 0 or most >= self.classes:
            raise InputError(
                f"problem.data: labels from {least} to {most}, and {self.classes} classes have the labels 0 to "
                f"{self.classes - 1}"
            )

    @property
    def task(self) -> Task:
        if self.train_y.dtype.kind == "f":
            return "regression"
        return "classification" if self.train_y.ndim == 1 else "tokens"

    @property
    def outputs(self) -> int:
        """The number of outputs of a network per sample; for a sequence, at each of its positions."""
        return self.train_y.shape[1] if self.task == "regression" else self.classes

    @property
    def output_shape(self) -> tuple[int, ...]:
        """The shape of a network's output for a sample: `(outputs,)`, or `(length, outputs)` for a sequence."""
        return (*(self.train_y.shape[1:] if self.task == "tokens" else ()), self.outputs)

    @property
    def shape(self) -> tuple[int, ...]:
        return self.train_x.shape[1:]

    @property
    def in_files(self) -> bool:
        """Whether the training inputs are mapped from a file, so that they take no memory of the process."""
        return isinstance(self.train_x, np.memmap)

    @cached_property
    def digest(self) -> str:
        """The SHA-256 of all samples and labels."""
        found = hashlib.sha256()
        for array in (self.train_x, self.train_y, self.test_x, self.test_y, *(self.validation or ())):
            found.update(f"{array.dtype} {array.shape}".encode())
            samples = max(DIGEST_BYTES // max(array[:1].nbytes, 1), 1)
            for first in range(0, len(array), samples):
                found.update(np.ascontiguousarray(array[first : first + samples]).data)
        return found.hexdigest()


class DataSpec(Frozen):
    """A data set and its partition. `load` reads it. `crop` is the side of the squares that are cut out of images for
    training. It is `lasting` if its content changes only with its `version`; otherwise each call, such as `gossim.run`,
    reads it again.

    `classes`, `train_samples` and `shape` are known without reading it, except for a `ReadSpec`. `validation` is the
    share or number of training samples to hold out, or `own` if the data have such a part (`may_validate`).
    """

    crop: ClassVar[int | None] = None
    lasting: ClassVar[bool] = True
    may_validate: ClassVar[bool] = False
    classes: ClassVar[int]
    train_samples: ClassVar[int]
    name: str
    partition: AnyPartition = IID()
    validation: Validation = None

    @model_validator(mode="after")
    def _validation_fits(self) -> Self:
        if self.validation == "own" and not self.may_validate:
            raise broken_at(("validation",), "own", f"'{self.name}' has no such part; give a share, such as 0.1")
        if self.partition.name == "indices" and self.holds_out:
            rule = "would change the numbers of the samples that the partition lists; bring a part of your `own`"
            raise broken_at(("validation",), self.validation, rule)
        return self

    @property
    def validates(self) -> bool:
        """Whether there is a validation part."""
        return self.validation is not None

    @property
    def holds_out(self) -> bool:
        """Whether the validation part is taken from the training samples."""
        return self.validates and self.validation != "own"

    @property
    def epoch_samples(self) -> int:
        """The number of samples that workers train on."""
        return self.train_samples - (held_out_count(self.validation, self.train_samples) if self.holds_out else 0)

    def hold_out(self, data: Dataset) -> Dataset:
        """Return the data with their validation part. Raises InputError."""
        if data.validation or not self.holds_out:
            return data
        held = held_out_mask(self.validation, data.train_y, data.task)
        x = np.asarray(data.train_x, torch_type(data.train_x.dtype)) if data.in_files else data.train_x
        y, columns = data.train_y, {name: values[~held] for name, values in data.columns.items()}
        return replace(data, train_x=x[~held], train_y=y[~held], columns=columns, validation=(x[held], y[held]))

    @property
    def shape(self) -> tuple[int, ...]:
        """The shape of a sample as the model gets it, such as `(channels, height, width)`."""
        raise NotImplementedError

    @property
    def in_files(self) -> bool:
        """Whether its samples stay in a file that is mapped into memory."""
        return False

    def load(self) -> Dataset:
        raise NotImplementedError

    def files(self) -> dict[str, Path]:
        """Return the files that it is read from, by their names in the manifest.

        Files whose paths are in the scenario may be left out.
        """
        return {}

    def unused(self) -> dict[str, set[str]]:
        """Return the names of the arrays in each file that are not read, for a warning."""
        return {}

    def version(self) -> object:
        """Return a hashable value that changes with the content of the set, so that it is read again."""
        return None


class ReadSpec(DataSpec):
    """Your own data. Its classes, samples and shape are known only after reading."""

    def tasks(self) -> Tasks:
        """Return the tasks that its targets allow. Raises InputError."""
        return Tasks((task_of(self),))

    def notes(self) -> tuple[str, ...]:
        """Return what was assumed in reading it. If it cannot be read, the run says why."""
        try:
            return load_data(self).notes
        except InputError:
            return ()

    @property
    def classes(self) -> int:  # type: ignore[override]
        return load_data(self).classes

    @property
    def train_samples(self) -> int:  # type: ignore[override]
        return len(load_data(self).train_y)

    @property
    def epoch_samples(self) -> int:
        return self.train_samples

    @property
    def shape(self) -> tuple[int, ...]:
        return load_data(self).shape

    @property
    def in_files(self) -> bool:
        return load_data(self).in_files


def torch_type(dtype: np.dtype) -> np.dtype:
    """Return the type that torch accepts for these numbers: floats in this machine's byte order, whole numbers in 64
    bits.
    """
    return dtype.newbyteorder("=") if dtype.kind == "f" else np.dtype(np.int64)


def split(images: np.ndarray, labels: np.ndarray) -> Dataset:
    """Hold out `TEST_SHARE` of the samples, in proportion for each class. The split is the same for every seed."""
    train, test = stratified_split(labels, TEST_SHARE, seed=0)
    images, labels = images.astype(np.float32), labels.astype(np.int64)
    return Dataset(images[train], labels[train], images[test], labels[test])


def load_data(spec: DataSpec) -> Dataset:
    """Return `spec.load()`, which is called only once, unless the set may have changed.

    Raises InputError if the data differ from what the spec states.
    """
    with PROCESS:
        if spec.lasting:
            return _loaded(spec, spec.version())
        known = call_cache()
        if spec not in known:
            known[spec] = _read(spec)
        data: Dataset = known[spec]
        return data


@cache
def _loaded(spec: DataSpec, version: object) -> Dataset:
    return _read(spec)


def _read(spec: DataSpec) -> Dataset:
    data = spec.hold_out(spec.load())
    for array in (data.train_x, data.train_y, data.test_x, data.test_y, *(data.validation or ())):
        array.flags.writeable = False
    if isinstance(spec, ReadSpec):
        return data
    found = {
        "classes": data.classes,
        "shape": (data.shape[0], spec.crop, spec.crop) if spec.crop else data.shape,
    }
    for key, value in found.items():
        said = getattr(spec, key, None) or value
        if said != value:
            raise InputError(f"problem.data = {spec.name}: says {key} = {said}, and what it loads has {value}")
    return data


def worker_indices(spec: DataSpec, workers: int, seed: int) -> list[np.ndarray]:
    """Return the indices of each worker's training samples. Raises InputError if they cannot be divided in this way."""
    data, groups = load_data(spec), spec.partition.groups
    return spec.partition.assign(data.train_y if groups is None else data.columns[groups], workers, seed)


def task_of(spec: DataSpec) -> Task:
    """Return the task of the data set, which is known without reading it."""
    task: Task = getattr(spec, "task", "classification")
    return task


def outputs_of(spec: DataSpec) -> int:
    """Return the number of outputs per sample, one per class, from the description if it has it, otherwise from the
    data.
    """
    return getattr(spec, "classes", None) or getattr(spec, "outputs", None) or load_data(spec).outputs
