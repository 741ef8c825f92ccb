"""Score a trivial predictor, to show what reaching a target means and whether a model has learned."""

from __future__ import annotations

import math

import numpy as np

from ...problems.data import Dataset
from ...problems.data._targets import IGNORED
from ...problems.settings import DEFAULT_LOSS
from ...scenario.arm import Arm

PSEUDO_COUNT = 0.05
"""This is added to every count, so that a label which training never shows has a finite loss."""


def constant_scores(arm: Arm) -> dict[str, float] | None:
    """Return the scores of the best constant prediction by column of `probes`, or None if they are unknown."""
    data = scorable_data(arm)
    if data is None or data.task == "tokens":
        return None
    by_part = {"train": trivial_scores(data, data.train_x, data.train_y), "test": held_out_scores(arm, data, "test")}
    return {
        f"{part}_{metric}": scores[metric]
        for part, (_, scores) in by_part.items()
        for metric in ("loss", "accuracy")
        if math.isfinite(scores.get(metric, math.nan))
    }


def scorable_data(arm: Arm) -> Dataset | None:
    """Return the data of an arm, unless they are read on demand or its loss is not that of `trivial_scores`."""
    problem = arm.problem
    if not (problem and problem.data) or problem.step:
        return None
    data = problem.labelled_data(may_use_gpu=arm.device != "cpu")
    return None if data.in_files or problem.loss not in (None, DEFAULT_LOSS[data.task]) else data


def held_out_scores(arm: Arm, data: Dataset, part: str) -> tuple[str, dict[str, float]]:
    """Return the `trivial_scores` on the samples of a held-out split that the arm's probes score."""
    from ...problems.sampling.samples import evenly_spaced  # imports torch

    assert arm.problem is not None
    x, y = data.splits[part]
    samples = evenly_spaced(len(y), min(len(y), getattr(arm.problem.evaluate, f"{part}_samples") or len(y)))
    return trivial_scores(data, np.asarray(x[samples]), np.asarray(y[samples]))


def trivial_scores(data: Dataset, x: np.ndarray, y: np.ndarray) -> tuple[str, dict[str, float]]:
    """Fit a trivial predictor to the training split. Return its description, and its scores on `x` and `y`."""
    if data.task == "regression":
        mse = float(np.mean((y - data.train_y.mean(axis=0)) ** 2))
        return "Predicting the mean", {"loss": mse, "rmse": math.sqrt(mse)}
    if data.task == "tokens" and data.integer_inputs and not x.dtype.names and x.shape == y.shape:
        return "Counting pairs of tokens", _counting(data.train_x, data.train_y, x, y, data.classes)
    scores = _counting(np.zeros_like(data.train_y), data.train_y, np.zeros_like(y), y, data.classes)
    return "Predicting by the frequency of the classes", scores


def _counting(train_x: np.ndarray, train_y: np.ndarray, x: np.ndarray, y: np.ndarray, classes: int) -> dict[str, float]:
    """Predict each label from how often it came with the same integer input in training."""
    from scipy.sparse import csr_array  # slow to import

    classes = max(classes, int(max(train_y.max(), y.max())) + 1)  # a custom model may keep labels with gaps
    known = train_y != IGNORED
    rows = int(max(train_x.max(), x.max())) + 1
    counts = csr_array((np.ones(known.sum()), (train_x[known], train_y[known])), shape=(rows, classes))
    inputs = x[y != IGNORED]
    labels = y[y != IGNORED]
    if not labels.size:
        return {}
    totals = counts.sum(axis=1)[inputs] + PSEUDO_COUNT * classes
    loss = -float(np.log((counts[inputs, labels] + PSEUDO_COUNT) / totals).mean())
    accuracy = float(np.mean(counts.argmax(axis=1)[inputs] == labels))
    return {"loss": loss, "perplexity": math.exp(loss), "accuracy": accuracy}
