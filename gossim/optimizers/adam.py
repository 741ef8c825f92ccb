"""Adam and AdamW. The first moment is a linear combination of rows; the other two updates are `Apply` functions."""

from __future__ import annotations

import math
from typing import Literal, NamedTuple

from ..base.validation.fields import Fraction01, NonNegative, Positive
from ..program import Program
from .base import Optimizer, OptimizerSettings, SimulatedClock


class SquaredAverage(NamedTuple):
    """The update of the second moment: f(v, g) = keep · v + add · g², elementwise."""

    keep: float
    add: float


class AdamStep(NamedTuple):
    """The update of the parameters: f(x, m, v) = keep · x − rate · m / (√v / root + epsilon), elementwise."""

    keep: float
    rate: float
    root: float
    epsilon: float


class MomentSettings(OptimizerSettings):
    """The hyperparameters that Adam and AdamW share.

    Attributes:
        beta1: The decay rate β₁ of the gradient's running average.
        beta2: The decay rate β₂ of the squared gradient's running average.
        epsilon: The term ε that is added to the denominator of the update, for numerical stability.
    """

    beta1: Fraction01 = 0.9
    beta2: Fraction01 = 0.999
    epsilon: Positive = 1e-8

    @property
    def own_state_names(self) -> tuple[str, ...]:
        return "exp_avg", "exp_avg_sq"


class AdamSettings(MomentSettings):
    """Adam as in `torch.optim.Adam`: weight decay adds λx to the gradient."""

    name: Literal["adam"] = "adam"


class AdamWSettings(MomentSettings):
    """Adam as in `torch.optim.AdamW`: weight decay multiplies x by 1 − ηλ and leaves the gradient unchanged."""

    name: Literal["adamw"] = "adamw"
    weight_decay: NonNegative = 0.01


class AdamOptimizer(Optimizer):
    """m ← β₁m + (1 − β₁)g;  v ← β₂v + (1 − β₂)g²;  x ← x − η m̂ / (√v̂ + ε), elementwise.

    At the t-th step, m̂ = m/(1 − β₁ᵗ) and v̂ = v/(1 − β₂ᵗ). With weight decay, `adam` uses g + λx instead of g, and
    `adamw` first multiplies x by 1 − ηλ.

    The state is m and v. If g + λx is needed, it is computed in a scratch row.
    Source: Kingma and Ba, arXiv:1412.6980; decoupled decay: Loshchilov and Hutter, arXiv:1711.05101.
    """

    settings: MomentSettings

    def __init__(self, settings: MomentSettings, program: Program, parameters: int, clock: SimulatedClock):
        super().__init__(settings, program, parameters, clock)
        self.decoupled = isinstance(settings, AdamWSettings)
        if settings.weight_decay > 0 and not self.decoupled:
            self.scratch = [program.rows.allocate()]

    def _update(self, gradient: int, eta: float) -> None:
        program = self.program
        settings = self.settings
        x = self.parameters
        m, v = self.state
        for row in self.scratch:  # at most one; the gradient is not overwritten, as it may be read later
            program.combine(row, [(1.0, gradient), (settings.weight_decay, x)])
            gradient = row
        program.combine(m, [(settings.beta1, m), (1 - settings.beta1, gradient)])
        program.apply(v, SquaredAverage(settings.beta2, 1 - settings.beta2), (v, gradient))
        keep = 1 - eta * settings.weight_decay if self.decoupled else 1.0
        t = self.steps - self.reset_at_step
        rate = eta / (1 - settings.beta1**t)
        root = math.sqrt(1 - settings.beta2**t)
        program.apply(x, AdamStep(keep, rate, root, settings.epsilon), (x, m, v))
