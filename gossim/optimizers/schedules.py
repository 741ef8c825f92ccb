"""Learning-rate schedules. Each gives a factor f for the learning rate, from the step count or the simulated time."""

from __future__ import annotations

import math
from typing import Annotated, Literal

from pydantic import model_validator

from ..schema.chosen import ChosenBy
from ..schema.fields import Count, Frozen, Lasting, Probability
from ..schema.violations import broken_at, rule_error
from ..units import ticks


class Schedule(Frozen):
    """Base class of schedules, which multiply the learning rate by a factor f. The default schedule has f = 1."""

    name: str

    def at(self, steps: float, now_s: float) -> float:
        """Return f for a step.

        Args:
            steps: The number of steps that the worker has already taken. For a server, it may be fractional.
            now_s: The simulated time, in seconds.
        """
        raise NotImplementedError


class Constant(Schedule):
    """A constant learning rate: f = 1."""

    name: Literal["constant"] = "constant"

    def at(self, steps: float, now_s: float) -> float:
        return 1.0


class TimedSchedule(Schedule):
    """Base class of schedules that depend on the progress t/T.

    With `over_steps`, t is the worker's local step count and T is `over_steps`. If a server takes the steps, t is the
    number of gradients that it has applied, divided by the number of workers. With `over_s`, t is the simulated time in
    seconds and T is `over_s`.
    """

    over_steps: Count | None = None
    over_s: Lasting | None = None

    @model_validator(mode="after")
    def _require_one_duration(self) -> TimedSchedule:
        if (self.over_steps is None) == (self.over_s is None):
            raise rule_error("must have exactly one of over_steps, over_s")
        return self

    def progress(self, steps: float, now_s: float) -> float:
        """Return t/T."""
        if self.over_steps is not None:
            return steps / self.over_steps
        assert self.over_s is not None
        return ticks(now_s) / ticks(self.over_s)  # in ticks, so that 0.3 s is exactly three times 0.1 s


class Cosine(TimedSchedule):
    """Cosine annealing: f = f_T + (1 − f_T)(1 + cos(π t/T))/2 until t = T, then f = f_T = `final_factor`.

    Source: Loshchilov and Hutter, arXiv:1608.03983, without restarts; `torch.optim.lr_scheduler.CosineAnnealingLR`.
    """

    name: Literal["cosine"] = "cosine"
    final_factor: Probability = 0.0

    def at(self, steps: float, now_s: float) -> float:
        done = min(1.0, self.progress(steps, now_s))
        return self.final_factor + (1 - self.final_factor) * (1 + math.cos(math.pi * done)) / 2


class Step(TimedSchedule):
    """Step decay: f = γ^⌊t/T⌋ with γ = `factor`, as in `torch.optim.lr_scheduler.StepLR`."""

    name: Literal["step"] = "step"
    factor: Probability = 0.1

    def at(self, steps: float, now_s: float) -> float:
        return self.factor ** math.floor(self.progress(steps, now_s))


_AFTER_WARMUP: dict[str, type[Schedule]] = {"constant": Constant, "cosine": Cosine, "step": Step}


AfterWarmup = Annotated[Schedule, ChosenBy("name", _AFTER_WARMUP)]


class Warmup(TimedSchedule):
    """Linear warm-up: f = f_0 + (1 − f_0) t/T until t = T, with f_0 = `start_factor`.

    After that, the schedule `then` applies, evaluated at t − T. It can be any schedule except `warmup`. If it also
    depends on t/T, both must use `over_steps` or both `over_s`.
    Source: Goyal et al., arXiv:1706.02677, section 2.2; `torch.optim.lr_scheduler.LinearLR`.
    """

    name: Literal["warmup"] = "warmup"
    start_factor: Probability = 0.0
    then: AfterWarmup = Constant()

    @model_validator(mode="after")
    def _require_same_unit(self) -> Warmup:
        if isinstance(self.then, TimedSchedule) and (self.over_s is None) != (self.then.over_s is None):
            pace = "over_steps" if self.over_s is None else "over_s"
            then = self.then.model_dump(mode="json", exclude_none=True)
            raise broken_at(("then",), then, f"must have {pace}, like the warm-up")
        return self

    def at(self, steps: float, now_s: float) -> float:
        progress = self.progress(steps, now_s)
        if progress < 1:
            return self.start_factor + (1 - self.start_factor) * progress
        return self.then.at(steps - (self.over_steps or 0), max(0.0, now_s - (self.over_s or 0.0)))


SCHEDULES: dict[str, type[Schedule]] = {**_AFTER_WARMUP, "warmup": Warmup}

AnySchedule = Annotated[Schedule, ChosenBy("name", SCHEDULES)]
