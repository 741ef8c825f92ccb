"""Hold out samples: stratified splits, and the validation split used to select hyperparameters."""

from __future__ import annotations

import math
from typing import Annotated, Any, Literal

import numpy as np
from pydantic import PlainValidator

from ...base.errors import InputError
from ...base.validation.fields import Positive
from ...base.validation.violations import rule_error
from ..task import Task

NAMES = ("validation", "valid", "val", "dev")
"""Common names of the validation split."""

RULE = (
    "must be a fraction above 0 and below 1, an integer number of samples, or `own` to use the data's validation split"
)


FOR_TRIALS = "trials"
"""The value with which trials hold out `TRIAL_SHARE` of the training samples, although an epoch still counts all."""

TRIAL_SHARE = 0.2


def is_validation(value: Any) -> bool:
    if value in (None, "own", FOR_TRIALS):
        return True
    return (type(value) is int and value > 0) or (isinstance(value, float) and 0 < value < 1)


def _check(value: Any) -> Any:
    if not is_validation(value):
        raise rule_error(RULE)
    return value


Validation = Annotated[Any, PlainValidator(_check, json_schema_input_type=Positive | Literal["own", "trials"] | None)]


def held_out_count(requested: Any, samples: int) -> int:
    """Convert a fraction (rounding up) or a count to a number of samples. Raises InputError if none would remain."""
    if requested == FOR_TRIALS:
        requested = TRIAL_SHARE
    count = requested if isinstance(requested, int) else max(1, math.ceil(round(requested * samples, 6)))
    if count >= samples:
        raise InputError(f"problem.data.validation = {requested}: leaves none of the {samples:,} samples to train on")
    return count


def held_out(requested: float, targets: np.ndarray, task: Task) -> tuple[slice | np.ndarray, slice | np.ndarray]:
    """Return the training samples to keep and those to hold out, in their order. They do not depend on the seed.

    Classification data is stratified by class. For tokens, the last sequences are held out, because adjacent parts of a
    text are correlated.
    """
    samples = len(targets)
    count = held_out_count(requested, len(targets))
    if task == "tokens":
        return slice(samples - count), slice(samples - count, samples)
    labels = targets if task == "classification" else np.zeros(samples)
    kept, held = stratified_split(labels, (count - 0.5) / samples, seed=1)
    return np.sort(kept), np.sort(held)


def stratified_split(labels: np.ndarray, test_share: float, seed: int) -> tuple[np.ndarray, np.ndarray]:
    """Return exactly the split of `sklearn.model_selection.train_test_split(stratify=labels)`.

    This avoids importing scikit-learn, which takes about a second. The split is part of the definition of a data set,
    so it must never change. Source: scikit-learn, StratifiedShuffleSplit.

    Args:
        labels: The class of each sample, `(n,)`.
        test_share: The fraction of the samples to hold out.
        seed: scikit-learn's `random_state`.

    Returns:
        The indices of the training samples and of the test samples, each shuffled.
    """
    random = np.random.RandomState(seed)
    test_size = math.ceil(test_share * len(labels))
    _, classes, counts = np.unique(labels, return_inverse=True, return_counts=True)
    members = np.split(np.argsort(classes, kind="stable"), np.cumsum(counts)[:-1])
    train_counts = _apportion(counts, len(labels) - test_size, random)
    test_counts = _apportion(counts - train_counts, test_size, random)
    train = []
    test = []
    for indices, train_count, test_count in zip(members, train_counts, test_counts, strict=True):
        shuffled = indices[random.permutation(len(indices))]
        train.append(shuffled[:train_count])
        test.append(shuffled[train_count : train_count + test_count])
    return random.permutation(np.concatenate(train)), random.permutation(np.concatenate(test))


def _apportion(counts: np.ndarray, total: int, random: np.random.RandomState) -> np.ndarray:
    """Apportion `total` among the classes in proportion to `counts`, by largest remainder with random ties."""
    exact = counts / counts.sum() * total
    shares = np.floor(exact)
    missing = int(total - shares.sum())
    rest = exact - shares
    for value in np.unique(rest)[::-1]:
        if not missing:
            break
        (tied,) = np.where(rest == value)
        chosen = random.choice(tied, size=min(len(tied), missing), replace=False)
        shares[chosen] += 1
        missing -= len(chosen)
    return shares.astype(int)
