"""SGD: every step is a linear combination of rows."""

from __future__ import annotations

from typing import Literal

from pydantic import model_validator

from ..base.validation.fields import Fraction01
from ..base.validation.violations import broken_at
from ..program import Program
from .base import Optimizer, OptimizerSettings, SimulatedClock
from .schedules import Constant


class SGDSettings(OptimizerSettings):
    """Stochastic gradient descent as in `torch.optim.SGD`, without dampening.

    Attributes:
        momentum: The momentum factor μ in v ← μv + g; 0 disables momentum.
        nesterov: Whether to use Nesterov momentum.
    """

    name: Literal["sgd"] = "sgd"
    momentum: Fraction01 = 0.0
    nesterov: bool = False

    @property
    def own_state_names(self) -> tuple[str, ...]:
        return ("momentum_buffer",) if self.momentum else ()

    @property
    def is_plain(self) -> bool:
        is_modified = self.momentum or self.clip_norm or self.groups or self.accumulate > 1
        return not is_modified and isinstance(self.schedule, Constant)

    @model_validator(mode="after")
    def _nesterov_has_momentum(self) -> SGDSettings:
        if self.nesterov and not self.momentum:
            raise broken_at(("nesterov",), True, "must have momentum > 0")
        return self


class LinearStandIn(SGDSettings):
    """Plain SGD in place of another optimizer, in a replay that needs linear steps.

    It keeps the other's `state` without using it, so that messages which carry that state keep their size.
    """

    state: tuple[str, ...] = ()

    @classmethod
    def of(cls, optimizer: OptimizerSettings) -> LinearStandIn:
        """Return the stand-in with an optimizer's learning rates, schedule and accumulation."""
        keys = ("learning_rate", "schedule", "progress", "schedule_speed", "accumulate")
        kept = {key: getattr(optimizer, key) for key in keys}
        state = max((part.own_state_names for part in optimizer.by_group()), key=len)
        return cls.model_construct(**kept, state=state)

    @property
    def own_state_names(self) -> tuple[str, ...]:
        return self.state


class SGDOptimizer(Optimizer):
    """SGD with weight decay λ and momentum μ.

    Without momentum, x ← x − η(g + λx). With momentum, v ← μv + g + λx and x ← x − ηv, where the state v starts at 0.
    With `nesterov`, the second update is x ← x − η(g + λx + μv).
    Source: Sutskever et al. 2013, and `torch.optim.SGD`.
    """

    settings: SGDSettings

    def __init__(self, settings: SGDSettings, program: Program, parameters: int, clock: SimulatedClock):
        super().__init__(settings, program, parameters, clock)
        if settings.is_plain:
            self.plain = 1 - settings.learning_rate * settings.weight_decay, settings.learning_rate

    def _update(self, gradient: int, eta: float) -> None:
        x = self.parameters
        mu = self.settings.momentum
        decay = self.settings.weight_decay
        plain = [(1 - eta * decay, x), (-eta, gradient)]
        if not mu:
            self.program.combine(x, plain)
            return
        (v,) = self.state
        self.program.combine(v, [(mu, v), (1.0, gradient), *([(decay, x)] if decay else [])])
        self.program.combine(x, [*plain, (-eta * mu, v)] if self.settings.nesterov else [(1.0, x), (-eta, v)])
