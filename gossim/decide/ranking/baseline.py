"""Score a trivial predictor on the measure of a target, to show what reaching that target means."""

from __future__ import annotations

import math

import numpy as np

from ...analysis.dataset import load_dataset
from ...analysis.target import is_higher_better
from ...formatting import format_3_digits
from ...problems.data import Dataset
from ...problems.data._targets import IGNORED
from ...problems.scoring.metrics import of_mean_model
from ...scenario.scenario import Scenario

PSEUDO_COUNT = 0.05
"""This is added to every count, so that a label which training never shows has a finite loss."""


def trivial_baseline(scenario: Scenario) -> str:
    """Say what a trivial predictor scores on the target's measure and samples, or nothing if none is known.

    None is known for a custom loss or metric, for a target on training data, and for data that are read on demand.
    """
    from ...problems.sampling.samples import evenly_spaced  # imports torch

    arm = next(iter(scenario.arms.values()))
    problem = arm.problem
    target = scenario.target
    if not (target and problem and problem.data) or problem.loss not in (None, "cross_entropy", "mse"):
        return ""
    part, _, metric = of_mean_model(target.measure).partition("_")
    data = load_dataset(arm)
    if part == "train" or part not in data.splits or data.in_files:
        return ""
    x, y = data.splits[part]
    samples = evenly_spaced(len(y), min(len(y), getattr(problem.evaluate, f"{part}_samples") or len(y)))
    predictor, scores = trivial_scores(data, np.asarray(x[samples]), np.asarray(y[samples]))
    if metric not in scores:
        return ""
    if metric == "accuracy" and data.task == "classification":
        predictor = "Always predicting the most frequent class"
    value = scores[metric]
    text = f"{predictor} gives {format_3_digits(value)}"
    is_beaten = target.goal > value if is_higher_better(scenario, target.measure) else target.goal < value
    return f"{text}." if is_beaten else f"{text}, so this target does not need a trained model."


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

    known = train_y != IGNORED
    rows = int(max(train_x.max(), x.max())) + 1
    counts = csr_array((np.ones(known.sum()), (train_x[known], train_y[known])), shape=(rows, classes))
    inputs = x[y != IGNORED]
    labels = y[y != IGNORED]
    totals = counts.sum(axis=1)[inputs] + PSEUDO_COUNT * classes
    loss = -float(np.log((counts[inputs, labels] + PSEUDO_COUNT) / totals).mean())
    accuracy = float(np.mean(counts.argmax(axis=1)[inputs] == labels))
    return {"loss": loss, "perplexity": math.exp(loss), "accuracy": accuracy}
