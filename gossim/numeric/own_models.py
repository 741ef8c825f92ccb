"""Score the models that the workers hold at a probe. Imports no torch."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from ..problems.scoring.metrics import Measure, part_of
from ..tables.probe_rows import Row
from ..timing.state.probe_stats import ProbeStats
from .arrays import Array, Rows, stacked

if TYPE_CHECKING:
    from ..problems.data._loaders import Site

Scores = dict[str, Any]
"""Losses and metrics, by column."""


class OwnModels:
    """The model of each worker that takes part: its parameters or a server's, with its own BatchNorm statistics.

    Args:
        problem: Computes the scores.
        rows: The parameters of the workers, `(workers, dim)`.
        model: The model that the probe scores: their mean, or a server's.
        distances: The distance of each worker from the mean.

    Attributes:
        sites: The workers, if each has its own test set. They are then scored on their own samples.
        holders: The workers that hold a model. A single worker with the data of all sites stands for all of them.
    """

    def __init__(self, problem: Any, rows: Rows, model: Array, distances: Sequence[float], stats: ProbeStats):
        self.sites: Sequence[Site] = getattr(problem, "sites", ())
        self._is_pooled = len(rows) == 1 < len(self.sites)
        self.holders = stats.participants
        if self._is_pooled:
            self.holders = list(range(len(self.sites)))
        elif self.sites:  # a client has the server's model, even if it sits out the last round
            self.holders = sorted({*stats.participants, *stats.sitting_out})

        self._problem = problem
        self._rows = rows
        self._model = model
        self._distances = distances
        self._is_served = stats.served
        self._have_own_statistics = getattr(problem, "has_own_statistics", False)
        self._on_all_parts: dict[int, Scores] = {}
        self._on_own_test_set: dict[int, Scores] = {}

    @property
    def differ(self) -> bool:
        """Whether some of them are not the model that the probe scores."""
        return not all(map(self._holds_scored_model, self.holders))

    def _holds_scored_model(self, worker: int) -> bool:
        has_its_parameters = self._is_pooled or self._is_served or not self._distances[worker]
        return has_its_parameters and not self._have_own_statistics

    def _score(self, worker: int, part: str | None = None) -> Scores:
        x = self._model if self._is_served else stacked(self._rows[worker])
        scores: Scores = self._problem.local_losses(x, worker, part).columns()
        return scores

    def _scores_on(self, worker: int, part: str) -> Scores:
        known = self._on_own_test_set.get(worker) if part == "test" else None
        return known or self._on_all_parts.get(worker) or self._score(worker, part)

    def score_on_all_parts(self, workers: Sequence[int]) -> dict[int, Scores]:
        """Return the scores of these workers' models on each split, and on their share of the training samples."""
        self._on_all_parts = {worker: self._score(worker) for worker in workers}
        return self._on_all_parts

    def summary(self, measures: Mapping[str, Measure]) -> dict[str, float]:
        """Return the mean of each score of `score_on_all_parts`, and that over the worst tenth (rounded up)."""
        summary = {}
        for column, measure in measures.items():
            weights = self._weights(list(self._on_all_parts), part_of(column))
            values = np.array([self._on_all_parts[worker][column] for worker in weights], dtype=float)
            summary[f"own_{column}"] = _weighted_mean(values, weights)
            if measure.better and weights:
                sign = 1 if measure.better == "lower" else -1  # NaN sorts last, as the worst
                worst_count = math.ceil(len(values) / 10)
                worst = np.sort(sign * values)[-worst_count:]
                summary[f"worst_{column}"] = sign * float(worst.mean())
        return summary

    def site_rows(self) -> list[Row]:
        """Return the row of each site, with the scores of both models on its test set. One that is down holds none."""
        holders = set(self.holders)
        table = []
        for worker, losses in enumerate(self._problem.site_losses(self._model)):
            common = {name: value for name, value in losses.columns().items() if name.startswith("test_")}
            if worker not in holders:
                own = {}
            elif self._holds_scored_model(worker):
                own = common
            else:
                own = self._scores_on(worker, "test")
            self._on_own_test_set[worker] = own

            site = self.sites[worker]
            sizes = {"site": site.name, "train_samples": site.train_samples, "test_samples": site.test_samples}
            table.append(sizes | common | {f"own_{name}": own.get(name) for name in common})
        return table

    def mean_scores(self, workers: Sequence[int], part: str) -> dict[str, float]:
        """Return the number of these `workers`, and the finite means of their scores on one split."""
        weights = self._weights(workers, part)
        if self._is_pooled and part != "test":
            weights = {0: 1}
        scores = [self._scores_on(worker, part) for worker in weights]

        means: dict[str, float] = {"workers": len(workers)}
        if self._have_own_statistics:
            means["own_statistics"] = 1
        for name, value in next(iter(scores), {}).items():
            if name.startswith(f"{part}_") and value is not None:
                means[name] = _weighted_mean(np.array([each[name] for each in scores], dtype=float), weights)
        return {name: mean for name, mean in means.items() if math.isfinite(mean)}

    def _weights(self, workers: Sequence[int], part: str | None) -> dict[int, int]:
        """Weigh sites by their samples in a split, so that a common model has its usual loss. Omit those with none."""
        is_by_site = part in ("test", "validation") and any(site.size_of(part) for site in self.sites)
        if part is None or not is_by_site:
            return dict.fromkeys(workers, 1)
        sizes = {worker: self.sites[worker].size_of(part) for worker in workers}
        return {worker: size for worker, size in sizes.items() if size}


def _weighted_mean(values: np.ndarray, weights: Mapping[int, int]) -> float:
    return float(np.average(values, weights=list(weights.values()))) if weights else math.nan
