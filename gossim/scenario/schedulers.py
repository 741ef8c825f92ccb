"""The check that a PyTorch scheduler was not meant to step once per epoch."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

from ..base.errors import InputError, RunError
from ..base.validation.violations import Violation
from ..optimizers.schedules import Scheduler
from ..timing.settings import Settings
from .arm import Arm
from .derived import expected_steps

MAX_PREVIEWED_STEPS = 100_000

COLLAPSED_SHARE = 0.1 + 1e-9
"""A tenth, with room for rounding."""


def ambiguous_scheduler(shared: Settings, arms: Mapping[str, Arm]) -> Violation | None:
    """Return a violation if a scheduler does not state `every`, and its rate collapses in the first third of a run.

    One that suits the shared settings was meant per step, even if an arm with fewer workers outlasts it.
    """
    shared_schedule = shared.optimizer.schedule if shared.optimizer else None
    for name, arm in arms.items():
        schedule = arm.optimizer.schedule if arm.optimizer else None
        if not isinstance(schedule, Scheduler) or "every" in schedule.model_fields_set:
            continue

        with suppress(InputError, RunError):  # the run reports the error
            steps = expected_steps(arm)
            step = _step_of_collapse(schedule, steps)
            if step is None:
                continue
            has_fewer_workers = arm.workers < shared.workers and schedule == shared_schedule and not arm.until.steps
            if has_fewer_workers and _step_of_collapse(schedule, steps * arm.workers // shared.workers) is None:
                continue

            rule = (
                f"if the scheduler steps after every optimizer step, the learning rate of arm '{name}' falls to a "
                f"tenth after {step:,} of {steps:,} steps; for once per epoch, write {_spelling('epoch')}, and "
                f"for once per step, {_spelling('step')}"
            )
            return Violation(("optimizer",), None, rule)
    return None


def _step_of_collapse(schedule: Scheduler, steps: int) -> int | None:
    """Return the first step, within a third of `steps`, after which the rate is a tenth of its peak so far."""
    peak = 0.0
    for step in range(min(steps // 3, MAX_PREVIEWED_STEPS) + 1):
        factor = schedule.at(step, 0)
        peak = max(peak, factor)
        if peak > 0 and factor <= COLLAPSED_SHARE * peak:
            return step
    return None


def _spelling(every: str) -> str:
    return f'`"optimizer": {{"name": (optimizer, scheduler), "schedule": {{"every": "{every}"}}}}`'
