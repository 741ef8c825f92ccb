"""One linear layer."""

from __future__ import annotations

from typing import Literal

from .logistic import Logistic


class Linear(Logistic):
    """Linear regression: one linear layer on the flattened sample. With class labels, this model equals `logistic`."""

    name: Literal["linear"] = "linear"  # type: ignore[assignment]
