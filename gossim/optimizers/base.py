"""What an optimizer is: its settings, and the rows that hold its state."""

from __future__ import annotations

from typing import Any, Protocol, Self

from ..program import Program
from ..schema.fields import Frozen, NonNegative, one_or_each
from .schedules import AnySchedule, Constant


class SimulatedClock(Protocol):
    """Has the simulated time, in seconds."""

    @property
    def now_s(self) -> float: ...


RateOrEach: Any = one_or_each(NonNegative)


class OptimizerSettings(Frozen):
    """Settings that all optimizers share.

    Attributes:
        learning_rate: η, or a list with one for each worker.
        schedule: Multiplies the learning rate by a factor at each step.
        weight_decay: λ.
    """

    name: str
    learning_rate: RateOrEach
    schedule: AnySchedule = Constant()
    weight_decay: NonNegative = 0.0

    @property
    def state_vectors(self) -> int:
        """The number of vectors of the size of the parameters that the optimizer's state has."""
        raise NotImplementedError

    @property
    def one_rate(self) -> bool:
        """Whether all workers have the same learning rate."""
        return not isinstance(self.learning_rate, tuple) or len(set(self.learning_rate)) == 1

    def of_worker(self, worker: int) -> Self:
        """Return these settings with the learning rate of that worker as a number."""
        if not isinstance(self.learning_rate, tuple):
            return self
        return self.model_copy(update={"learning_rate": self.learning_rate[worker]})


class Optimizer:
    """Moves one row, `parameters`, along gradients.

    Its state, the rows `state`, starts at zero. It belongs to the worker and is never sent.

    Attributes:
        steps: The number of steps that it has taken, by which schedules go.
        fresh_at: How many of them were before its state was last reset.
    """

    plain: tuple[float, float] | None = None
    """(c, η) if every step is just x ← cx − ηg with these same numbers, otherwise None."""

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
        """All rows that the optimizer holds: its state, and `scratch`, whose content does not matter after a step."""
        return [*self.state, *self.scratch]

    def step(self, gradient: int, scale: float = 1.0, at: float | None = None) -> None:
        """Move the parameters along a gradient.

        Args:
            gradient: The row of the gradient.
            scale: Multiplies the learning rate, in addition to the schedule.
            at: The number of steps by which the schedule goes; by default that of its own.
        """
        factor = self.settings.schedule.at(self.steps if at is None else at, self.clock.now_s)
        self.steps += 1
        self._move(gradient, self.settings.learning_rate * factor * scale)

    def _move(self, gradient: int, eta: float) -> None:
        raise NotImplementedError

    def restart(self) -> None:
        """Reset the state to that at the start, in the same rows. The schedule goes on."""
        self.fresh_at = self.steps
        for row in self.state:
            self.program.combine(row, [])

    def take_over(self, other: Optimizer) -> None:
        """Copy the state of another optimizer with the same settings, and its place in the schedule. The parameters do
        not change.
        """
        self.steps, self.fresh_at = other.steps, other.fresh_at
        for mine, theirs in zip(self.state, other.state, strict=True):
            self.program.combine(mine, [(1.0, theirs)])
