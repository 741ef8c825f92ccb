"""Convert a schedule in steps for a control whose steps have another number of samples."""

from __future__ import annotations

import math

from ...optimizers.schedules import Custom, Milestones, Schedule, Scheduler, TimedSchedule, Warmup
from ...timing.settings import Settings
from ..overrides import ScenarioDict

SCHEDULE = "optimizer.schedule"

MAX_ROUNDING = 0.2
"""The relative change in the length of a schedule up to which rounding it to whole steps causes no warning."""


def shortened_schedule(cluster: Settings, count: float) -> ScenarioDict:
    """Return the schedule's numbers of steps, by dotted key, for steps with `count` times as many samples."""
    values: ScenarioDict = {}
    for key, schedule in _schedules(cluster).items():
        if isinstance(schedule, TimedSchedule) and schedule.over_steps:
            values[f"{key}.over_steps"] = fewer_steps(schedule.over_steps, count)
        elif isinstance(schedule, Milestones) and schedule.at_steps:
            values[f"{key}.at_steps"] = [fewer_steps(steps, count) for steps in schedule.at_steps]
    return values


def schedule_caveat(cluster: Settings, count: int) -> str | None:
    """Return a warning if the `shortened_schedule` does not span about the same samples as the original one."""
    for schedule in _schedules(cluster).values():
        is_code = isinstance(schedule, Scheduler | Custom) and "steps" in schedule.units
        steps = schedule.over_steps if isinstance(schedule, TimedSchedule) else None
        is_rounded = steps and not math.isclose(count * fewer_steps(steps, count), steps, rel_tol=MAX_ROUNDING)
        if is_code or is_rounded:
            return (
                "the learning-rate schedule counts steps, and cannot be converted for accumulated gradients, so it "
                "spans other samples there, which may weaken synchronous SGD; give the schedule in epochs"
            )
    return None


def _schedules(cluster: Settings) -> dict[str, Schedule]:
    """Return the learning-rate schedule, and the one that follows a warm-up, by dotted key."""
    if cluster.optimizer is None:
        return {}
    schedule = cluster.optimizer.schedule
    if isinstance(schedule, Warmup):
        return {SCHEDULE: schedule, f"{SCHEDULE}.then": schedule.then}
    return {SCHEDULE: schedule}


def fewer_steps(steps: int, count: float) -> int:
    return max(1, round(steps / count))
