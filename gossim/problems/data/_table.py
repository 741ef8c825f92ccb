"""Base class of the tabular regression data sets that ship with a dependency."""

from __future__ import annotations

from typing import ClassVar

import numpy as np

from ..task import Task
from ._arrays import from_arrays
from ._base import DataSpec
from ._columns import standardize_columns
from ._dataset import Dataset


class TableSpec(DataSpec):
    """A tabular regression data set. Subclasses implement `read`, which returns the inputs and the targets.

    The test split is 20% of the samples, from scikit-learn's `train_test_split` with `random_state=0`.
    """

    task: ClassVar[Task] = "regression"
    classes: ClassVar[int] = 0
    outputs: ClassVar[int] = 1
    columns: ClassVar[tuple[str, ...]]
    standardize: bool = False

    def read(self) -> tuple[np.ndarray, np.ndarray]:
        raise NotImplementedError

    @property
    def shape(self) -> tuple[int, ...]:
        return (len(self.columns),)

    def load(self) -> Dataset:
        location = f"problem.data = {self.name}"
        data = self.hold_out(from_arrays(location, self.read(), None, "regression"))
        return standardize_columns(location, data, list(self.columns)) if self.standardize else data
