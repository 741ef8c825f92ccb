"""Custom data from a file in the format of LIBSVM and SVMlight."""

from __future__ import annotations

import zlib
from pathlib import Path
from typing import Any, Literal

import numpy as np

from ...base.errors import InputError, error_line
from ...base.limits import DENSE_BYTES
from ...base.validation.fields import FileName
from ...readers.from_file import cache_by_file
from ._arrays import file_version, from_arrays, require_readable
from ._base import ReadSpec
from ._columns import standardize_columns
from ._dataset import Dataset
from ._targets import Tasks, are_integers, tasks_of

CHECKED_SAMPLES = 64
"""Without a test file, the start-up checks use this many training samples in its place. Probes do not score them."""


class LibSVM(ReadSpec):
    """A file in the LIBSVM format, which has one sample per line, as in `-1 3:0.5 7:1`.

    The file may be compressed as .gz or .bz2. gossim trains on the whole file, and does not hold out test samples. By
    default, labels with exactly two different values are treated as classes. Features are normally numbered from 1. If
    the index 0 occurs in your files, the numbering starts at 0.

    Attributes:
        file: The path of the file with the training samples.
        test_file: The path of the file with the test samples. Without it, there is no test loss.
        task: Whether the labels are classes (`classification`) or real values (`regression`). By default, it is
            inferred from the labels.
    """

    name: Literal["libsvm"] = "libsvm"
    file: FileName
    test_file: FileName | None = None
    task: Literal["classification", "regression"] = "classification"
    standardize: bool = False

    @property
    def has_test_split(self) -> bool:
        return self.test_file is not None

    def files(self) -> dict[str, Path]:
        return {file: Path(file) for file in (self.file, self.test_file) if file}

    def version(self) -> object:
        return tuple(map(file_version, self.files()))

    def tasks(self) -> Tasks:
        return tasks_of(_as_labels([self._sparse()[0][1]]), False)

    def load(self) -> Dataset:
        matrices, targets = map(list, zip(*self._sparse(), strict=True))
        if self.task == "classification":
            unknown = np.setdiff1d(targets[-1], targets[0])
            if len(unknown):
                raise InputError(f"{self.test_file}: has the label {unknown[0]:g}, which {self.file} does not have")
            targets = _as_labels(targets)
        train, *tests = zip(self._dense(matrices), targets, strict=True)
        test = tests[0] if tests else (train[0][:CHECKED_SAMPLES], train[1][:CHECKED_SAMPLES])
        data = self.hold_out(from_arrays(self.file, train, test, self.task))
        if not self.standardize:
            return data
        return standardize_columns(self.file, data, [str(number + 1) for number in range(train[0].shape[1])])

    def _sparse(self) -> list[tuple[Any, np.ndarray]]:
        files = {"file": self.file} | ({"test_file": self.test_file} if self.test_file else {})
        for key, file in files.items():
            require_readable(file, key)
        return [_read(file) for file in files.values()]

    def _dense(self, matrices: list[Any]) -> list[np.ndarray]:
        """Return the inputs of the files with the same features. Raises InputError if they are too large."""
        first = min(1, *(int(matrix.indices.min()) for matrix in matrices))
        end = max(matrix.shape[1] for matrix in matrices)
        samples = sum(matrix.shape[0] for matrix in matrices)
        size_bytes = 8 * samples * (end - first)
        if size_bytes > DENSE_BYTES.maximum:
            raise InputError(
                f"{self.file}: {samples:,} samples with {end - first:,} features take {size_bytes / 1e9:,.1f} GB as a "
                f"dense array, and the limit is {DENSE_BYTES.maximum / 1e9:g} GB; keep fewer samples or features"
            )
        return [np.pad(matrix[:, first:].toarray(), ((0, 0), (0, end - matrix.shape[1]))) for matrix in matrices]


@cache_by_file
def _read(file: str) -> tuple[Any, np.ndarray]:
    """Return a sparse matrix whose columns are the indices as they are written, and the targets."""
    from sklearn.datasets import load_svmlight_file

    try:
        inputs, targets = load_svmlight_file(file, zero_based=True)
    except (ValueError, OverflowError, OSError, EOFError, zlib.error) as error:
        rule = "must be ASCII text with lines such as `-1 3:0.5 7:1`, without a byte order mark, or such a .gz or .bz2"
        raise InputError(f"{file}: a LIBSVM file {rule} ({error_line(error):.200})") from None
    if not inputs.nnz:
        raise InputError(f"{file}: has no features; a LIBSVM file has lines such as `-1 3:0.5 7:1`")
    if not np.isfinite(targets).all():
        raise InputError(f"{file}: the label of sample {np.argmin(np.isfinite(targets)) + 1} is not finite")
    return inputs, targets


def _as_labels(targets: list[np.ndarray]) -> list[np.ndarray]:
    """Convert the targets of all files to integers, if they are integers or have only two values."""
    values = np.unique(np.concatenate(targets))
    if are_integers(values):
        return [each.astype(np.int64) for each in targets]
    return [values.searchsorted(each) for each in targets] if len(values) == 2 else targets
