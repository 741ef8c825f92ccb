"""What the numeric plane measures at a probe."""

from __future__ import annotations

import math
from collections.abc import Sequence

import numpy as np
import torch

from ..errors import Diverged
from ..problems.metrics import Measure
from ..problems.problem import Problem
from ..settings import ProbeSettings, Settings
from ..sim.state.probe_stats import ProbeStats
from ..tables.probe_rows import Measurements, Observations


class Recorder:
    """Measures probed rows and adds them to `observed`; `probe` says what else is measured.

    The own models of the workers `scored` get the measures `scores`.
    """

    def __init__(
        self,
        problem: Problem,
        observed: Observations,
        probe: ProbeSettings,
        scored: Sequence[int] = (),
        scores: dict[str, Measure] | None = None,
    ):
        self.problem = problem
        self.observed = observed
        self.probe, self.scored, self.scores = probe, set(scored), scores or {}

    @classmethod
    def of(cls, problem: Problem, observed: Observations, arm: Settings, seed: int) -> Recorder:
        return cls(problem, observed, arm.probe, arm.probe.scored_workers(arm.workers, seed), arm.custom_measures)

    def measure(self, rows: torch.Tensor, stats: ProbeStats) -> None:
        """Record a probe of `rows`. Raises Diverged, and records nothing, if the measurements are not finite."""
        self.observed.add(stats, self.measured(rows, stats))

    def measured(self, rows: torch.Tensor, stats: ProbeStats) -> Measurements:
        """Measure `rows`, `(workers, dim)`, or `(workers + 1, dim)` with a server's.

        These are the distances from the mean of the workers that are up, each with its share, and the losses of this
        mean or of the server's parameters. Raises Diverged if they are not finite.
        """
        present = stats.participants
        # Offsets from the first row, so that equal rows have a distance of exactly 0, whatever their number.
        first = rows[present[0]].double()
        model = rows[-1] if stats.served else None
        rows = rows[: len(stats.by_worker.steps)]
        offsets = rows.to(torch.float64, copy=True).sub_(first)
        among = offsets if len(present) == len(rows) else offsets[present]
        if stats.counts_for is None:
            drift = among.mean(dim=0)
        else:
            drift = torch.tensor(stats.shares, dtype=among.dtype, device=among.device) @ among
        mean = first + drift
        offsets.sub_(drift)  # in place, as above: with many rows, a copy takes longer than the arithmetic
        distances = torch.linalg.vector_norm(offsets, dim=1).tolist()
        losses = self.problem.losses(mean.to(rows.dtype) if model is None else model)
        if losses.diverged or not all(map(math.isfinite, distances)):
            raise Diverged(stats.time_s, stats.gradient_steps)
        measured = Measurements(distances, losses.columns())
        if self.probe.gradient_gap:
            measured = measured._replace(gaps=self._gaps(rows, mean.to(rows.dtype), stats))
        if self.probe.layers:
            measured = measured._replace(layers=self._layers(offsets[present]))
        scored = sorted(self.scored.intersection(present)) if self.scored else []
        if own := {m: self.problem.own_losses(rows[m].clone(), m).columns() for m in scored}:
            measured = measured._replace(losses=losses.columns() | self._over_workers(own), own_models=[*own.items()])
        return measured

    def _over_workers(self, own: dict[int, dict[str, float | None]]) -> dict[str, float]:
        """Return the mean of each score over the workers, and over the worst tenth of them, rounded up."""
        found = {}
        for column, measure in self.scores.items():
            values = np.array([scores[column] for scores in own.values()], dtype=float)
            found[f"own_{column}"] = float(values.mean())
            if measure.better:
                sign = 1 if measure.better == "lower" else -1  # NaN sorts last, as the worst
                found[f"worst_{column}"] = sign * float(np.sort(sign * values)[-math.ceil(len(values) / 10) :].mean())
        return found

    def _gaps(self, rows: torch.Tensor, mean: torch.Tensor, stats: ProbeStats) -> list[tuple[float, float]]:
        """Return ‖∇L^m(x_m) − ∇L^m(x̄)‖ and ‖∇L^m(x̄)‖ on each worker's next minibatch.

        Gradients depend only on (seed, worker, step), so the worker's own gradient on the same minibatch is not
        affected.
        """
        present = stats.participants
        steps = [stats.by_worker.gradients[worker] for worker in present]
        # Two calls with the same shape, so that equal parameters have equal gradients, to the bit.
        own = self.problem.gradients(rows[present], present, steps).double()
        common = self.problem.gradients(mean.expand(len(present), -1).contiguous(), present, steps).double()
        gaps, norms = (torch.linalg.vector_norm(g, dim=1).tolist() for g in (own - common, common))
        return list(zip(gaps, norms, strict=True))

    def _layers(self, offsets: torch.Tensor) -> dict[str, float]:
        """Return the mean over workers of the norm of each part of `offsets` from the mean, `(workers, dim)`."""
        layers = self.problem.layers
        parts = offsets.split(list(layers.values()), dim=1)
        distances = [float(torch.linalg.vector_norm(part, dim=1).mean()) for part in parts]
        return dict(zip(layers, distances, strict=True))
