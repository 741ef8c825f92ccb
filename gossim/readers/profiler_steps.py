"""The training steps that profilers have recorded, one worker for each process."""

from __future__ import annotations

import csv
import io
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

from ..errors import InputError
from .numerals import Rule

DURATION = Rule("a number > 0", lambda x: 0 < x < 1e18)
INSTANT = Rule("a finite number", lambda x: abs(x) < 1e21)


class ProfiledStep(NamedTuple):
    """A step of a rank, with the profiler's `number`."""

    number: int
    begins_s: float
    seconds: float


class Profile(NamedTuple):
    """The content of one file.

    It has `rank` and `world_size`, if the file states them, the steps in order, `warnings`, and the host and number
    of the `process`.
    """

    file: str
    rank: int | None
    world_size: int | None
    steps: list[ProfiledStep]
    warnings: tuple[str, ...] = ()
    process: str | None = None


def in_order(steps: list[ProfiledStep], file: str) -> list[ProfiledStep]:
    """Sort steps by number. No number may occur twice, and no step may begin before the previous one has ended."""
    steps = sorted(steps)
    for before, after in pairwise(steps):
        if before.number == after.number:
            raise InputError(f"{file}: has step {after.number} twice")
        if after.begins_s < before.begins_s + before.seconds - 1e-6:
            raise InputError(f"{file}: step {after.number} begins before step {before.number} has ended")
    return steps


def on_device(steps: Sequence[ProfiledStep], spans_s: Mapping[int, tuple[float, float]]) -> list[ProfiledStep] | None:
    """Return the steps with the times between their ends on the device, or None if they do not end there in turn.

    The CPU only launches the work, and may be ahead by several steps. A step without one before it takes the longer of
    its times on the CPU and on the device.

    Args:
        steps: The steps on the CPU, in order.
        spans_s: When the device began and ended the work of each, by its number.
    """
    found = []
    for step in steps:
        if step.number not in spans_s:
            return None
        (begins_s, ends_s), before = spans_s[step.number], spans_s.get(step.number - 1)
        found.append(step._replace(seconds=ends_s - before[1] if before else max(step.seconds, ends_s - begins_s)))
    return found if all(step.seconds > 0 for step in found) else None


def by_rank(profiles: Sequence[Profile]) -> list[Profile]:
    """Return one profile for each process, by the ranks that the files state. If none states one, their order stays.

    Raises:
        InputError: If two files have the same step of a rank, or if only some files state their rank.
    """
    said, silent = ([each for each in profiles if (each.rank is None) == unknown] for unknown in (False, True))
    if said and silent:
        raise InputError(f"{silent[0].file}: does not say its rank, and {said[0].file} does")
    if other := next((each for each in said if each.world_size != said[0].world_size), None):
        raise InputError(f"{other.file}: is of {other.world_size} ranks, and {said[0].file} of {said[0].world_size}")
    found: dict[object, Profile] = {}
    for profile in profiles:
        key = profile.rank if said else profile.process or profile.file
        other = found.get(key)
        if other is None:
            found[key] = profile
        elif {step.number for step in other.steps}.isdisjoint(step.number for step in profile.steps):  # another cycle
            steps, warnings = sorted(other.steps + profile.steps), other.warnings + profile.warnings
            found[key] = other._replace(file=f"{other.file}, {profile.file}", steps=steps, warnings=warnings)
        elif said:
            raise InputError(f"{profile.file}: is of rank {profile.rank}, and so is {other.file}, with the same steps")
        else:  # processes in containers often have the same number
            warning = f"{profile.file}: has the process and the steps of {other.file}, and is taken for another worker"
            found[profile.file] = profile._replace(warnings=(*profile.warnings, warning))
    if said:
        return sorted(found.values(), key=lambda profile: profile.rank or 0)
    return [profile._replace(rank=place) for place, profile in enumerate(found.values())]


def steps_csv(profiles: Sequence[Profile]) -> str:
    """Return a CSV text with the columns `rank`, `step` and `seconds`."""
    text = io.StringIO()
    rows = csv.writer(text, lineterminator="\n")
    rows.writerow(["rank", "step", "seconds"])
    for profile in profiles:
        rows.writerows([profile.rank, step.number, f"{step.seconds:.9g}"] for step in profile.steps)
    return text.getvalue()
