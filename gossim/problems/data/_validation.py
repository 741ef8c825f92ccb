"""Hold out samples: stratified splits, and the validation split used to select hyperparameters."""

from __future__ import annotations

import math
from typing import Annotated, Any, Literal

import numpy as np
from pydantic import PlainValidator

from ...errors import InputError
from ...schema.fields import Positive
from ...schema.violations import rule_error
from ..stratified import stratified_split
from ..task import Task

NAMES = ("validation", "valid", "val", "dev")
"""Common names of the validation split."""

RULE = (
    "must be a fraction above 0 and below 1, an integer number of samples, or `own` to use the data's validation split"
)


def is_validation(value: Any) -> bool:
    return value in (None, "own") or (type(value) is int and value > 0) or (isinstance(value, float) and 0 < value < 1)


def _check(value: Any) -> Any:
    if not is_validation(value):
        raise rule_error(RULE)
    return value


Validation = Annotated[Any, PlainValidator(_check, json_schema_input_type=Positive | Literal["own"] | None)]


def held_out_count(requested: float, samples: int) -> int:
    """Convert a fraction (rounding up) or a count to a number of samples. Raises InputError if none would remain."""
    count = requested if isinstance(requested, int) else max(1, math.ceil(round(requested * samples, 6)))
    if count >= samples:
        raise InputError(f"problem.data.validation = {requested}: leaves none of the {samples:,} samples to train on")
    return count


def held_out_mask(requested: float, targets: np.ndarray, task: Task) -> np.ndarray:
    """Return a boolean mask of the training samples to hold out. It does not depend on the seed.

    Classification data is stratified by class. For tokens, the last sequences are held out, because adjacent parts of a
    text are correlated.
    """
    samples, count = len(targets), held_out_count(requested, len(targets))
    if task == "tokens":
        return np.arange(samples) >= samples - count
    labels = targets if task == "classification" else np.zeros(samples)
    return np.isin(np.arange(samples), stratified_split(labels, (count - 0.5) / samples, seed=1)[1])
