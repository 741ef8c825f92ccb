"""A user's PyTorch optimizer and scheduler without their parameters, from which gossim makes working copies."""

from __future__ import annotations

import copy
import math
import warnings
from collections.abc import Mapping
from fractions import Fraction
from types import SimpleNamespace
from typing import Any, NamedTuple

import torch

from ..base.errors import InputError, RunError, error_line

CHECKED_STEPS = 12
NOT_HYPERPARAMETERS = ("params", "param_names")


class Template:
    """The attributes of an optimizer and of its scheduler, with a small stand-in for each trainable parameter.

    Args:
        optimizer: The optimizer, which is left unchanged.
        scheduler: Its scheduler, or None.
        names: The name of each trainable parameter of the module, by its id.

    Attributes:
        names: The names of the trainable parameters in each group.
        rates: The initial learning rate of each group, before a scheduler has changed it.
        weight_decay: That of the first group.
    """

    def __init__(self, optimizer: torch.optim.Optimizer, scheduler: Any, names: Mapping[int, str]):
        self.kind = type(optimizer)
        groups = optimizer.param_groups
        self.names = [[names[id(each)] for each in group["params"] if id(each) in names] for group in groups]
        self.rates = [float(group.get("initial_lr", group["lr"]) if scheduler else group["lr"]) for group in groups]
        self.weight_decay = float(groups[0].get("weight_decay") or 0)
        self.stand_ins: dict[str, torch.Tensor] = {}
        self.optimizer = SimpleNamespace()  # pickling the optimizer itself would drop its own attributes
        copies: dict[int, Any] = {id(optimizer): self.optimizer}
        for parameter in (each for group in groups for each in group["params"]):
            small = torch.ones([2] * max(1, parameter.dim()), dtype=torch.float64, requires_grad=True)
            copies |= _replacements(parameter, small, optimizer.state)
            if id(parameter) in names:
                self.stand_ins[names[id(parameter)]] = small
        attributes = {key: value for key, value in vars(optimizer).items() if key != "step"}  # a scheduler wraps it
        vars(self.optimizer).update(copy.deepcopy(attributes, copies))
        self.scheduler = copy.deepcopy(scheduler, copies)
        for group in self.optimizer.param_groups:
            group |= {key: False for key in ("fused", "capturable") if group.get(key)}  # they tie scalars to a device

    @property
    def cycle_steps(self) -> float:
        """The `total_steps` of a `OneCycleLR`. Other schedulers have no end."""
        is_cycle = isinstance(self.scheduler, torch.optim.lr_scheduler.OneCycleLR)
        return self.scheduler.total_steps if is_cycle else math.inf

    def build(self, parameters: Mapping[str, torch.Tensor]) -> tuple[Any, Any]:
        """Return a new optimizer of those of its parameters that are given by name, and its scheduler."""
        optimizer = self.kind.__new__(self.kind)
        copies: dict[int, Any] = {id(self.optimizer): optimizer}
        for name in self.stand_ins.keys() & parameters.keys():
            copies |= _replacements(self.stand_ins[name], parameters[name], self.optimizer.state)
        vars(optimizer).update(copy.deepcopy(vars(self.optimizer), copies))
        for group, names in zip(optimizer.param_groups, self.names, strict=True):
            group["params"][:] = [parameters[name] for name in names if name in parameters]
        return optimizer, copy.deepcopy(self.scheduler, copies)

    def small_parameters(self, names: list[str]) -> dict[str, torch.Tensor]:
        return {name: self.stand_ins[name].detach().clone().requires_grad_() for name in names}

    def checked_state(self) -> tuple[str, ...]:
        """Return the names of the vectors in the state. Raises InputError unless a `Stepper` repeats the optimizer."""
        parameters = self.small_parameters(list(self.stand_ins))
        optimizer, _ = self.build(parameters)
        history = History(self, 1.0, None)
        for group, rate in zip(optimizer.param_groups, self.rates, strict=True):
            group["lr"] = rate
        shapes = {name: tuple(each.shape) for name, each in parameters.items()}
        rows = [torch.cat([each.detach().flatten() for each in parameters.values()])]
        generator = torch.Generator().manual_seed(0)
        state: dict[str, None] = {}
        for step in range(CHECKED_STEPS):
            gradient = 1 + torch.randn(len(rows[0]), dtype=torch.float64, generator=generator)
            for parameter, part in zip(parameters.values(), _views(gradient, shapes).values(), strict=True):
                parameter.grad = part.clone()
            optimizer.step()
            for parameter in parameters.values():
                state |= dict.fromkeys(_vector_names(optimizer.state[parameter], parameter))
            rows += [torch.zeros_like(gradient)] * (1 + len(state) - len(rows))
            stepper = Stepper(self, tuple(state), shapes, gradient)  # a new one knows only what is in the rows
            rows = stepper.step(history.at(step).hyperparameters, history.at(step).scalars, gradient, rows)
        for key, value in vars(optimizer).items():
            if isinstance(value, int | float) and value != getattr(self.optimizer, key, None):
                raise InputError(f"its steps change its attribute '{key}', but only `state` is kept for each worker")
        expected = torch.cat([each.detach().flatten() for each in parameters.values()])
        if not torch.allclose(rows[0] - 1, expected - 1, rtol=1e-6, atol=1e-14):
            raise InputError("it draws random numbers, or has state other than vectors that depends on the gradients")
        return tuple(state)


def _replacements(old: torch.Tensor, new: torch.Tensor, state: Mapping[Any, Any]) -> dict[int, torch.Tensor]:
    """Replace a parameter and its initial state, such as Adagrad's sum, in a deep copy."""
    replaced = {id(old): new}
    for key, value in state.get(old, {}).items():
        if isinstance(value, torch.Tensor) and value.shape == old.shape and key != "step":
            replaced[id(value)] = torch.full_like(new, float(value.flatten()[0]))
    return replaced


def _is_vector(value: object) -> bool:
    return isinstance(value, torch.Tensor) and value.numel() > 1


def _vector_names(state: Mapping[str, Any], parameter: torch.Tensor) -> list[str]:
    names = [name for name, value in state.items() if _is_vector(value)]
    for name in names:
        if state[name].shape != parameter.shape:
            raise InputError(f"its state '{name}' is factored, but gossim stores one number for each parameter")
    return names


def _views(row: torch.Tensor, shapes: Mapping[str, tuple[int, ...]]) -> dict[str, torch.Tensor]:
    parts = row.split([torch.Size(shape).numel() for shape in shapes.values()])
    return {name: part.view(shape) for (name, shape), part in zip(shapes.items(), parts, strict=True)}


class Moment(NamedTuple):
    """The `hyperparameters` of each group before a step, and the `scalars` in its state; None before the first."""

    hyperparameters: list[dict[str, Any]]
    scalars: list[dict[str, Any]] | None


class History:
    """What does not depend on the gradients, from a copy of the pair that steps with zero gradients.

    Args:
        template: The pair.
        factor: Multiplies every learning rate.
        interval: The optimizer steps for each step of the scheduler, or None to keep the initial rates.
    """

    def __init__(self, template: Template, factor: float, interval: Fraction | int | None):
        self.template = template
        self.factor = factor
        self.interval = interval
        parameters = template.small_parameters([names[0] for names in template.names if names])
        self.optimizer, self.scheduler = template.build(parameters)
        for parameter in parameters.values():
            parameter.grad = torch.zeros_like(parameter)
        self._scheduler_steps = 0
        self._moments = [Moment(self._hyperparameters(), None)]

    def at(self, step: int) -> Moment:
        """Return the moment after this many steps. Raises RunError if the scheduler fails before."""
        while len(self._moments) <= step:
            with torch.inference_mode(False):
                self._step_optimizer()
                self._step_scheduler()
            states = [self.optimizer.state[group["params"][0]] if group["params"] else {} for group in self._groups]
            scalars = [{key: value for key, value in state.items() if not _is_vector(value)} for state in states]
            self._moments.append(Moment(self._hyperparameters(), list(map(_copied, scalars))))
        return self._moments[step]

    @property
    def _groups(self) -> list[dict[str, Any]]:
        return list(self.optimizer.param_groups)

    def _hyperparameters(self) -> list[dict[str, Any]]:
        by_group = []
        for group, initial in zip(self._groups, self.template.rates, strict=True):
            values = {key: value for key, value in group.items() if key not in NOT_HYPERPARAMETERS}
            by_group.append(_copied(values) | {"lr": self.factor * float(group["lr"] if self.interval else initial)})
        return by_group

    def _step_optimizer(self) -> None:
        scheduled = [group["lr"] for group in self._groups]
        for group, values in zip(self._groups, self._moments[-1].hyperparameters, strict=True):
            group["lr"] = values["lr"]
        self.optimizer.step()
        for group, rate in zip(self._groups, scheduled, strict=True):
            group["lr"] = rate

    def _step_scheduler(self) -> None:
        steps = len(self._moments)
        while self.interval and (self._scheduler_steps + 1) * self.interval <= steps:
            if self._scheduler_steps >= self.template.cycle_steps - 1:  # it has ended, so repeat its last rate
                self.scheduler.last_epoch = self.template.cycle_steps - 2
            try:
                with warnings.catch_warnings(action="ignore"):  # it cannot see the steps of a copied optimizer
                    self.scheduler.step()
            except Exception as error:  # a user's scheduler may raise anything
                name = type(self.scheduler).__name__
                raise RunError(f"optimizer: {name} fails after {steps:,} steps: {error_line(error)}") from None
            self._scheduler_steps += 1


def _copied(values: Mapping[str, Any]) -> dict[str, Any]:
    return {
        key: value.clone() if isinstance(value, torch.Tensor) else copy.copy(value) for key, value in values.items()
    }


class Stepper:
    """One copy of the optimizer, which takes the steps of all workers on its own vectors.

    Attributes:
        rows: The parameters, followed by the vectors of the `state`, after the last step.
        last: Identifies that step for the caller.
    """

    def __init__(
        self, template: Template, state: tuple[str, ...], shapes: Mapping[str, tuple[int, ...]], like: torch.Tensor
    ):
        self.template = template
        self.last: object = None
        self.gradient = torch.zeros_like(like)
        self.rows = [torch.zeros_like(like) for _ in range(1 + len(state))]
        self.parameters = {name: view.detach().requires_grad_() for name, view in _views(self.rows[0], shapes).items()}
        self.gradients = _views(self.gradient, shapes)
        self.vectors = {key: _views(row, shapes) for key, row in zip(state, self.rows[1:], strict=True)}
        self.optimizer, _ = template.build(self.parameters)

    @torch.no_grad()
    def step(
        self,
        hyperparameters: list[dict[str, Any]],
        scalars: list[dict[str, Any]] | None,
        gradient: torch.Tensor,
        rows: list[torch.Tensor],
    ) -> list[torch.Tensor]:
        """Take one step from these `rows`, which stay unchanged. Without `scalars`, the optimizer creates its state."""
        for own, given in zip([self.gradient, *self.rows], [gradient, *rows], strict=True):
            own.copy_(given)
        if scalars is None:
            self.optimizer, _ = self.template.build(self.parameters)
        for number, names in enumerate(self.template.names):
            self.optimizer.param_groups[number].update(_copied(hyperparameters[number]))
            for name in names:
                self.parameters[name].grad = self.gradients[name]
                if scalars is not None:
                    vectors = {key: views[name] for key, views in self.vectors.items()}
                    self.optimizer.state[self.parameters[name]] = vectors | _copied(scalars[number])
        self.optimizer.step()
        for key, views in self.vectors.items():
            for name, view in views.items():
                value = self.optimizer.state.get(self.parameters[name], {}).get(key)
                if value is not None and value is not view:
                    view.copy_(value)
        return self.rows
