"""Build a `Problem` from the `problem` section of a scenario."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import torch

from ..base.errors import InputError
from .checks.check import check_gradients as check_gradients
from .closed_form import AverageProblem, NoiseProblem, QuadraticProblem
from .data import load_data, worker_indices
from .data._precision import require_float32_precision
from .data._targets import IGNORED
from .device import device_named as device_named
from .device import is_gpu, repeatable
from .gradients.method import Choice
from .gradients.supervised import SupervisedProblem
from .labels import label_cautions, renumbering
from .model_file import ShapeMismatchError
from .models._formula import Formula
from .models.average import Average
from .models.noise import Noise
from .models.objective import Objective
from .models.quadratic import Quadratic
from .objective_problem import ObjectiveProblem
from .point_precision import float32_warnings
from .points import Points
from .problem import Problem
from .sampling.minibatches import Reshuffled, Sampling
from .sampling.samples import Samples
from .settings import ProblemSettings
from .starts import require_start_size

DTYPES = {"float32": torch.float32, "float64": torch.float64, "tf32": torch.float32}
"""The storage dtype for each `dtype` of a scenario. TF32 arithmetic is enabled by `device.repeatable`."""


def check_partitions(settings: ProblemSettings, workers: int, seeds: Iterable[int]) -> None:
    """Raise InputError if, for one of the seeds, the data cannot be partitioned among the workers."""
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
    choice: Choice | None = None,
    may_replay: bool = True,
) -> Problem:
    """Build a problem.

    Args:
        settings: The `problem` section of a scenario.
        workers: The number of workers.
        seed: Determines the initial parameters, the partition and the minibatches.
        dtype: A key of `DTYPES`.
        device: The device on which to compute.
        like: A problem with the same settings, whose samples and gradient method are reused. A custom model must have
            the same seed in both.
        choice: How gradients are computed, if an earlier build has determined it. This skips the trial gradients.
        may_replay: Whether a GPU may replay gradients as CUDA graphs, which changes only their speed.

    Raises:
        InputError: If the model and the data are incompatible.
    """
    spec = settings.model
    torch_dtype = DTYPES[dtype]
    if isinstance(spec, Formula):
        return _formula_problem(spec, settings.batch_sizes(workers), seed, torch_dtype, device, settings.given_start())

    assert settings.data is not None
    settings.require_samples()
    autocast = getattr(torch, settings.autocast) if settings.autocast else None
    if autocast and torch_dtype == torch.float64:
        raise InputError(f"problem.autocast = {settings.autocast}: has no effect on float64; set dtype: float32")

    # Samples do not depend on the seed, so problems that run together share one copy on the device.
    if isinstance(like, SupervisedProblem):
        samples = like.samples
    else:
        if torch_dtype == torch.float32:
            require_float32_precision(f"problem.data = {settings.data.name}", load_data(settings.data))
        samples = Samples(settings.labelled_data(is_gpu(device)), torch_dtype, device)
        samples.measure_on(dict(settings.evaluate))
        if spec.known:
            samples.limit_labels()

    order: Sampling = Reshuffled(settings.reshuffle_every) if settings.reshuffle_every else settings.sampling
    if settings.batch_size == "all":
        order = "in_order"
    sampling = settings.batch_sizes(workers, seed), order

    objective = settings.loss_function(), settings.measured_metrics
    ignored = getattr(objective[0], "ignored", None)
    if ignored not in (None, IGNORED) and samples.original_labels:
        rule = "the labels of a file are renumbered; pass the data as arrays instead"
        raise InputError(f"problem.loss: ignore_index = {ignored} cannot be applied, because {rule}")

    assigned = worker_indices(settings.data, workers, seed)
    try:
        with repeatable(device, "float32"):  # its trial gradients are compared with tolerances that TF32 would exceed
            problem = SupervisedProblem(
                spec, samples, *objective, assigned, sampling, seed, choice, autocast, settings.start_from, may_replay
            )
    except ShapeMismatchError as error:
        data = settings.labelled_data()
        if not data.class_names:
            raise
        raise InputError(
            f"{error}; {renumbering(data)}, and the model is built for {data.classes} classes. To keep the classes of "
            "the file, use a custom model with a fixed number of outputs"
        ) from None

    if isinstance(like, SupervisedProblem):  # or each seed of a group would have its own copies of the model
        problem.method = like.method

    require_start_size(settings, workers, problem.dim)
    if settings.metrics and (samples.batches or not (problem.objective.convention.is_standard and problem.loss.known)):
        _require_defined_metrics(problem)
    problem.l2 = settings.l2
    problem.has_test_split = settings.data.has_test_split
    return problem


def _require_defined_metrics(problem: SupervisedProblem) -> None:
    x = problem.initial()
    statistics = problem.norms.initial(x) if problem.norms else ()
    (prediction,) = problem.predictions(x, statistics, [problem.samples.read(problem.samples.test, slice(2))])
    for name in problem.metric_names.values():
        if problem.objective.for_metric(name, prediction) is None:
            rule = "is not defined for the outputs of this model and its targets"
            if prediction.returned is not None:
                rule += "; a custom metric f(outputs, targets) gets all outputs, as the loss does"
            if problem.objective.convention.is_ragged:
                rule = "needs targets of the same shape in all batches; pad them to one length, or remove this metric"
            raise InputError(f"problem.metrics = {name}: {rule}")


def cautions(settings: ProblemSettings, problem: Problem, workers: int, seed: int) -> list[str]:
    """Return warnings about labels and points that a built problem does not use exactly as they were given.

    Raises:
        InputError: If its dtype cannot tell the points of the workers apart.
    """
    warnings = []
    if isinstance(problem, SupervisedProblem):
        functions = [settings.loss or "", *(metric.name for metric in settings.measured_metrics)]
        convention = problem.objective.convention
        if not convention.form:
            warnings += label_cautions(settings.labelled_data(), convention.outputs, functions)
        if hasattr(problem.network, "training_step") and not (settings.loss or settings.step):
            step = '"step": lambda model, batch: model.training_step(batch, 0)'
            warnings.append(f"problem.model: its `training_step` is not used; to train it, write `{step}`")
        if problem.choice.traits.in_float16:
            warnings.append(
                "problem: computes in float16 without loss scaling, so small gradients become 0; use bfloat16, as "
                "with `problem.autocast: bfloat16`"
            )

    if problem.dtype == torch.float32:
        warnings += float32_warnings(settings, problem.dim, workers, seed)
    return warnings


def _formula_problem(
    spec: Formula, batch_sizes: Sequence[int], seed: int, dtype: torch.dtype, device: torch.device, start: Points | None
) -> Problem:
    """Build the problem of a model without data, for one worker per batch size. By default, the workers start at 0."""
    workers = len(batch_sizes)
    match spec:
        case Average():
            assert start is not None
            return AverageProblem(start.rows(workers, seed), seed, dtype, device)
        case Noise():
            return NoiseProblem(spec, workers, seed, dtype, device).starting_at(start, workers, seed)
        case Quadratic():
            return QuadraticProblem(spec, batch_sizes, workers, seed, dtype, device).starting_at(start, workers, seed)
        case Objective():
            problem = ObjectiveProblem(spec, workers, seed, dtype, device).starting_at(start, workers, seed)
            problem.check()
            return problem
    raise TypeError(f"the model '{spec.name}' has no problem class")
