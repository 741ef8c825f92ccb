"""Your own arrays in a file of `numpy.savez`."""

from __future__ import annotations

import zipfile
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import ClassVar, Literal

import numpy as np

from ...errors import InputError, nearest
from ...files import trust
from ...schema.fields import FileName
from ..task import Task
from ._arrays import file_version, from_arrays, require_readable, with_validation
from ._base import Dataset, ReadSpec
from ._mapped import map_array, shape_of
from ._targets import Tasks, tasks_of
from ._validation import NAMES

ARRAYS = ("train_x", "train_y", "test_x", "test_y")


def _names(files: Collection[str]) -> dict[str, str]:
    """Return what a file calls each of ARRAYS. Without `train_x`, it may have Keras's names, such as `x_train`."""
    lower = {name.lower(): name for name in files} if "train_x" not in files else {}
    return {name: lower.get(name) or lower.get("_".join(reversed(name.split("_"))), name) for name in ARRAYS}


class NPZ(ReadSpec):
    """A file of `numpy.savez` with the arrays `train_x`, `train_y` and, if you have a test part, `test_x` and `test_y`.

    Samples lie along the first axis; images are `(n, channels, height, width)`. Without a test part, a fifth is held
    out by scikit-learn's `train_test_split` with `random_state=0`. Labels are numbers or names. Targets of
    `task: regression` are real numbers, `(n,)` or `(n, outputs)`. Those of `tokens` are a label at each position, `(n,
    length)`; if the inputs are whole numbers, both are tokens. Other arrays are not read, except the column of a
    partition, and cause a warning. Without `task`, the targets decide. Keras's names, `x_train` and so on, work too.
    `validation: own` reads `validation_x` and `validation_y`, or `x_val` and the like.

    With a test part and without compression, `train_x` and `test_x` are mapped into memory, and samples are read when
    they are used. Everything else is read at the beginning.
    """

    may_validate: ClassVar[bool] = True
    name: Literal["npz"] = "npz"
    file: FileName
    task: Task = "classification"

    def version(self) -> object:
        return file_version(self.file)

    def load(self) -> Dataset:
        with self._opened() as arrays:
            return self._from(arrays)

    def tasks(self) -> Tasks:
        with self._opened() as arrays:
            wanted = self._wanted(arrays.files)
            targets = [arrays[name] for name in wanted[1::2]]
            are_sequences = targets[0].shape == shape_of(self.file, wanted[0]) and targets[0].dtype.kind in "iu"
            return tasks_of(targets, are_sequences and arrays[wanted[0]].dtype.kind in "iu")

    @contextmanager
    def _opened(self) -> Iterator[np.lib.npyio.NpzFile]:
        require_readable(self.file)
        if not zipfile.is_zipfile(self.file):
            raise InputError(f"{self.file}: is no file of numpy.savez, or a damaged one; for a table, use `name: csv`")
        try:
            with np.load(self.file, allow_pickle=False) as arrays:
                yield arrays
        except InputError:
            raise
        except (OSError, ValueError, EOFError, zipfile.BadZipFile, AttributeError) as error:
            raise InputError(f"{self.file}: cannot be read as arrays of numpy.savez: {error}") from None

    def unused(self) -> dict[str, set[str]]:
        if not trust.current_trust().files or not zipfile.is_zipfile(self.file):  # `load` says what is wrong
            return {}
        with zipfile.ZipFile(self.file) as archive:
            names = {name.removesuffix(".npy") for name in archive.namelist()}
        return {self.file: names - {*_names(names).values(), *self._validation_names(names), self.partition.groups}}

    def _validation_names(self, files: Collection[str]) -> list[str]:
        """Return the names of the two arrays of `validation: own`; without that, none."""
        if self.validation != "own":
            return []
        lower = {name.lower(): name for name in files}
        forms = [form for name in NAMES for form in (f"{name}_{{}}", f"{{}}_{name}")]
        form = next((form for form in forms if form.format("x") in lower), forms[0])
        return [lower.get(name, name) for name in map(form.format, "xy")]

    def _refuse_another_test_part(self, shape: tuple[int, ...], names: list[str]) -> None:
        """Raise InputError if a file without `test_x` has other samples of the same shape."""
        used = [*_names(names).values(), *self._validation_names(names)]
        for name in names:
            samples, *each = shape_of(self.file, name) or (0,)
            if name not in used and samples > 1 and each and tuple(each) == shape[1:]:
                raise InputError(
                    f"{self.file}: the array '{name}' has samples like those of train_x, and would not be used; if it "
                    "is a test part, call it test_x and test_y, and otherwise leave it out, or set validation: own"
                )

    def _wanted(self, files: list[str]) -> list[str]:
        """Return the names of the two or four arrays to read. Raises InputError if one is missing."""
        wanted, groups = list(_names(files).values()), self.partition.groups
        wanted = wanted if {*files} & {*wanted[2:]} else wanted[:2]
        for name in [*wanted, *self._validation_names(files), *([groups] if groups else [])]:
            if name not in files:
                raise InputError(f"{self.file}: has no array '{name}'{nearest(name, files)}")
        return wanted

    def _from(self, arrays: np.lib.npyio.NpzFile) -> Dataset:
        wanted, groups = self._wanted(arrays.files), self.partition.groups
        inputs: dict[str, np.ndarray] = {}
        for name in wanted[::2]:
            there = map_array(self.file, name) if len(wanted) == 4 else None
            inputs[name] = arrays[name] if there is None else there
        if len(wanted) == 2:
            self._refuse_another_test_part(inputs[wanted[0]].shape, arrays.files)
        test = (inputs[wanted[2]], arrays[wanted[3]]) if len(wanted) == 4 else None
        columns = {groups: arrays[groups]} if groups else {}
        data = from_arrays(self.file, (inputs[wanted[0]], arrays[wanted[1]]), test, self.task, columns)
        own = [arrays[name] for name in self._validation_names(arrays.files)]
        return with_validation(self.file, data, (own[0], own[1])) if own else data
