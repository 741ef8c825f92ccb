"""Fuel consumption of cars."""

from __future__ import annotations

from typing import ClassVar, Literal

import numpy as np

from ._table import TableSpec


class AutoMPG(TableSpec):
    """Auto MPG, from mlxtend: 392 cars with seven features each; the target is miles per gallon.

    gossim holds out 20% of the samples for testing, and trains on the other 313. It splits them with scikit-learn's
    `train_test_split(random_state=0)`.
    """

    columns: ClassVar[tuple[str, ...]] = (
        "cylinders",
        "displacement",
        "horsepower",
        "weight",
        "acceleration",
        "model_year",
        "origin",
    )
    train_samples: ClassVar[int] = 313
    name: Literal["autompg"] = "autompg"

    def read(self) -> tuple[np.ndarray, np.ndarray]:
        from mlxtend.data import autompg_data

        x, y = autompg_data()
        return x[:, : len(self.columns)], y  # the last column, the name of the car, is empty here
