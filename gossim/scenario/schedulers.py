"""The check that a PyTorch scheduler was not meant to step once per epoch."""

from __future__ import annotations

import math
from collections.abc import Mapping
from contextlib import suppress
from typing import NamedTuple

from ..base.errors import InputError, RunError
from ..base.validation.violations import Violation
from ..optimizers.copied import template_of
from ..optimizers.schedules import Scheduler
from ..timing.settings import Settings
from ..timing.settings.work_limit import counting_limit
from .arm import Arm
from .derived import expected_steps

MAX_PREVIEWED_STEPS = 100_000

PER_BATCH = ("CyclicLR", "OneCycleLR")
"""The schedulers that PyTorch defines per batch."""

ROUNDING = 1e-9


class Collapse(NamedTuple):
    """A learning rate that falls to `share` of its peak within the first 1/`part` of a run."""

    share: float
    part: int
    words: str


COLLAPSES = (Collapse(0.1, 3, "a tenth"), Collapse(0.5, 10, "half"))


def ambiguous_scheduler(shared: Settings, arms: Mapping[str, Arm]) -> Violation | None:
    """Return a violation if a scheduler does not state `every`, and its rate collapses early in a run.

    One that suits the shared settings was meant per step, even if an arm with fewer workers outlasts it.
    """
    shared_schedule = shared.optimizer.schedule if shared.optimizer else None
    for name, arm in arms.items():
        optimizer = arm.optimizer
        if optimizer is None or not isinstance(schedule := optimizer.schedule, Scheduler):
            continue
        if "every" in schedule.model_fields_set:
            continue

        with suppress(InputError, RunError):  # the run reports the error
            steps = math.ceil(expected_steps(arm) * optimizer.schedule_speed)
            found = _early_collapse(schedule, steps)
            if found is None:
                continue
            has_fewer_workers = arm.workers < shared.workers and schedule == shared_schedule
            outlasts_others = has_fewer_workers and counting_limit(arm) != "steps"
            if outlasts_others and _early_collapse(schedule, steps * arm.workers // shared.workers) is None:
                continue

            step, collapse = found
            rule = (
                f"if the scheduler steps after every optimizer step, the learning rate of arm '{name}' falls to "
                f"{collapse.words} after {step:,} of {steps:,} steps; state whether it steps after every epoch or "
                'every step, as `(optimizer, scheduler, "epoch")` or `(optimizer, scheduler, "step")`'
            )
            return Violation(("optimizer",), None, rule)
    return None


def _early_collapse(schedule: Scheduler, steps: int) -> tuple[int, Collapse] | None:
    """Return the first step after which the rate of a parameter group has collapsed, in a run of `steps`."""
    template = template_of(schedule.name)
    if any(kind.__name__ in PER_BATCH for kind in type(template.scheduler).__mro__):
        return None

    groups = [schedule.model_copy(update={"group": number}) for number, rate in enumerate(template.rates) if rate]
    peaks = [0.0] * len(groups)
    for step in range(min(steps // COLLAPSES[0].part, MAX_PREVIEWED_STEPS) + 1):
        for number, group in enumerate(groups):
            factor = group.at(step, 0)
            peaks[number] = max(peaks[number], factor)
            for collapse in COLLAPSES:
                is_low = peaks[number] > 0 and factor <= (collapse.share + ROUNDING) * peaks[number]
                if is_low and step <= steps // collapse.part:
                    return step, collapse
    return None
