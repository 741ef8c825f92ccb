"""A split with the classes in proportion, the same as scikit-learn's, without importing it, which takes a second."""

from __future__ import annotations

import math

import numpy as np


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
    held_out = math.ceil(test_share * len(labels))
    _, classes, counts = np.unique(labels, return_inverse=True, return_counts=True)
    members = np.split(np.argsort(classes, kind="stable"), np.cumsum(counts)[:-1])
    train_counts = _shares(counts, len(labels) - held_out, random)
    test_counts = _shares(counts - train_counts, held_out, random)
    train, test = [], []
    for indices, train_count, test_count in zip(members, train_counts, test_counts, strict=True):
        shuffled = indices[random.permutation(len(indices))]
        train.append(shuffled[:train_count])
        test.append(shuffled[train_count : train_count + test_count])
    return random.permutation(np.concatenate(train)), random.permutation(np.concatenate(test))


def _shares(counts: np.ndarray, total: int, random: np.random.RandomState) -> np.ndarray:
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
