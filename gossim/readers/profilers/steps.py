"""Training steps recorded by a profiler, with each profiled process as one worker."""

from __future__ import annotations

import csv
import io
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

from ...base.errors import InputError
from ..text.numerals import Rule

DURATION = Rule("a number > 0", lambda x: 0 < x < 1e18)
INSTANT = Rule("a finite number", lambda x: abs(x) < 1e21)


class ProfiledStep(NamedTuple):
    """One training step of a rank. `number` is the step number that the profiler assigned."""

    number: int
    begins_s: float
    seconds: float


class Profile(NamedTuple):
    """The content of one profiler file.

    Attributes:
        file: The path of the file.
        rank: The rank of the process, if the file states it.
        world_size: The number of ranks, if the file states it.
        steps: The steps, in order.
        warnings: Warnings about how the file was interpreted.
        process: The host name and process id, if known.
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
    """Return the steps with device durations, or None if a step has no device span or they finish out of order.

    The CPU only launches work and may run several steps ahead. A step's duration is therefore the time between the end
    of the previous step and its end on the device. A step without a predecessor takes the longer of its CPU and device
    times.

    Args:
        steps: The steps on the CPU, in order.
        spans_s: The start and end time of each step's work on the device, by step number.
    """
    timed = []
    for step in steps:
        if step.number not in spans_s:
            return None
        begins_s, ends_s = spans_s[step.number]
        if step.number - 1 in spans_s:
            _, previous_ends_s = spans_s[step.number - 1]
            seconds = ends_s - previous_ends_s
        else:
            seconds = max(step.seconds, ends_s - begins_s)
        timed.append(step._replace(seconds=seconds))
    return timed if all(step.seconds > 0 for step in timed) else None


def by_rank(profiles: Sequence[Profile]) -> list[Profile]:
    """Return one profile per process, sorted by rank. If no file states a rank, ranks follow the order of the files.

    Raises:
        InputError: If two files have the same step of a rank, or if only some files state their rank.
    """
    ranked = [profile for profile in profiles if profile.rank is not None]
    unranked = [profile for profile in profiles if profile.rank is None]
    if ranked and unranked:
        raise InputError(f"{unranked[0].file}: does not state its rank, but {ranked[0].file} does")
    for profile in ranked:
        if profile.world_size != ranked[0].world_size:
            raise InputError(
                f"{profile.file}: has {profile.world_size} ranks, but {ranked[0].file} has {ranked[0].world_size}"
            )

    merged: dict[object, Profile] = {}
    for profile in profiles:
        key = profile.rank if ranked else profile.process or profile.file
        other = merged.get(key)
        if other is None:
            merged[key] = profile
        elif {step.number for step in other.steps}.isdisjoint(step.number for step in profile.steps):  # another cycle
            steps = sorted(other.steps + profile.steps)
            warnings = other.warnings + profile.warnings
            merged[key] = other._replace(file=f"{other.file}, {profile.file}", steps=steps, warnings=warnings)
        elif ranked:
            raise InputError(f"{profile.file}: has rank {profile.rank}, and so does {other.file}, with the same steps")
        else:  # processes in containers often have the same id
            warning = f"{profile.file}: has the same process id and steps as {other.file}; read as another worker"
            merged[profile.file] = profile._replace(warnings=(*profile.warnings, warning))

    if ranked:
        return sorted(merged.values(), key=lambda profile: profile.rank or 0)
    return [profile._replace(rank=index) for index, profile in enumerate(merged.values())]


def steps_csv(profiles: Sequence[Profile]) -> str:
    """Return the steps as a CSV string with the columns `rank`, `step` and `seconds`."""
    text = io.StringIO()
    rows = csv.writer(text, lineterminator="\n")
    rows.writerow(["rank", "step", "seconds"])
    for profile in profiles:
        rows.writerows([profile.rank, step.number, f"{step.seconds:.9g}"] for step in profile.steps)
    return text.getvalue()
