"""Muon: the momentum is a linear combination of rows, and the update of each matrix is an `Apply` function."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Annotated, ClassVar, Literal, NamedTuple

from pydantic import BeforeValidator, model_validator

from ..base.validation.bounds import Bounds
from ..base.validation.fields import AS_INTEGER, AS_TUPLE, Fraction01, NonNegative, Positive, must
from ..base.validation.violations import broken_at
from .base import Optimizer, OptimizerSettings


class MuonStep(NamedTuple):
    """The update of one matrix with `height` rows: f(x, g, m) = keep · x − rate · NS((1 − share) g + share · m).

    NS is one Newton–Schulz iteration in bfloat16 for each triple of `coefficients`.
    """

    keep: float
    rate: float
    share: float
    height: int
    coefficients: tuple[tuple[float, ...], ...]
    epsilon: float


Coefficient = Annotated[float, Bounds("in [-1000, 1000]", ge=-1000, le=1000)]

Triple = Annotated[tuple[Coefficient, ...], AS_TUPLE, must("three numbers", lambda numbers: len(numbers) == 3)]

_ONE_OR_MORE = BeforeValidator(
    lambda given: (given,) if isinstance(given, tuple) and given and not isinstance(given[0], list | tuple) else given,
    json_schema_input_type=list[Coefficient] | list[list[Coefficient]],
)

RATE_FACTORS: dict[str, Callable[[int, int], float]] = {
    "original": lambda height, width: math.sqrt(max(1, height / width)),
    "match_rms_adamw": lambda height, width: 0.2 * math.sqrt(max(height, width)),
    "spectral_norm": lambda height, width: math.sqrt(height / width),
}


class MuonSettings(OptimizerSettings):
    """Muon as in `torch.optim.Muon`. It updates only matrices, so use `groups` to assign another optimizer to the rest.

    gossim adds two options that PyTorch lacks, because the MuLoCo paper uses them. One is a different `ns_coefficients`
    triple for each iteration. The other is `adjust_lr_fn: spectral_norm`.

    Attributes:
        momentum: The momentum factor μ.
        nesterov: Whether to use Nesterov momentum.
        ns_steps: The number of Newton–Schulz iterations that orthogonalize each update.
        ns_coefficients: The coefficients (a, b, c) of the Newton–Schulz iteration. Give one triple for all iterations,
            or a list with a triple for each iteration.
        epsilon: The small number that guards the normalization of the update against division by zero.
        adjust_lr_fn: How the learning rate is scaled for a matrix of shape A × B. With `original`, the factor is
            √max(1, A/B). With `match_rms_adamw`, it is 0.2 · √max(A, B). With `spectral_norm`, it is √(A/B).
    """

    only_matrices: ClassVar[bool] = True
    name: Literal["muon"] = "muon"
    weight_decay: NonNegative = 0.1
    momentum: Fraction01 = 0.95
    nesterov: bool = True
    ns_steps: Annotated[int, Bounds("an integer in [1, 99]", ge=1, le=99), AS_INTEGER] = 5
    ns_coefficients: Annotated[tuple[Triple, ...], _ONE_OR_MORE, AS_TUPLE] = ((3.4445, -4.775, 2.0315),)
    epsilon: Positive = 1e-7
    adjust_lr_fn: Literal["original", "match_rms_adamw", "spectral_norm"] = "original"

    @model_validator(mode="after")
    def _check_coefficients(self) -> MuonSettings:
        if len(self.ns_coefficients) not in (1, self.ns_steps):
            rule = f"must be three numbers, or three for each of the {self.ns_steps} ns_steps"
            raise broken_at(("ns_coefficients",), [*map(list, self.ns_coefficients)], rule)
        return self

    @property
    def own_state_names(self) -> tuple[str, ...]:
        return ("momentum_buffer",)


class MuonOptimizer(Optimizer):
    """m ← μm + (1 − μ)g;  x ← (1 − ηλ)x − ηs · NS(u), for a matrix x with the `shape` (A, B).

    With `nesterov`, u = (1 − μ)g + μm, and otherwise u = m. NS makes u approximately orthogonal. The factor s is
    √max(1, A/B) with `original`, 0.2 √max(A, B) with `match_rms_adamw`, and √(A/B) with `spectral_norm`.
    Source: `torch.optim.Muon`.
    """

    settings: MuonSettings

    def _update(self, gradient: int, eta: float) -> None:
        settings = self.settings
        x = self.parameters
        mu = self.settings.momentum
        (m,) = self.state
        height, width = self.shape
        triples = settings.ns_coefficients
        self.program.combine(m, [(mu, m), (1 - mu, gradient)])
        rate = eta * RATE_FACTORS[settings.adjust_lr_fn](height, width)
        keep = 1 - eta * settings.weight_decay
        share = mu if settings.nesterov else 1.0
        step = MuonStep(keep, rate, share, height, triples * (settings.ns_steps // len(triples)), settings.epsilon)
        self.program.apply(x, step, (x, gradient, m))
