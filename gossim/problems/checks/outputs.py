"""Check that a model's outputs in eval mode are those of a plain PyTorch loop, however the samples are batched."""

from __future__ import annotations

import math
from operator import itemgetter

import torch

from ...base.errors import InputError
from ..gradients.rounding import confirmed
from ..gradients.supervised import SupervisedProblem
from ..gradients.trial import TRIAL_SAMPLES
from ..sampling.samples import map_inputs
from ..tolerance import is_close
from .torch_loop import TorchLoop

LARGE_MODEL = 2**24
LARGE_PRODUCT = 2**28
"""The number of parameters, trainable or frozen, from which a pass is costly; and the same times the batch size."""

LARGE_SAMPLE_BYTES = 2**18
LARGE_BATCH_BYTES = 2**23
"""The activations of one sample, and those of a minibatch, from which a pass is costly."""

CHECKED_OUTPUTS = 2**22
"""The maximum number of output elements that a check holds, unless two samples have more."""

PIECE = 7
"""The size of the first small batch whose outputs are compared with those of one large batch. The next ones double."""

LOSS_TOLERANCE = 0.02
"""How much a model's own loss may depend on the batching, relatively. An auxiliary loss of experts does a little."""

LAMBDA_HINT = (
    "if a lambda uses layers, make it a method, because in a copy of the model it still uses the original layers"
)
"""A hint about a cause that is hard to find: `copy.deepcopy` copies neither a function nor its closure."""


def is_large(problem: SupervisedProblem) -> bool:
    """Return whether a pass of the model is costly, so that it is checked with fewer points and samples."""
    parameters = sum(parameter.numel() for parameter in problem.network.parameters())
    if parameters >= LARGE_MODEL or parameters * problem.largest_batch >= LARGE_PRODUCT:
        return True

    traits = problem.choice.traits
    sample_bytes = max(traits.kept_bytes, traits.forward_bytes) // TRIAL_SAMPLES
    return sample_bytes >= LARGE_SAMPLE_BYTES or sample_bytes * problem.largest_batch >= LARGE_BATCH_BYTES


def affordable_samples(problem: SupervisedProblem) -> int:
    """Return the number of samples whose outputs a check may hold at once."""
    return max(2, CHECKED_OUTPUTS // problem.objective.convention.outputs)


def check_outputs(loop: TorchLoop, points: list[torch.Tensor]) -> None:
    """Raise InputError if, at one of these parameters, the outputs depend on the batch or differ from the loop's."""
    if loop.problem.objective.convention.is_opaque:
        return
    with loop.problem.objective.full_precision():  # autocast would exceed the tolerances
        if reason := confirmed(loop, lambda plain, _: _mismatch(plain, points)):
            raise InputError(f"problem.model: {reason}")


def _mismatch(loop: TorchLoop, points: list[torch.Tensor]) -> str | None:
    problem = loop.problem
    count = 2 if is_large(problem) else max(2, min(problem.chunk, affordable_samples(problem)))
    inputs, targets = problem.samples.read(problem.samples.test, slice(count))

    spans = _pieces(len(targets))
    if problem.samples.batches:  # they cannot be sliced, and are always evaluated at the loader's batch size
        small_batches = [(inputs, targets)]
    else:
        small_batches = [(map_inputs(itemgetter(span), inputs), targets[span]) for span in spans]

    for x in (point.to(problem.dtype) for point in points):
        statistics = problem.statistics(x)
        whole, *chunks = problem.predictions(x, statistics, [(inputs, targets), *small_batches])
        joined = torch.cat([chunk.outputs.flatten() for chunk in chunks])  # `squeeze` drops the axis of one sample
        is_per_sample = whole.outputs.shape[:1] == (len(targets),) and len(joined) == whole.outputs.numel()
        if is_per_sample and not _are_close(problem, whole.outputs, joined.view(whole.outputs.shape)):
            return (
                "in eval mode its outputs for a sample depend on the other samples that are evaluated with it, so that "
                "the losses would depend on the evaluation batch size (use GroupNorm or BatchNorm)"
            )

        if not _are_close(problem, loop.predict(x, inputs, targets).outputs, whole.outputs):
            return (
                "its outputs in eval mode differ from those in a plain PyTorch loop; a dropout or BatchNorm layer "
                f"may be referenced in two places; {LAMBDA_HINT}"
            )

        if whole.loss is not None and not _is_same_loss(problem.mean_loss([whole]), problem.mean_loss(chunks)):
            return (
                "the loss that it returns is not the mean over the labels of a batch, so the reported losses would "
                "depend on the evaluation batch size; return the mean, or name a custom function in problem.loss"
            )
    return None


def _pieces(count: int) -> list[slice]:
    """Divide this many samples into small batches."""
    size = PIECE if count > PIECE else 1
    spans = []
    first = 0
    while first < count:
        spans.append(slice(first, first + size))
        first += size
        size *= 2
    return spans


def _are_close(problem: SupervisedProblem, expected: torch.Tensor, actual: torch.Tensor) -> bool:
    """Return whether outputs are equal except for rounding. Each target of a regression has its own scale."""
    if problem.samples.task == "regression" and expected.dim() == 2:
        return all(map(is_close, expected.unbind(-1), actual.unbind(-1)))
    return is_close(expected, actual)


def _is_same_loss(whole: float | None, chunked: float | None) -> bool:
    if whole is None or chunked is None or not math.isfinite(whole):
        return True
    return math.isclose(whole, chunked, rel_tol=LOSS_TOLERANCE, abs_tol=1e-6)
