"""The task types of data sets."""

from __future__ import annotations

from typing import Literal

Task = Literal["classification", "regression", "tokens"]
"""The kind of target: a class label, real values, or a label at each position of a sequence, such as the next token."""
