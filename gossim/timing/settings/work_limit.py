"""The limits on the work of a run, and which of them is meant to end it."""

from __future__ import annotations

import math

from ...base.units import ticks
from ...cluster.compute.compute_time import Pace, RecordingExhausted
from .sections import Settings

MAX_TIMED_WORKERS = 1024
MAX_TIMED_STEPS = 32 * MAX_TIMED_WORKERS
"""The possible work is extrapolated from this many evenly spaced workers, and this many of their steps in total."""


def work_limits(settings: Settings) -> dict[str, int]:
    """Return the steps of all workers together that each limit on work allows, by its key in `until`."""
    until = settings.until
    limits = {
        "steps": until.steps and until.steps * settings.workers,
        "gradient_steps": until.gradient_steps,
        "epochs": settings.gradients_in_epochs(),
    }
    return {key: steps for key, steps in limits.items() if steps}


def counting_limit(settings: Settings) -> str | None:
    """Return the key of the limit on work that counts, or None if the run is meant to end by time, cost or energy.

    The lowest limit on work counts if workers that never fail or wait could reach it within the other limits. A limit
    of either kind that is only there for safety therefore changes nothing. The answer is the same for all seeds.
    """
    settings = settings.as_planned()
    limits = work_limits(settings)
    if not limits:
        return None

    lowest = min(limits, key=limits.__getitem__)
    end_s = settings.end_s
    if end_s == math.inf or possible_work(settings, end_s) >= limits[lowest]:
        return lowest
    return None


def possible_work(settings: Settings, end_s: float) -> float:
    """Return the steps that all workers together take until `end_s` if they never fail or wait."""
    timed = range(0, settings.workers, math.ceil(settings.workers / MAX_TIMED_WORKERS))
    steps_each = MAX_TIMED_STEPS // len(timed)
    steps = sum(_possible_steps(settings.gradient_s(0, worker), ticks(end_s), steps_each) for worker in timed)
    return steps * settings.workers / len(timed)


def _possible_steps(pace: Pace, end: int, timed_steps: int) -> float:
    """Return the steps of one worker until the tick `end`. After `timed_steps`, its mean speed is extrapolated."""
    now_s = 0.0
    now = 0
    steps = 0
    while steps < timed_steps:
        try:
            step_s = pace(now_s)
        except RecordingExhausted:
            break
        now_s += step_s
        now += ticks(step_s)
        if now > end:
            return steps
        steps += 1
    return steps * end // max(1, now)
