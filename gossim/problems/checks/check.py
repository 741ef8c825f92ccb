"""Check before a run that gossim trains a model exactly as a plain PyTorch loop would, and reject it otherwise.

A second module from the same factory is run in a plain loop (`problems.checks.torch_loop`). All of gossim's methods for
gradients and outputs must agree with it: at the initial parameters, near them and far from them, and on several
minibatches. Only behaviour is checked, so a model may keep state that does not affect any result.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial

import torch
from torch import nn

from ...errors import InputError, error_line
from ...process.global_rng import GLOBAL_RNG_LOCK
from ..counter_random import normals
from ..device import repeatable
from ..gradients.generators import generator_moved_by
from ..gradients.layers import require_supported_layers
from ..gradients.rounding import Case, batching_mismatch, confirmed, mismatched_layer
from ..gradients.supervised import SupervisedProblem
from ..gradients.unbatched import not_always_reached
from ..problem import Problem
from ..tolerance import is_close
from .torch_loop import TorchLoop
from .user_functions import check_functions

FAR = 100.0
"""Factor by which the far parameters are larger than those near the initial ones."""

HUGE = 1e20
"""The corresponding factor for parameters that are so large that any clamp would change them."""


STATELESS_RULE = "a gradient may depend only on the parameters, the samples, and PyTorch's generator in train mode"

LAMBDA_HINT = (
    "if a lambda uses layers, make it a method, because in a copy of the model it still uses the original layers"
)
"""A hint about a cause that is hard to find: `copy.deepcopy` copies neither a function nor its closure."""


def check_gradients(problem: Problem) -> None:
    """Raise InputError unless all methods of computing gradients agree.

    Batched and unbatched gradients must agree. With custom code, they must also agree with a plain PyTorch loop.
    """
    with GLOBAL_RNG_LOCK, repeatable(problem.device, "float32"):  # TF32 would exceed the tolerances
        try:
            if isinstance(problem, SupervisedProblem) and not problem.known:
                check_functions(problem)
                _check_custom_model(problem)
                problem.losses(problem.initial())  # so that a faulty custom metric fails before the run
            elif isinstance(problem, SupervisedProblem) and problem.unbatched:  # there is no second method to compare
                problem.gradient(problem.initial(), 0, 0)
            else:
                x = problem.initial()
                _check_gradients(problem, [Case(x, 0, 0), Case(x, 0, 1)])
        except InputError:
            raise
        except Exception as error:  # a custom model may raise anything
            raise InputError(f"problem: the gradient cannot be computed: {error_line(error)}") from None


def unused_parameters(problem: Problem) -> list[str]:
    """Return the parameters that the loss does not depend on. PyTorch's optimizers do not change them."""
    if not isinstance(problem, SupervisedProblem) or problem.known:
        return []
    loop = TorchLoop(problem)
    loop.gradient(Case(problem.initial(), 0, 0))
    return sorted(loop.unreached())


def _check_custom_model(problem: SupervisedProblem) -> None:
    loop = TorchLoop(problem)
    _check_factory(problem, loop)
    _check_repeatable(problem, TorchLoop(problem))
    cases, gradients, missing = [], [], []
    for case in _test_cases(problem):
        try:
            gradient = loop.gradient(case)
        except Exception:
            if case.far:
                continue
            raise
        cases.append(case)
        gradients.append(gradient)
        missing.append(loop.unreached())
    for unreached in missing[1:]:
        if unreached != missing[0]:
            raise InputError(not_always_reached(unreached ^ missing[0]))
    # At the far parameters, cancellation makes float32 gradients too inaccurate to compare.
    cases = [case for case in cases if not case.far or problem.dtype == torch.float64]

    def against_loop(plain: TorchLoop, strict: bool) -> str | None:
        converted = [case._replace(x=case.x.to(plain.problem.dtype)) for case in cases]
        expected = gradients[: len(cases)] if plain is loop else map(plain.gradient, converted)
        return mismatched_layer(plain.problem, converted, expected, strict)

    _reject_layer(confirmed(loop, against_loop), "that of a plain PyTorch loop")
    _check_gradients(problem, cases)
    if reason := confirmed(loop, lambda plain, _: _output_mismatch(plain, [case.x for case in cases[:2]])):
        raise InputError(f"problem.model: {reason}")


def _check_repeatable(problem: SupervisedProblem, loop: TorchLoop) -> None:
    """Reject a model that modifies its parameters, or whose gradient or outputs depend on earlier calls."""
    first, *others = _test_cases(problem)
    inputs = problem.samples.central(problem.samples.test_x[:8])
    if drawn := generator_moved_by(lambda: loop.gradient(first)):
        raise InputError(f"problem.model: draws random numbers from {drawn}'s global generator; {STATELESS_RULE}")
    if drawn := generator_moved_by(lambda: loop.outputs(first.x, inputs)):
        raise InputError(f"problem.model: in eval mode it draws from {drawn}'s global generator, or seeds it")
    require_supported_layers(loop.network)  # again, because a forward pass may register hooks
    before = loop.gradient(first), loop.outputs(first.x, inputs)
    for case in [*others, first._replace(x=HUGE * others[0].x)]:
        for call in (partial(loop.gradient, case), partial(loop.outputs, case.x, inputs)):
            with suppress(Exception):  # the model may fail at extreme parameters
                call()
            if name := loop.changed_parameter(case.x):
                raise InputError(
                    f"problem.model: writes into its parameter '{name}' when it is called; {STATELESS_RULE}"
                )
    if not problem.is_repetition(before[0], loop.gradient(first)):
        raise InputError(f"problem.model: its gradient changes from call to call; {STATELESS_RULE}")
    if not problem.is_repetition(before[1], loop.outputs(first.x, inputs)):
        raise InputError("problem.model: in eval mode its outputs for the same samples change from call to call")


def _test_cases(problem: SupervisedProblem) -> list[Case]:
    x, last = problem.initial(), problem.workers - 1
    drawn = normals(torch.tensor([1], device=x.device), problem.dim, x.dtype)[0]
    nearby = x + drawn * (0.1 * float(x.std(correction=0)) + 0.01)
    return [Case(x, 0, 0), Case(nearby, last, 1), Case(nearby, 0, 0), Case(FAR * nearby, 0, 2, far=True)]


def _check_factory(problem: SupervisedProblem, loop: TorchLoop) -> None:
    """Reject a factory that returns the same layers twice, or different initial parameters for the same seed."""
    first, second = _named_tensors(problem.network), _named_tensors(loop.network)
    shared = {id(tensor) for tensor in first.values()} & {id(tensor) for tensor in second.values()}
    if shared or set(problem.network.modules()) & set(loop.network.modules()):
        raise InputError("problem.model: its factory returns the same layers at every call; it must create new ones")
    # Iterate over the first, because only the second has BatchNorm's running statistics.
    for name, tensor in first.items():
        if name not in second or not torch.equal(tensor.nan_to_num(), second[name].nan_to_num()):
            raise InputError(
                f"problem.model: two calls of its factory with the same seed differ in '{name}'; it must use the "
                "global generator of PyTorch, NumPy or Python, or a seeded generator"
            )


def _named_tensors(network: nn.Module) -> dict[str, torch.Tensor]:
    return {
        **dict(network.named_parameters(remove_duplicate=False)),
        **dict(network.named_buffers(remove_duplicate=False)),
    }


def _check_gradients(problem: Problem, cases: list[Case]) -> None:
    """Reject a model whose gradient is not the same when it is repeated, or computed together with others."""
    x, workers, steps, _ = zip(*cases, strict=True)
    rows = torch.stack(x)
    first = problem.gradient(rows[0], workers[0], steps[0])
    layer = confirmed(problem, lambda compared, strict: batching_mismatch(compared, cases, strict))
    problem.descend(rows, workers, steps, 1.0, 0.0)
    unchanged = ((rows == torch.stack(x)) | rows.isnan()).all()
    if not (unchanged and problem.is_repetition(first, problem.gradient(x[0], workers[0], steps[0]))):
        raise InputError(f"problem.model: its gradient changes from call to call; {STATELESS_RULE}")
    _reject_layer(layer, "the same when batched with other workers")


def _reject_layer(name: str | None, wanted: str) -> None:
    if name is not None:
        raise InputError(
            f"problem.model: the gradient of '{name}' is not {wanted}, or changes from call to call; it may depend "
            f"only on the parameters and the samples; {LAMBDA_HINT}"
        )


def _are_outputs_close(problem: SupervisedProblem, expected: torch.Tensor, actual: torch.Tensor) -> bool:
    """Return whether outputs are equal except for rounding. Each target of a regression has its own scale."""
    if problem.samples.task == "regression":
        return all(map(is_close, expected.unbind(-1), actual.unbind(-1)))
    return is_close(expected, actual)


def _output_mismatch(loop: TorchLoop, points: list[torch.Tensor]) -> str | None:
    """Return an error message if outputs in eval mode depend on the batch or differ from the plain loop's, or None."""
    problem = loop.problem
    inputs = problem.samples.test_x[: problem.chunk]
    before = inputs.clone()
    for x in (point.to(problem.dtype) for point in points):
        statistics = problem.statistics(x)
        sizes = problem.chunk, 7
        whole, pieces = (torch.cat(list(problem.outputs(x, statistics, inputs, chunk))) for chunk in sizes)
        if not _are_outputs_close(problem, whole, pieces):
            return (
                "in eval mode its outputs for a sample depend on the other samples that are evaluated with it, so that "
                "the losses would depend on the evaluation batch size (use GroupNorm or BatchNorm)"
            )
        if not _are_outputs_close(problem, loop.outputs(x, problem.samples.central(inputs)), whole):
            return (
                "its outputs in eval mode differ from those in a plain PyTorch loop; a dropout or BatchNorm layer "
                f"may be referenced in two places; {LAMBDA_HINT}"
            )
    if not torch.equal(inputs, before):
        raise InputError("problem.model: modifies its input samples in place")
    return None


def fingerprint(problem: Problem) -> torch.Tensor | None:
    """Return a gradient and some outputs at the initial parameters, or None if no custom code is involved.

    They must be the same after a run as before it. This detects state that has an effect only after many calls.
    """
    if not isinstance(problem, SupervisedProblem) or problem.known:
        return None
    x = problem.initial()
    statistics = problem.norms.initial(x) if problem.norms else ()
    (outputs,) = problem.outputs(x, statistics, problem.samples.test_x[:2], 2)
    return torch.cat([problem.gradient(x, 0, 0), outputs.flatten()])
