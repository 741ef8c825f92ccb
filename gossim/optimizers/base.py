"""Base classes of optimizers and their settings."""

from __future__ import annotations

from typing import Any, Protocol, Self

from ..program import Program
from ..schema.fields import Frozen, NonNegative, scalar_or_per_worker
from .schedules import AnySchedule, Constant


class SimulatedClock(Protocol):
    """An object that provides the simulated time, in seconds."""

    @property
    def now_s(self) -> float: ...


LearningRate: Any = scalar_or_per_worker(NonNegative)


class OptimizerSettings(Frozen):
    """The hyperparameters that all optimizers share.

    Attributes:
        learning_rate: The learning rate η: one number, or a list with one per worker.
        schedule: Multiplies the learning rate by a factor at each step.
        weight_decay: The weight decay coefficient λ.
    """

    name: str
    learning_rate: LearningRate
    schedule: AnySchedule = Constant()
    weight_decay: NonNegative = 0.0

    @property
    def state_vectors(self) -> int:
        """The number of parameter-sized vectors in the optimizer's state."""
        raise NotImplementedError

    @property
    def one_rate(self) -> bool:
        """Whether all workers have the same learning rate."""
        return not isinstance(self.learning_rate, tuple) or len(set(self.learning_rate)) == 1

    def of_worker(self, worker: int) -> Self:
        """Return these settings with only the given worker's learning rate."""
        if not isinstance(self.learning_rate, tuple):
            return self
        return self.model_copy(update={"learning_rate": self.learning_rate[worker]})


class Optimizer:
    """Base class of optimizers, which update the row `parameters` with gradients.

    The optimizer state is held in the rows `state` and starts at zero. It is local to the worker and is never sent.

    Attributes:
        steps: The number of steps taken, which drives step-based schedules.
        reset_at_step: The value of `steps` when the state was last reset.
    """

    plain: tuple[float, float] | None = None
    """The constants (c, η) if every step is x ← cx − ηg, otherwise None."""

    def __init__(self, settings: OptimizerSettings, program: Program, parameters: int, clock: SimulatedClock):
        self.settings = settings
        self.program = program
        self.parameters = parameters
        self.clock = clock
        self.state = [program.rows.allocate() for _ in range(settings.state_vectors)]
        self.scratch: list[int] = []
        self.steps = 0
        self.restart()

    @property
    def rows(self) -> list[int]:
        """All rows that the optimizer has allocated: its state, and scratch rows that are used only during a step."""
        return [*self.state, *self.scratch]

    def step(self, gradient: int, scale: float = 1.0, at: float | None = None) -> None:
        """Take one optimization step.

        Args:
            gradient: The row of the gradient.
            scale: Multiplies the learning rate, in addition to the schedule.
            at: The step count at which to evaluate the schedule. Defaults to `steps`.
        """
        factor = self.settings.schedule.at(self.steps if at is None else at, self.clock.now_s)
        self.steps += 1
        self._update(gradient, self.settings.learning_rate * factor * scale)

    def _update(self, gradient: int, eta: float) -> None:
        raise NotImplementedError

    def restart(self) -> None:
        """Reset the state to zero, in place. The learning-rate schedule is not reset."""
        self.reset_at_step = self.steps
        for row in self.state:
            self.program.combine(row, [])

    def take_over(self, other: Optimizer) -> None:
        """Copy the state and step count, but not the parameters, from an optimizer with the same settings."""
        self.steps, self.reset_at_step = other.steps, other.reset_at_step
        for row, other_row in zip(self.state, other.state, strict=True):
            self.program.combine(row, [(1.0, other_row)])
