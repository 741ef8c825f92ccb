"""A user's PyTorch optimizer for which no section is the same. gossim calls it, with its vector state in rows."""

from __future__ import annotations

from fractions import Fraction
from typing import Annotated, Any, NamedTuple

from ..base.errors import InputError
from ..base.validation.fields import AS_TUPLE
from ..program import Program
from .base import Optimizer, OptimizerSettings, SimulatedClock, common_factor
from .copied import history_of, template_of
from .groups import Shapes
from .schedules import Scheduler
from .sgd import SGDSettings


class TorchSettings(OptimizerSettings):
    """The copy `name` of an optimizer, with the names of the vectors in its `state`.

    `learning_rate` is the initial rate of its first group, and scales the other groups with it.
    """

    state: Annotated[tuple[str, ...], AS_TUPLE] = ()

    @property
    def own_state_names(self) -> tuple[str, ...]:
        return self.state

    @property
    def rests_at_zero_gradient(self) -> bool:
        return False

    @property
    def needs_shapes(self) -> bool:
        return True

    def of_tensor(self, name: str, shape: tuple[int, ...]) -> OptimizerSettings:
        template = template_of(self.name)
        for names, group in zip(template.names, template.optimizer.param_groups, strict=True):
            decay = group.get("weight_decay") or group.get("lambd", 0.0)  # the second is ASGD's
            if name in names and (self.state or decay):
                return self.model_copy(update={"weight_decay": decay})
        return SGDSettings(learning_rate=0.0)

    def require_parameters(self, shapes: Shapes) -> None:
        """Raise InputError unless a model has all parameters of the optimizer, and no key contradicts the object."""
        template = template_of(self.name)
        if self.groups or self.weight_decay != template.weight_decay:
            raise InputError("optimizer: weight_decay and groups are settings of this object; pass another one instead")
        for name in template.stand_ins:
            if name not in shapes:
                raise InputError(f"optimizer: holds the parameter '{name}', which problem.model does not train")


class StepInputs:
    """What one step needs besides its rows. Its operations share this object, so the step is taken only once."""

    def __init__(self, settings: TorchSettings, shapes: Shapes, hyperparameters: Any, scalars: Any):
        self.settings = settings
        self.shapes = shapes
        self.hyperparameters = hyperparameters
        self.scalars = scalars

    def __hash__(self) -> int:
        return 0  # the digest of a checkpoint must not depend on an address


class TorchStep(NamedTuple):
    """f(x, state…, g) = the operand `output` after one step. Steps with the same `numbers` have equal `inputs`."""

    output: int
    numbers: tuple[float, ...]
    inputs: StepInputs


class TorchOptimizer(Optimizer):
    """Emits one operation for the parameters and one for each vector of the state. All read the old rows."""

    settings: TorchSettings

    def __init__(
        self, settings: TorchSettings, program: Program, parameters: int, clock: SimulatedClock, shapes: Shapes
    ):
        super().__init__(settings, program, parameters, clock)
        self.shapes = shapes
        schedule = settings.schedule
        self.interval = (
            schedule.interval if isinstance(schedule, Scheduler) and schedule.name == settings.name else None
        )
        factor = settings.learning_rate / template_of(settings.name).rates[0]
        self.history = history_of(settings.name, factor, self.interval)

    @property
    def has_state(self) -> bool:
        return self.steps > self.reset_at_step

    def _scheduler_factor(self, at: float, interval: Fraction | int) -> float:
        """Return the factor of the optimizer's own scheduler, which its hyperparameters already include."""
        history = history_of(self.settings.name, 1.0, interval)
        groups = zip(history.at(int(at)).hyperparameters, history.template.rates, strict=True)
        return common_factor([group["lr"] / rate for group, rate in groups if rate])

    def _step(self, gradient: int, scale: float, at: float) -> None:
        program = self.program
        age = self.steps - self.reset_at_step - 1
        if self.interval is None:
            scale *= self._factor(at)
        else:
            self._recent_factors.add(self._scheduler_factor(at, self.interval))
        groups = [group | {"lr": scale * group["lr"]} for group in self.history.at(int(at)).hyperparameters]
        inputs = StepInputs(self.settings, self.shapes, groups, self.history.at(age).scalars)
        numbers = age, int(at), scale, self.settings.learning_rate
        rows = [self.parameters, *self.state]
        results = [program.rows.allocate() for _ in rows]
        for output, result in enumerate(results):
            program.apply(result, TorchStep(output, numbers, inputs), (*rows, gradient))
        for row, result in zip(rows, results, strict=True):
            program.combine(row, [(1.0, result)])
            program.rows.release(result)
