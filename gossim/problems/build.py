"""Builds a problem with gradients from its description."""

from __future__ import annotations

from collections.abc import Iterable

import torch

from .checks.check import check_gradients as check_gradients
from .data import load_data, worker_indices
from .data._precision import require_float32_precision
from .device import device_named as device_named
from .device import repeatable
from .gradients.supervised import Method, SupervisedProblem
from .models.noise import Noise
from .models.quadratic import Quadratic
from .problem import NoiseProblem, Problem, QuadraticProblem
from .samples import Samples
from .settings import ProblemSettings

DTYPES = {"float32": torch.float32, "float64": torch.float64, "tf32": torch.float32}
"""The type in which numbers are stored; `device.repeatable` sets how products are rounded."""


def check_partitions(settings: ProblemSettings, workers: int, seeds: Iterable[int]) -> None:
    """Raise InputError if, for one of the seeds, the data cannot be divided among the workers."""
    if settings.data is not None:
        for seed in seeds:
            worker_indices(settings.data, workers, seed)


def build(
    settings: ProblemSettings,
    workers: int,
    seed: int,
    dtype: str,
    device: torch.device,
    like: Problem | None = None,
    method: Method | None = None,
) -> Problem:
    """Build the problem for `workers` workers and a seed. Raises InputError if model and data do not fit.

    A problem `like` it, with the same settings, lends its samples. A known `method` saves the trial gradients.
    """
    spec, kind = settings.model, DTYPES[dtype]
    if isinstance(spec, Noise):
        return NoiseProblem(spec, workers, seed, kind, device)
    if isinstance(spec, Quadratic):
        return QuadraticProblem(spec, settings.batch_sizes(workers), workers, seed, kind, device)
    assert settings.data is not None
    settings.require_samples()
    if isinstance(like, SupervisedProblem):
        samples = like.samples
    else:
        data = load_data(settings.data)
        if kind == torch.float32:
            require_float32_precision(f"problem.data = {settings.data.name}", data)
        samples = Samples(data, settings.data.crop, kind, device)
        samples.measure_on(dict(settings.evaluate))
    drawing = settings.batch_sizes(workers), settings.sampling
    learning = settings.loss_function(), settings.measured_metrics
    assigned = worker_indices(settings.data, workers, seed)
    with repeatable(device, "float32"):  # its trial gradients are compared with tolerances that TF32 would exceed
        return SupervisedProblem(spec, samples, *learning, assigned, drawing, seed, method)
