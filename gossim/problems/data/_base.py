"""The specifications of data sets in a scenario, and the cache that loads each of them once."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import ClassVar, Self

import numpy as np
from pydantic import model_validator

from ...base.errors import InputError
from ...base.process.call_cache import call_cache
from ...base.process.global_rng import GLOBAL_RNG_LOCK
from ...base.validation.fields import Frozen
from ...base.validation.violations import broken_at
from ..partition import IID, AnyPartition, WorkerSamples
from ..task import Task
from ._conversion import is_mapped
from ._dataset import Dataset, torch_type
from ._loaders import Site
from ._on_demand import OnDemand, seen, subset
from ._splits import FOR_TRIALS, Validation, held_out, held_out_count, stratified_split
from ._targets import Tasks

TEST_SHARE = 0.2
"""The test fraction of data sets that have no predefined split. The split does not depend on the seed."""


class DataSpec(Frozen):
    """The specification of a data set and its partition among the workers. `load` reads the data.

    `classes`, `train_samples` and `shape` are known without reading the data, except for a `ReadSpec`.

    Attributes:
        cacheable: Whether the content changes only when `version()` does. If False, the data is read again in each
            top-level call, such as `gossim.run`.
        accepts_validation_split: Whether `validation: own` is supported.
        partition: How the training samples are divided among the workers.
        validation: The fraction or the number of training samples to hold out for validation. By default, there is no
            validation split. If your own file or function provides a validation split, select it with the value `own`.
            Tuning writes `trials`, which holds out a fifth, but keeps the length of an epoch.
    """

    cacheable: ClassVar[bool] = True
    accepts_validation_split: ClassVar[bool] = False
    classes: ClassVar[int]
    train_samples: ClassVar[int]
    test_samples: ClassVar[int] = 0  # if it has a predefined test split
    name: str
    partition: AnyPartition = IID()
    validation: Validation = None

    @model_validator(mode="after")
    def _check_validation(self) -> Self:
        if self.validation == "own" and not self.accepts_validation_split:
            raise broken_at(
                ("validation",), "own", f"'{self.name}' has no validation split; give a fraction, such as 0.1"
            )
        if self.partition.name == "indices" and self.holds_out and not self.is_users:
            rule = "would renumber the samples that the partition lists"
            raise broken_at(("validation",), self.validation, rule)
        return self

    @property
    def has_test_split(self) -> bool:
        """Whether probes score test samples."""
        return True

    @property
    def is_users(self) -> bool:
        return self.name in ("csv", "libsvm", "npz") or ":" in self.name

    @property
    def lists_given_rows(self) -> bool:
        """Whether the partition refers to the user's samples as given, before gossim holds any out."""
        return self.is_users and self.partition.name in ("indices", "consecutive")

    @property
    def validates(self) -> bool:
        """Whether there is a validation split."""
        return self.validation is not None

    @property
    def holds_out(self) -> bool:
        """Whether the validation split is taken from the training samples."""
        return self.validates and self.validation != "own"

    @property
    def epoch_samples(self) -> int:
        """The number of training samples that remain after the validation split is held out."""
        return self.train_samples - (held_out_count(self.validation, self.train_samples) if self.holds_out else 0)

    def split_sizes(self) -> dict[str, int]:
        """Return the number of samples in each split."""
        test = self.test_samples or round(self.train_samples * TEST_SHARE / (1 - TEST_SHARE))
        return {"train": self.epoch_samples, "test": test, "validation": self.train_samples - self.epoch_samples}

    @property
    def counted_samples(self) -> int:
        """The number of samples that count as an epoch. Trials keep the steps and schedules of the final runs."""
        return self.train_samples if self.validation == FOR_TRIALS else self.epoch_samples

    def hold_out(self, data: Dataset) -> Dataset:
        """Return the data with the validation split held out, if one is requested. Raises InputError."""
        if data.validation or not self.holds_out:
            return data
        x = data.train_x
        y = data.train_y
        kept, held = held_out(self.validation, data.train_labels if data.task == "classification" else y, data.task)
        if is_mapped(x) and not is_mapped(y):
            x = np.asarray(x, torch_type(x.dtype))
        columns = {name: values[kept] for name, values in data.columns.items()}
        validation = subset(x, held), subset(y, held)
        if data.sites:  # otherwise, there may be too many samples to list their indices
            data = replace(data, sites=_with_held_out(data.sites, np.arange(len(y))[held]))
        data = data.keeping(kept) if self.lists_given_rows else data
        return replace(data, train_x=subset(x, kept), train_y=subset(y, kept), columns=columns, validation=validation)

    @property
    def shape(self) -> tuple[int, ...]:
        """The shape of one model input, such as `(channels, height, width)`."""
        raise NotImplementedError

    @property
    def in_files(self) -> bool:
        """Whether the training inputs are read on demand."""
        return False

    def is_resident(self, on_gpu: bool) -> bool:
        """Return whether all training inputs are in the memory of the device. A GPU holds memory-mapped floats."""
        if not self.in_files:
            return True
        inputs = load_data(self).train_x
        if isinstance(inputs, OnDemand):
            return inputs.all_seen and not on_gpu
        return on_gpu and is_mapped(inputs) and inputs.dtype.kind == "f"

    @property
    def training_keys(self) -> set[str]:
        """Further keys that leave the meaning of a loss unchanged, so that arms that differ in them are comparable."""
        return set()

    def load(self) -> Dataset:
        raise NotImplementedError

    def files(self) -> dict[str, Path]:
        """Return the source files of the data, keyed by their names in the manifest.

        Files whose paths appear in the scenario may be omitted.
        """
        return {}

    def unused(self) -> dict[str, set[str]]:
        """Return, for each file, the names of the arrays that are not read, so that gossim can warn about them."""
        return {}

    def version(self) -> object:
        """Return a hashable value that changes whenever the content does, which invalidates the cache."""
        return None


def _with_held_out(sites: Sequence[Site], held: np.ndarray) -> tuple[Site, ...]:
    """Count the validation samples of each site, given their sorted indices among the training samples of all."""
    ends = np.cumsum([0, *(site.train_samples for site in sites)])
    counts = np.diff(np.searchsorted(held, ends)).tolist()
    return tuple(site._replace(validation_samples=count) for site, count in zip(sites, counts, strict=True))


class ReadSpec(DataSpec):
    """Data whose classes, sample count and shape are known only after reading it, such as a user's file."""

    def tasks(self) -> Tasks:
        """Return the task types that are compatible with the targets. Raises InputError."""
        return Tasks((task_of(self),))

    def split_sizes(self) -> dict[str, int]:
        return {name: len(targets) for name, (_, targets) in load_data(self).splits.items()}

    def notes(self) -> tuple[str, ...]:
        """Return the warnings from reading the data. Read errors are ignored here, because the run reports them."""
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
    def counted_samples(self) -> int:
        held_out_samples = self.split_sizes()["validation"] if self.validation == FOR_TRIALS else 0
        return self.train_samples + held_out_samples

    @property
    def shape(self) -> tuple[int, ...]:
        return load_data(self).shape

    @property
    def in_files(self) -> bool:
        return load_data(self).in_files


def split(images: np.ndarray, labels: np.ndarray) -> Dataset:
    """Hold out `TEST_SHARE` of the samples, stratified by class. The split does not depend on the seed."""
    train, test = stratified_split(labels, TEST_SHARE, seed=0)
    images = images.astype(np.float32)
    labels = labels.astype(np.int64)
    return Dataset(images[train], labels[train], images[test], labels[test])


def load_data(spec: DataSpec) -> Dataset:
    """Return the loaded data set. The result is cached until the data may have changed.

    Raises InputError if the data does not match its specification.
    """
    with GLOBAL_RNG_LOCK:
        if spec.cacheable:
            return _read_cached(spec, spec.version())
        loaded = call_cache()
        if spec not in loaded:
            loaded[spec] = _read(spec)
        data: Dataset = loaded[spec]
        return data


@cache
def _read_cached(spec: DataSpec, version: object) -> Dataset:
    return _read(spec)


def _read(spec: DataSpec) -> Dataset:
    data = spec.load()
    if getattr(spec.partition, "sizes", None) != tuple(site.train_samples for site in data.sites):
        data = replace(data, sites=())  # under another partition, no worker is a site
    data = spec.hold_out(data)
    for array in (data.train_x, data.train_y, data.test_x, data.test_y, *(data.validation or ())):
        seen(array).flags.writeable = False

    if isinstance(spec, ReadSpec):
        return data

    actual = {
        "classes": data.classes,
        "shape": data.input_shape,
    }
    for key, value in actual.items():
        declared = getattr(spec, key, None) or value
        if declared != value:
            raise InputError(
                f"problem.data = {spec.name}: declares {key} = {declared}, but the loaded data has {value}"
            )
    return data


def worker_indices(spec: DataSpec, workers: int, seed: int) -> Sequence[WorkerSamples]:
    """Return the indices of each worker's training samples. Raises InputError if the partition is impossible."""
    data = load_data(spec)
    labels = _partitioned_labels(spec, data)
    pooled = spec.partition.pooled(labels) if workers == 1 else None
    shares = spec.partition.assign(labels, workers, seed) if pooled is None else [pooled]
    if spec.lists_given_rows and data.rows is not None:
        return _without_held_out(shares, data)
    return shares


def is_pooled(spec: DataSpec, workers: int) -> bool:
    """Return whether a single worker holds the samples that the partition gives to several."""
    return workers == 1 and spec.partition.pooled(_partitioned_labels(spec, load_data(spec))) is not None


def _partitioned_labels(spec: DataSpec, data: Dataset) -> np.ndarray:
    """Return the value by which the partition assigns each sample."""
    if spec.lists_given_rows and data.rows is not None:
        return np.empty(data.given_samples)
    if spec.partition.groups is not None:
        return data.columns[spec.partition.groups]
    return class_labels(data) if spec.partition.by_label else data.train_y


def _without_held_out(shares: Sequence[WorkerSamples], data: Dataset) -> list[np.ndarray]:
    """Convert shares of the samples as given to shares of the training split."""
    train_indices = np.full(data.given_samples, -1)
    train_indices[data.rows] = np.arange(len(data.train_y))
    converted = [train_indices[np.asarray(share)] for share in shares]
    for worker, share in enumerate(converted):
        if share.max() < 0:
            raise InputError(f"problem.data.partition: all samples of worker {worker} are held out; give a test split")
    return [share[share >= 0] for share in converted]


def class_labels(data: Dataset) -> np.ndarray:
    """Return the class of each training sample. One target of 0 or 1 is a class too. Raises InputError."""
    labels = data.train_labels
    if data.task == "regression" and data.has_binary_targets:
        return labels[:, 0].astype(np.int64)
    if data.task == "regression" or ((data.train_x.dtype.names or data.batches) and not labels.any()):
        raise InputError("problem.data.partition: needs a class label for each sample, but the samples have none")
    return labels


def task_of(spec: DataSpec) -> Task:
    """Return the task type of the data set, without reading it."""
    task: Task = getattr(spec, "task", "classification")
    return task


def outputs_of(spec: DataSpec) -> int:
    """Return the number of model outputs per sample. The data is read only if the specification does not say."""
    return getattr(spec, "classes", None) or getattr(spec, "outputs", None) or load_data(spec).outputs
