"""Progression of diabetes after a year."""

from __future__ import annotations

from typing import ClassVar, Literal

import numpy as np

from ._table import TableSpec


class Diabetes(TableSpec):
    """Diabetes, from scikit-learn: 442 patients with ten features each; the target is disease progression.

    Progression is measured after one year. gossim holds out 20% of the samples for testing, and trains on the
    other 353. It splits them with scikit-learn's `train_test_split(random_state=0)`.
    """

    columns: ClassVar[tuple[str, ...]] = ("age", "sex", "bmi", "bp", "s1", "s2", "s3", "s4", "s5", "s6")
    train_samples: ClassVar[int] = 353
    name: Literal["diabetes"] = "diabetes"

    def read(self) -> tuple[np.ndarray, np.ndarray]:
        from sklearn.datasets import load_diabetes

        x, y = load_diabetes(return_X_y=True)
        return x, y
