"""Find out how a model takes a batch and what it returns, by calling it on two samples."""

from __future__ import annotations

import inspect
import math
import warnings
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from itertools import combinations, islice, product
from typing import Any

import torch
from torch import nn

from ...base.errors import CachedDrawsError, InputError, error_line
from ...base.process.call_cache import warn_once
from ...base.process.copies import COPIES
from ...base.process.global_rng import seeded
from ..data import Dataset
from ..device import is_gpu
from ..sampling.samples import IGNORED, Inputs, Samples, main_input, map_inputs
from ..scoring.losses import CustomLoss, Loss, Step
from ..tolerance import is_close
from .generators import reject_cached_draws
from .layers import OnOneDevice, cast_floats, in_eval_mode
from .lazy import forward_call_error
from .objective import Convention, Objective, field_of, fields_of, outputs_in, tensors_in
from .wrapping import without_wrapping

MAX_DTYPE_TRIALS = 10
"""The most subsets of each size that are tried, among the integer keys of a dictionary sample."""

USUAL_OUTPUTS = ("logits", "loss", "past_key_values")
"""The outputs that no loss misses. The last is the cache with which a language model generates text."""

COMPARED_SAMPLES = 16
"""The number of samples whose labels are compared with their inputs, to detect a missing or a repeated shift."""


@torch.no_grad()
def find_convention(
    network: nn.Module, samples: Samples, loss: Loss, is_built_in: bool = False, batch_size: int = 2
) -> Convention:
    """Return the convention of a model. One that `is_built_in` is made for gossim's class numbers and shapes.

    Raises:
        InputError: Unless the loss accepts the model's outputs. The message says if they need the `batch_size`.
    """
    try:
        return _convention_on(network, samples, loss, is_built_in, *samples.read(samples.test, slice(2)))
    except CachedDrawsError:  # only the first call reveals it
        raise
    except InputError as error:
        # The first error is raised outside the handler of the second, which would replace its context.
        works_in_training = False
        with suppress(InputError):
            _convention_on(network, samples, loss, is_built_in, *samples.read(samples.train, slice(batch_size)))
            works_in_training = True
        if not works_in_training or batch_size == 2:
            raise
        raise InputError(
            f"problem: the model and its loss work on {batch_size} training samples, but not on two test samples; "
            "probes use other batch sizes, so take the size from the input, as in `x.view(len(x), -1)`"
        ) from error


def _convention_on(
    network: nn.Module,
    samples: Samples,
    loss: Loss,
    is_built_in: bool,
    inputs: Inputs,
    targets: torch.Tensor,
    unwraps: bool = True,
) -> Convention:
    """Return the convention for one batch. If it `unwraps`, the loss gets only the `logits` of an output object."""
    if isinstance(loss, Step):
        return _of_step(network, samples, loss, inputs, targets)

    with in_eval_mode(network):
        convention, returned = _first_accepted(samples.narrow_inputs, network, samples, inputs, targets)
        convention = without_wrapping(convention, network, samples, inputs, targets)
        outputs: Any = outputs_in(returned) if unwraps else None
        misfit = _misfit(returned, outputs, samples, targets)
        has_loss = convention.takes_labels and _has_loss(returned)
        if not (misfit or has_loss or is_built_in):
            misfit = _ambiguous_class_axis(outputs, loss, convention.is_ragged)
        if misfit and not _leaves_shapes_to(loss, outputs, samples, has_loss):
            raise InputError(misfit)
        shifts = has_loss and samples.task == "tokens" and _ignores_first_label(network, convention, inputs, targets)

    # In train mode, a model may need int64 to augment its inputs, or return the outputs of auxiliary heads.
    in_training = None
    if convention.dtypes or isinstance(loss, CustomLoss):
        try:
            accepted, in_training = _first_accepted(convention.dtypes, network, samples, inputs, targets)
            convention = convention._replace(dtypes=accepted.dtypes)
        except CachedDrawsError:
            raise
        except InputError:  # the dtype is not the cause, and the check of the gradients names the true one
            pass

    is_opaque = not isinstance(outputs, torch.Tensor)
    lacks_logits = in_training is not None and outputs_in(in_training) is None
    if lacks_logits and not is_opaque and isinstance(loss, CustomLoss):  # a model's own loss needs no logits
        raise InputError(
            f"problem.model: returns a {type(in_training).__name__} only in train mode; return the same outputs in "
            "eval mode, or compute the loss in `problem.step`, a function of the model and the batch"
        )
    convention = convention._replace(drops_outputs=not is_opaque and any(map(_has_more, (returned, in_training))))
    convention = convention._replace(has_loss=has_loss, shifts=shifts, is_standard=not misfit, is_opaque=is_opaque)
    convention = convention._replace(outputs=1 if is_opaque else math.prod(outputs.shape[1:]))

    if misfit or isinstance(loss, CustomLoss):
        as_given = convention if is_built_in and not misfit else _with_given_targets(convention, samples)
        aligned = Objective(loss, convention).aligned(targets)
        passed = returned if is_opaque else outputs
        try:
            with warnings.catch_warnings():
                warnings.filterwarnings("ignore", "Using a non-tuple sequence")  # a tensor is indexed with a key
                convention = _accepted_by(loss.for_any_shape(), convention, as_given, passed, aligned)
        except InputError as error:
            if isinstance(loss, CustomLoss) and passed is not returned and not isinstance(error, CachedDrawsError):
                with suppress(InputError):  # the loss may expect all outputs, as in a plain loop
                    return _convention_on(network, samples, loss, is_built_in, inputs, targets, unwraps=False)
            raise (error if isinstance(loss, CustomLoss) else InputError(misfit)) from None
        with torch.enable_grad(), seeded(0, samples.device):
            copied = passed if is_opaque else passed.clone()
            value = loss.for_any_shape()(copied, convention.given(aligned, passed).clone())
        _check_other_parameters("problem.loss", value, network)

    if samples.task == "tokens" and (isinstance(inputs, dict) or outputs is not returned):
        _check_alignment(samples, convention, loss)
    return convention


def _for_batches(convention: Convention, samples: Samples) -> Convention:
    if samples.batches is None:
        return convention
    return convention._replace(is_collated=True, is_ragged=-1 in samples.batches.target_shape)


def _of_step(network: nn.Module, samples: Samples, step: Step, inputs: Inputs, targets: torch.Tensor) -> Convention:
    convention = Convention(is_scalar=True, is_standard=False, is_opaque=True, form=samples.form)
    convention = _for_batches(convention, samples)
    location = f"problem.step = {step.name!r}"
    try:
        with in_eval_mode(network), torch.enable_grad(), seeded(0, samples.device):
            value = Objective(step, convention).mean(network, map_inputs(torch.clone, inputs), targets)
    except InputError:
        raise
    except Exception as error:  # user code may raise anything
        raise InputError(f"{location}: cannot be computed: {error_line(error)}") from None
    if _parameters_of(value).isdisjoint(network.parameters()):
        raise InputError(f"{location}: its result does not depend on its first argument, which is the worker's model")
    _check_other_parameters(location, value, network)
    return convention


def _check_other_parameters(location: str, value: torch.Tensor, network: nn.Module) -> None:
    """Reject a loss that depends on parameters which no worker trains, such as those of the script's own module."""
    if not _parameters_of(value) <= set(network.parameters()):
        raise InputError(
            f"{location}: depends on trainable parameters that are not in the worker's copy of the model, and would "
            "not be trained; take them from the first argument of `problem.step`, or freeze them if they are constants"
        )


def _parameters_of(value: torch.Tensor) -> set[nn.Parameter]:
    """Return the parameters to which a backward pass would give gradients, without running one."""
    nodes = {value.grad_fn}
    waiting = [value.grad_fn]
    while waiting:
        following = {node for node, _ in getattr(waiting.pop(), "next_functions", ())} - nodes
        nodes |= following
        waiting += following
    leaves = (getattr(node, "variable", None) for node in nodes)
    return {leaf for leaf in leaves if isinstance(leaf, nn.Parameter)}


def _leaves_shapes_to(loss: Loss, outputs: Any, samples: Samples, has_loss: bool) -> bool:
    """Return whether a call of the loss decides if it accepts outputs that do not have the standard shape."""
    is_custom = isinstance(loss, CustomLoss)
    if not isinstance(outputs, torch.Tensor) or has_loss:
        return is_custom
    takes_indices = loss.for_any_shape().ignored is not None and samples.task != "regression"
    lacks_classes = takes_indices and (outputs.dim() < 2 or outputs.shape[1] < samples.least_outputs)
    return outputs.is_floating_point() and not lacks_classes  # two samples may not have the largest label


def _with_given_targets(convention: Convention, samples: Samples) -> Convention:
    form = samples.form
    if form is None or form.dtype.kind not in "fiub":  # names have no tensor
        return convention
    return convention._replace(form=form, labels=samples.original_labels)


def _accepted_by(
    loss: CustomLoss, standard: Convention, as_given: Convention, outputs: Any, targets: torch.Tensor
) -> Convention:
    """Return the convention with which a loss gets its targets. Raises InputError if a call of it fails.

    They reach it as the user gave them. The exception is a standard loss: one per sample, or a plain mean with a
    `reduction`, on standard outputs. It gets classes that are numbered from 0, or a matrix of regression targets.
    """

    def returns_scalar(convention: Convention, on_cpu: bool = False) -> bool:
        given = convention.given(targets, outputs)
        arguments = (outputs.cpu(), given.cpu()) if on_cpu else (outputs, given)
        return reject_cached_draws(f"problem.loss = {loss.name!r}: it", lambda: loss.returns_scalar(*arguments))

    is_plain_mean = loss.reduction == "mean" and loss.class_weights is None and loss.name in COPIES
    if standard.is_standard and (is_plain_mean or loss.reduction in (None, "none")):
        try:
            with warnings.catch_warnings(action="ignore"):  # about shapes that it will not get
                # On CUDA, a label out of range fails an assertion, after which the process cannot use the GPU.
                is_scalar = returns_scalar(standard, on_cpu=bool(as_given.labels))
            if is_plain_mean or not is_scalar:
                return standard._replace(is_scalar=is_scalar)
        except CachedDrawsError:
            raise
        except InputError:
            pass
    return as_given._replace(is_scalar=returns_scalar(as_given))


def count_logits(build: Callable[[], nn.Module], data: Dataset, may_use_gpu: bool) -> int:
    """Return the number of logits that a model returns per sample, or 0 if it returns none.

    A custom model may work in only one precision, or only on a GPU, so each is tried if the run `may_use_gpu`.

    Raises:
        InputError: If the model never accepts the samples.
    """
    devices = [torch.device("cpu")]
    if may_use_gpu and torch.cuda.is_available():
        devices.append(torch.device("cuda"))

    errors: list[InputError] = []
    for device, dtype in product(devices, (torch.float32, torch.float64)):
        network = build()
        try:
            return _count_logits(cast_floats(network.to(device), dtype), Samples(data, dtype, device))
        except CachedDrawsError:
            raise
        except InputError as error:
            errors.append(error)
    raise errors[0]


@torch.no_grad()
def _count_logits(network: nn.Module, samples: Samples) -> int:
    with in_eval_mode(network):
        _, returned = _first_accepted(samples.narrow_inputs, network, samples, *samples.read(samples.test, slice(2)))
    outputs = outputs_in(returned)
    if isinstance(outputs, torch.Tensor) and outputs.dim() == 2:
        return outputs.shape[1]
    return 0


def _candidates(network: nn.Module, inputs: Inputs) -> list[Convention]:
    """Return the conventions that the signature of `forward` allows, the most likely one first."""
    if not isinstance(inputs, dict):
        return [Convention()]

    if isinstance(network, OnOneDevice):
        network = network.module
    try:
        parameters = inspect.signature(network.forward).parameters
    except (TypeError, ValueError):  # a traced module has no signature
        return [Convention("keywords")]

    if "labels" in parameters:
        return [Convention("keywords", takes_labels=True)]
    if any(parameter.kind is parameter.VAR_KEYWORD for parameter in parameters.values()):
        return [Convention("keywords", takes_labels=True), Convention("keywords")]
    if len(parameters) == 1 and not inputs.keys() & parameters.keys():
        return [Convention("whole"), *([Convention("value")] if len(inputs) == 1 else [])]
    return [Convention("keywords")]


def _first_accepted(
    narrow: Collection[tuple[str, str]], network: nn.Module, samples: Samples, inputs: Inputs, targets: torch.Tensor
) -> tuple[Convention, Any]:
    """Return the first convention with which the model accepts a batch, and what it returned."""
    # A model gets integers as the user gave them. Only those that it rejects, as `nn.Embedding` does bytes, are int64.
    for count in range(len(narrow), 0, -1):
        for dtypes in islice(combinations(sorted(narrow), count), MAX_DTYPE_TRIALS):
            try:
                with warnings.catch_warnings():
                    warnings.filterwarnings("error", "indexing with dtype torch.uint8")  # bytes would act as a mask
                    return _accepted_with(dtypes, network, samples, inputs, targets)
            except CachedDrawsError:
                raise
            except InputError:
                continue
    return _accepted_with((), network, samples, inputs, targets)


def _accepted_with(
    dtypes: tuple[tuple[str, str], ...], network: nn.Module, samples: Samples, inputs: Inputs, targets: torch.Tensor
) -> tuple[Convention, Any]:
    errors: list[Exception] = []
    for candidate in _candidates(network, inputs):
        convention = _for_batches(candidate._replace(dtypes=dtypes), samples)
        try:
            return convention, reject_cached_draws(
                "problem.model: the model",
                lambda: convention.call(network, map_inputs(torch.clone, inputs), targets),  # noqa: B023
            )
        except CachedDrawsError:
            raise
        except Exception as error:  # a custom model may raise anything
            errors.append(error)
            if convention.takes_labels and not isinstance(error, TypeError):  # it does take labels, but not these
                break

    if is_gpu(samples.device):
        raise InputError(f"problem.model: fails on the GPU: {error_line(errors[0])}") from errors[0]
    if samples.batches:
        remedy = "to call it in another way, use `problem.step`"
        raise InputError(f"problem.model: does not accept the collated inputs: {error_line(errors[0])}; {remedy}")
    if isinstance(inputs, dict):
        shapes = ", ".join(f"{name} {tuple(value.shape[1:])}" for name, value in (inputs | {"labels": targets}).items())
        raise InputError(f"problem.model: does not accept samples with the keys {shapes}: {error_line(errors[0])}")
    raise forward_call_error(samples.shape, samples.integer_inputs, errors[0])


def _misfit(returned: Any, outputs: Any, samples: Samples, targets: torch.Tensor) -> str:
    """Say how the outputs differ from the standard shape. More logits than labels fit, as in a large vocabulary."""
    if not isinstance(outputs, torch.Tensor):
        keys = f" with {', '.join(map(str, returned))}" if isinstance(returned, Mapping) else ""
        return (
            f"problem.model: returns a {type(returned).__name__}{keys}, not a tensor of logits or an object with "
            "the attribute or key 'logits'; set `problem.loss` to a function of the outputs and the targets, or "
            "compute the loss in `problem.step`, a function of the model and the batch"
        )

    count = len(targets)
    is_regression = samples.task == "regression"
    *leading, least = targets.shape if is_regression else (*targets.shape, samples.least_outputs)
    width = outputs.shape[-1] if outputs.dim() else 0
    fits = list(outputs.shape[:-1]) == leading and (width == least if is_regression else width >= least)
    if not fits or not outputs.is_floating_point():
        return (
            f"problem.model: returns {outputs.dtype} of shape {tuple(outputs.shape)} for {count} samples, "
            f"not {(*leading, least)} {'numbers' if is_regression else 'logits'}"
        )
    return ""


def _ambiguous_class_axis(outputs: torch.Tensor, loss: Loss, is_ragged: bool) -> str:
    """Like `_misfit`, for a sequence with as many positions as classes. Warns if the loss does not settle the axis."""
    if outputs.dim() != 3 or outputs.shape[1] != outputs.shape[2]:
        return ""
    if isinstance(loss, CustomLoss) and loss.ignored is not None:
        return "PyTorch's loss takes the classes from dimension 1"
    if is_ragged:  # a batch of another length fails if the axis is the wrong one
        return ""
    readers = "the built-in metrics take" if isinstance(loss, CustomLoss) else "gossim's cross-entropy takes"
    warn_once(
        f"problem.model: its outputs have as many positions as classes, and {readers} the classes from the last "
        "dimension; if they are in dimension 1, as for nn.CrossEntropyLoss, return `outputs.transpose(1, 2)`"
    )
    return ""


def _has_more(returned: Any) -> bool:
    """Return whether an output object has tensors besides its logits and its loss."""
    others = [value for name, value in fields_of(returned).items() if name not in USUAL_OUTPUTS]
    return any(True for _ in tensors_in(others))


def _has_loss(returned: Any) -> bool:
    loss = field_of(returned, "loss")
    if loss is not None and not (isinstance(loss, torch.Tensor) and loss.dim() == 0):
        kind = f"tensor of shape {tuple(loss.shape)}" if isinstance(loss, torch.Tensor) else type(loss).__name__
        raise InputError(f"problem.model: returns a {kind} as its loss, not the mean over the batch as a scalar tensor")
    return loss is not None


def _ignores_first_label(network: nn.Module, convention: Convention, inputs: Inputs, targets: torch.Tensor) -> bool:
    """Return whether the model's loss is the same with only the first label of each sequence as without any label."""

    def loss(first: int) -> torch.Tensor:
        labels = torch.full_like(targets, IGNORED)
        labels[:, 0] = first
        value: torch.Tensor = field_of(convention.call(network, map_inputs(torch.clone, inputs), labels), "loss")
        return value

    try:
        with_first = loss(0)
        return bool(with_first.isnan()) or is_close(with_first, loss(IGNORED))
    except Exception as error:  # a custom model may raise anything
        raise InputError(
            f"problem.model: its loss must ignore labels of {IGNORED}, as cross_entropy does: {error_line(error)}"
        ) from None


def _check_alignment(samples: Samples, convention: Convention, loss: Loss) -> None:
    """Reject labels that nothing shifts, and warn about labels that would be shifted twice."""
    inputs, labels = samples.read(samples.train, slice(COMPARED_SAMPLES))
    tokens = main_input(inputs)
    if getattr(tokens, "shape", None) != labels.shape or tokens.is_floating_point():
        return

    if _agree(labels, tokens):
        if not (convention.has_loss or isinstance(loss, CustomLoss)):
            raise InputError(
                "problem.data: the targets equal the inputs and nothing shifts them, so the model would learn to copy "
                "its input. Use dictionary samples with input_ids and labels and a model that returns its loss, or "
                "shift the targets: (tokens[:-1], tokens[1:])"
            )
    elif convention.shifts and _agree(labels[:, :-1], tokens[:, 1:]):
        warn_once(
            "problem.data: the labels are already the next tokens, and the model shifts them again, so it learns to "
            "predict two tokens ahead; use labels that equal input_ids"
        )


def _agree(labels: torch.Tensor, tokens: torch.Tensor) -> bool:
    scored = labels != IGNORED
    return bool(scored.any()) and torch.equal(labels[scored], tokens[scored])
