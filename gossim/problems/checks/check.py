"""Check that gossim trains a network exactly as torch's own training loop does. If not, it is refused before anything
runs.

A second network from the same factory is trained as torch's users do it (`problems.checks.torch_loop`). All of
gossim's ways to compute gradients and outputs must agree with it: at the initial parameters, near them and far away,
and on several minibatches. Only behaviour counts: a network may keep whatever changes no number.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial

import torch
from torch import nn

from ...errors import InputError, error_line
from ...process.global_rng import PROCESS
from ..counter_random import normals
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
"""The same for parameters that any clamp would change."""


STATELESS = "a gradient must follow from parameters and samples alone, and from torch's generator in train mode"

LAMBDA = "if a lambda uses layers, make it a method, because in a copy of the network it uses those of the original"
"""A cause that one would not guess. `copy.deepcopy` copies neither a function nor what it refers to."""


def check_gradients(problem: Problem) -> None:
    """Raise InputError unless gradients are the same, however they are computed.

    One at a time and many at once must agree. For your own network, they must also agree with torch's own loop.
    """
    with PROCESS:
        try:
            if isinstance(problem, SupervisedProblem) and not problem.known:
                check_functions(problem)
                _check_network(problem)
                problem.losses(problem.initial())  # computes your own metrics once before anything is written
            else:
                x = problem.initial()
                _check_gradients(problem, [Case(x, 0, 0), Case(x, 0, 1)])
        except InputError:
            raise
        except Exception as error:  # a user's network may do anything
            raise InputError(f"problem: the gradient cannot be computed: {error_line(error)}") from None


def unused_parameters(problem: Problem) -> list[str]:
    """Return the parameters that the loss does not depend on. torch's optimizers do not change them."""
    if not isinstance(problem, SupervisedProblem) or problem.known:
        return []
    loop = TorchLoop(problem)
    loop.gradient(Case(problem.initial(), 0, 0))
    return sorted(loop.unreached())


def _check_network(problem: SupervisedProblem) -> None:
    loop = TorchLoop(problem)
    _check_same(problem, loop)
    _check_repeatable(problem, TorchLoop(problem))
    cases, gradients, missing = [], [], []
    for case in _cases(problem):
        try:
            gradient = loop.gradient(case)
        except Exception:
            if case.far:
                continue
            raise
        cases.append(case)
        gradients.append(gradient)
        missing.append(loop.unreached())
    for some in missing[1:]:
        if some != missing[0]:
            raise InputError(not_always_reached(some ^ missing[0]))
    cases = [case for case in cases if not case.far or problem.dtype == torch.float64]  # float32 sums cancel out there

    def against_loop(plain: TorchLoop, strict: bool) -> str | None:
        converted = [case._replace(x=case.x.to(plain.problem.dtype)) for case in cases]
        expected = gradients[: len(cases)] if plain is loop else map(plain.gradient, converted)
        return mismatched_layer(plain.problem, converted, expected, strict)

    _reject_layer(confirmed(loop, against_loop), "that of torch's own training loop")
    _check_gradients(problem, cases)
    if reason := confirmed(loop, lambda plain, _: _output_mismatch(plain, [case.x for case in cases[:2]])):
        raise InputError(f"problem.model: {reason}")


def _check_repeatable(problem: SupervisedProblem, loop: TorchLoop) -> None:
    """Refuse a network that changes its parameters, or whose gradient or outputs depend on earlier calls."""
    first, *others = _cases(problem)
    inputs = problem.samples.central(problem.samples.test_x[:8])
    if drawn := generator_moved_by(lambda: loop.gradient(first)):
        raise InputError(f"problem.model: draws random numbers from {drawn}'s global generator; {STATELESS}")
    if drawn := generator_moved_by(lambda: loop.outputs(first.x, inputs)):
        raise InputError(f"problem.model: in eval mode it draws from {drawn}'s global generator, or seeds it")
    require_supported_layers(loop.network)  # again, because it may register hooks as it is called
    before = loop.gradient(first), loop.outputs(first.x, inputs)
    for case in [*others, first._replace(x=HUGE * others[0].x)]:
        for call in (partial(loop.gradient, case), partial(loop.outputs, case.x, inputs)):
            with suppress(Exception):  # it may be unable to compute there
                call()
            if name := loop.changed_parameter(case.x):
                raise InputError(f"problem.model: writes into its parameter '{name}' as it is called; {STATELESS}")
    if not problem.is_repetition(before[0], loop.gradient(first)):
        raise InputError(f"problem.model: its gradient changes from call to call; {STATELESS}")
    if not problem.is_repetition(before[1], loop.outputs(first.x, inputs)):
        raise InputError("problem.model: in eval mode its outputs for the same samples change from call to call")


def _cases(problem: SupervisedProblem) -> list[Case]:
    x, last = problem.initial(), problem.workers - 1
    drawn = normals(torch.tensor([1], device=x.device), problem.dim, x.dtype)[0]
    beside = x + drawn * (0.1 * float(x.std(correction=0)) + 0.01)
    return [Case(x, 0, 0), Case(beside, last, 1), Case(beside, 0, 0), Case(FAR * beside, 0, 2, far=True)]


def _check_same(problem: SupervisedProblem, loop: TorchLoop) -> None:
    """Refuse a factory that returns the same network twice, or different initial parameters for the same seed."""
    own, other = _tensors(problem.network), _tensors(loop.network)
    shared = {id(tensor) for tensor in own.values()} & {id(tensor) for tensor in other.values()}
    if shared or set(problem.network.modules()) & set(loop.network.modules()):
        raise InputError("problem.model: its factory returns the same layers at every call; it must create new ones")
    # Only the network of the loop has the running statistics of BatchNorm.
    for name, tensor in own.items():
        if name not in other or not torch.equal(tensor.nan_to_num(), other[name].nan_to_num()):
            raise InputError(
                f"problem.model: two calls of its factory with one seed differ in '{name}'; it must draw from torch's, "
                "numpy's or Python's global generator, or from one with a seed"
            )


def _tensors(network: nn.Module) -> dict[str, torch.Tensor]:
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
        raise InputError(f"problem.model: its gradient changes from call to call; {STATELESS}")
    _reject_layer(layer, "the same for several workers at once")


def _reject_layer(name: str | None, wanted: str) -> None:
    if name is not None:
        raise InputError(
            f"problem.model: the gradient of '{name}' is not {wanted}, or changes from call to call; it must follow "
            f"from parameters and samples alone; {LAMBDA}"
        )


def _close_outputs(problem: SupervisedProblem, expected: torch.Tensor, found: torch.Tensor) -> bool:
    """Return whether outputs are equal except for rounding. Each target of a regression has its own scale."""
    if problem.samples.task == "regression":
        return all(map(is_close, expected.unbind(-1), found.unbind(-1)))
    return is_close(expected, found)


def _output_mismatch(loop: TorchLoop, points: list[torch.Tensor]) -> str | None:
    """Return why the outputs in eval mode are not those of the model by itself, one sample at a time, or None."""
    problem = loop.problem
    inputs = problem.samples.test_x[: problem.chunk]
    before = inputs.clone()
    for x in (point.to(problem.dtype) for point in points):
        statistics = problem.statistics(x)
        sizes = problem.chunk, 7
        whole, pieces = (torch.cat(list(problem.outputs(x, statistics, inputs, chunk))) for chunk in sizes)
        if not _close_outputs(problem, whole, pieces):
            return (
                "in eval mode its outputs for a sample depend on the other samples that are evaluated with it, so that "
                "the losses would depend on how many these are (normalise by GroupNorm or BatchNorm)"
            )
        if not _close_outputs(problem, loop.outputs(x, problem.samples.central(inputs)), whole):
            return (
                "its outputs in eval mode are not those of the network by itself; a layer with dropout or BatchNorm "
                f"may be kept in two places; {LAMBDA}"
            )
    if not torch.equal(inputs, before):
        raise InputError("problem.model: it changes the samples that it is given")
    return None


def fingerprint(problem: Problem) -> torch.Tensor | None:
    """Return a gradient and some outputs at the initial parameters, if code of yours takes part.

    They must be the same after a run as before it. That shows a state which has an effect only after many calls.
    """
    if not isinstance(problem, SupervisedProblem) or problem.known:
        return None
    x = problem.initial()
    statistics = problem.norms.initial(x) if problem.norms else ()
    (outputs,) = problem.outputs(x, statistics, problem.samples.test_x[:2], 2)
    return torch.cat([problem.gradient(x, 0, 0), outputs.flatten()])
