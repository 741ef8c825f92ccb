"""Check that gossim trains a network exactly as torch's own training loop does. If not, it is refused before anything
runs.

A second network from the same factory is trained as torch's users do it (`problems.checks.torch_loop`). All of
gossim's ways to compute gradients and outputs must agree with it: at the initial parameters, near them and far away,
and on several minibatches. Only behaviour counts: a network may keep whatever changes no number.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache, partial

import torch
from torch import nn

from ...errors import InputError, error_line
from ...process.global_rng import PROCESS
from ..counter_random import normals
from ..gradients.generators import generator_moved_by
from ..gradients.layers import require_supported_layers
from ..gradients.supervised import SupervisedProblem
from ..gradients.unbatched import not_always_reached
from ..problem import Problem
from ..tolerance import different_layer, identical, is_close
from .torch_loop import Case, TorchLoop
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
                _check_ways(problem, [Case(x, 0, 0), Case(x, 0, 1)])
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
    _check_ways(problem, cases, gradients, loop)
    _check_outputs(problem, loop, [cases[0].x, cases[1].x])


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
    if not identical(before[0], loop.gradient(first)):
        raise InputError(f"problem.model: its gradient changes from call to call; {STATELESS}")
    if not identical(before[1], loop.outputs(first.x, inputs)):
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


def _check_ways(
    problem: Problem, cases: list[Case], gradients: Sequence[torch.Tensor] = (), loop: TorchLoop | None = None
) -> None:
    """Refuse a network whose gradient is not the same alone, repeated, together with others, and in `gradients`, which
    are those of `loop`.
    """
    rows, (workers, steps) = (
        torch.stack([case.x for case in cases]),
        ([c.worker for c in cases], [c.step for c in cases]),
    )
    kept = rows.clone()
    alone = [problem.gradient(row, worker, step) for row, worker, step in zip(rows, workers, steps, strict=True)]
    together = problem.gradients(rows, workers, steps)
    again = problem.gradient(rows[0], workers[0], steps[0])
    moved = rows.clone()
    problem.descend(moved, workers, steps, 1.0, 0.0)
    still_finite = (kept - 0.0 * together).isfinite()
    if not (torch.equal(rows, kept) and identical(again, alone[0]) and torch.equal(moved.isfinite(), still_finite)):
        raise InputError(f"problem.model: its gradient changes from call to call; {STATELESS}")
    for place, case in enumerate(cases):
        if case.far and problem.dtype != torch.float64:
            continue  # sums there cancel out in single precision
        in_last_digits = cache(partial(loop.moved, case)) if loop and not case.far else None
        for expected in gradients[place : place + 1]:
            _compare(problem, expected, alone[place], in_last_digits, "that of torch's own training loop")
        _compare(problem, alone[place], together[place], in_last_digits, "the same for several workers at once")


def _compare(
    problem: Problem,
    expected: torch.Tensor,
    found: torch.Tensor,
    moved: Callable[[], Sequence[torch.Tensor]] | None,
    wanted: str,
) -> None:
    name = different_layer(problem.layers, expected, found, moved)
    if name is None:
        return
    raise InputError(
        f"problem.model: the gradient of '{name}' is not {wanted}, or changes from call to call; it must follow from "
        f"parameters and samples alone; {LAMBDA}"
    )


def _close_outputs(problem: SupervisedProblem, expected: torch.Tensor, found: torch.Tensor) -> bool:
    """Return whether outputs are equal except for rounding. Each target of a regression has its own scale."""
    if problem.samples.task == "regression":
        return all(map(is_close, expected.unbind(-1), found.unbind(-1)))
    return is_close(expected, found)


def _check_outputs(problem: SupervisedProblem, loop: TorchLoop, points: list[torch.Tensor]) -> None:
    """Refuse a network whose output for a sample depends on the other samples of the batch."""
    inputs = problem.samples.test_x[: problem.chunk]
    before = inputs.clone()
    for x in points:
        statistics = problem.statistics(x)
        sizes = problem.chunk, 7
        whole, pieces = (torch.cat(list(problem.outputs(x, statistics, inputs, chunk))) for chunk in sizes)
        if not _close_outputs(problem, whole, pieces):
            raise InputError(
                "problem.model: in eval mode its outputs for a sample depend on the other samples that are evaluated "
                "with it, so that the losses would depend on how many these are (normalise by GroupNorm or BatchNorm)"
            )
        if not _close_outputs(problem, loop.outputs(x, problem.samples.central(inputs)), whole):
            raise InputError(
                "problem.model: its outputs in eval mode are not those of the network by itself; a layer with dropout "
                f"or BatchNorm may be kept in two places; {LAMBDA}"
            )
    if not torch.equal(inputs, before):
        raise InputError("problem.model: it changes the samples that it is given")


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
