"""What the name of a column in a training log says about its content."""

from __future__ import annotations

import re
from collections.abc import Sequence
from enum import IntEnum
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from ...base.validation.quantities import STEPS_PER_S
from ...base.validation.unit_names import normalise_unit, time_unit_key
from ..text.header import ColumnSpec, fold_name
from ..text.numerals import readings


class Role(IntEnum):
    """The kinds of columns with times, from the most to the least certain source of step times."""

    SECONDS = 0  # the name that gossim writes
    STEP = 1  # step_time, ms/iter
    COMPUTE = 2  # compute_time
    RATE = 3  # it/s
    DURATION = 4
    TIME = 5  # usually a duration
    ELAPSED = 6  # since the previous row, or since the start
    UNIT = 7  # only a unit, such as ms
    CLOCK = 8  # timestamp, _runtime
    COMMUNICATION = 9


class Meaning(NamedTuple):
    """The role of a column, and the unit that its name states, if any."""

    role: Role
    unit: str | None


STEP_WORDS = "steps?|its?|iters?|iterations?|batch|batches|minibatch|updates?"

_WORDS = {
    Role.COMMUNICATION: "comms?|communication|allreduce|sync|nccl",
    Role.COMPUTE: "comput(e|ing|ation)|fwdbwd|forwardbackward",
    Role.CLOCK: "timestamps?|ts|datetime|date|relative|unix|clock",
    Role.STEP: f"{STEP_WORDS}|endtoend|dt|(step|iter|batch)time",
    Role.DURATION: "durations?|dur|latency|took|delta",
    Role.ELAPSED: "elapsed|runtime|wall|walltime|wallclock",
    Role.TIME: "times?|timings?|timers?|t",
}
"""The words that give a column its role. The first role with a word in the name applies."""

_FILLERS = re.compile(
    "train|training|trainer|perf|performance|metrics?|stats|throughput|speed|global|local|avg|average|mean|in|of|per|"
    "process|total|/"
)

RUN = re.compile(r"(.+) - (.+)")
"""Matches a column of a chart that W&B exported. The groups are the run and the metric."""

NUMBERED = re.compile(r"((?:rank|worker|node|host|gpu|device|machine|hostname|local_rank)[ _-]?\d+)[ _/-]*(.*)", re.I)
"""Matches the name of a per-machine column. The groups of `node3_ms` are `node3` and `ms`."""

TIMED = re.compile(r"time|duration|latency|elapsed|(?<![a-z/])(?<!per_)(?<!per )([mun]?s|secs?|seconds)(?![a-z])")
"""Matches a lower-case name that suggests a time, even if its other words are unknown."""

STEP_NUMBERS = (
    r"(\w+/)?global step",
    r"(\w+[/ ])?(iteration|iter|step)( (id|idx|index|number|num))?|it",
    r"batch( idx)?",
)
"""Patterns for the folded name of the column that counts steps, the best first."""


def owner_and_metric(name: str) -> tuple[str, str]:
    """Split the name of a column that belongs to one run or machine. For other columns, the owner is ""."""
    match = RUN.fullmatch(name) or NUMBERED.fullmatch(name)
    return (match[1], match[2]) if match else ("", name)


@lru_cache(maxsize=4096)
def meaning_of(name: str) -> Meaning | None:
    """Return the meaning of a column, or None unless every word in its name is known, as in `train/iter_time (ms)`."""
    owner, metric = owner_and_metric(name)
    if metric.endswith(("__MIN", "__MAX")):
        return None

    text = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", normalise_unit(metric)).lower()
    text = re.sub(r"(end)\W?_?(to)\W?_?(end)|(all)[ _-](reduce)|(fwd|forward)[ _+-](bwd|backward)", _joined, text)
    text = re.sub("wall[ _-]clock", "wallclock", text)
    text, rates = re.subn(rf"(?<![a-z])(?<!time/)({STEP_WORDS})/(s|secs?|seconds?)(?![a-z])", " ", text)

    words = [word for word in re.findall(r"[^\W_]+|[/%]", text) if not _FILLERS.fullmatch(word)]
    units = set(filter(None, map(time_unit_key, words)))
    others = [word for word in words if not time_unit_key(word)]
    roles = [role for role, pattern in _WORDS.items() if any(re.fullmatch(pattern, word) for word in others)]
    if len(units) > 1 or not all(re.fullmatch("|".join(_WORDS.values()), word) for word in others):
        return None
    if rates:
        return None if units else Meaning(Role.RATE, STEPS_PER_S)

    unit = next(iter(units), None)
    if unit in ("min", "h") and len(words) == 1 and words[0] == unit:  # a minimum, or a letter
        return None
    if not roles:
        is_machine = bool(owner) and not metric
        if not (unit or is_machine):
            return None
        return Meaning(Role.SECONDS if text == "seconds" else Role.UNIT, unit)
    if not unit and all(re.fullmatch(STEP_WORDS, word) for word in others):  # a step number
        return None
    return Meaning(roles[0], unit)


def _joined(match: re.Match[str]) -> str:
    return "".join(filter(None, match.groups()))


def time_columns(names: Sequence[str]) -> list[int]:
    """Return the indices of the names that may hold times. A line with a number is a row, and has none."""
    if any(map(readings, names)):
        return []
    return [column for column, name in enumerate(names) if name and meaning_of(name)]


def columns_named(names: Sequence[str], wanted: str) -> list[int]:
    """Return the indices of the columns with this name or, failing that, with this metric."""
    matches = ColumnSpec(wanted).indices_in(names)
    if matches:
        return matches

    for column, name in enumerate(names):
        _, metric = owner_and_metric(name)
        if name and fold_name(metric) == fold_name(wanted):
            matches.append(column)
    return matches


def step_column(names: Sequence[str]) -> int | None:
    """Return the index of the column that counts steps, or None."""
    folded = [fold_name(owner_and_metric(name)[1]) for name in names]
    for pattern in STEP_NUMBERS:
        for column, name in enumerate(folded):
            if re.fullmatch(pattern, name):
                return column
    return None


class Tag(NamedTuple):
    """The `metric` in an export of TensorBoard, and what its column `Step` counts if that is not steps, or ""."""

    metric: str
    axis: str


def tensorboard_tag(file: str, names: Sequence[str]) -> Tag | None:
    """Return what the name of a file says about it if it has the columns of TensorBoard's export, or else None."""
    if [name.lower() for name in names if name][-3:] != ["wall time", "step", "value"]:
        return None
    tag = re.sub(r".*tag-| ?\(\d+\)$", "", Path(file).stem)
    # Megatron writes `lm loss vs samples`, and DeepSpeed writes `Train/Samples/train_loss`.
    axis = re.search(r"[ _-]vs?\.?[ _-](samples|tokens|examples|epochs?)$|^train_(samples|tokens)_(?!per)", tag, re.I)
    if axis is None:
        return Tag(tag, "")
    return Tag(tag.replace(axis[0], ""), (axis[1] or axis[2]).lower())
