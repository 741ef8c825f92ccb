"""Warnings about the files that a scenario names, and about how they were read."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from pydantic import BaseModel

from ...base.errors import MANY
from ...base.validation.violations import Violation
from ...cluster.compute.replay import Replay
from ...cluster.durations import Empirical
from ...problems.data._base import ReadSpec
from ...readers.from_file import FromFile
from ...readers.matrices.labels import LabelsWorkers, label_conflicts
from ..arm import Arm
from ..compared import Compared


def file_warnings(section: Any, path: tuple[str, ...] = ()) -> Iterator[Violation]:
    """Yield the readers' assumptions and warnings for the files named in a section and its subsections."""
    if isinstance(section, FromFile | Empirical):
        yield from (Violation(path, None, note) for note in dict.fromkeys(section.read().notes))
    if isinstance(section, ReadSpec):
        yield from (Violation(path, None, note) for note in section.notes())
    elif isinstance(section, BaseModel):
        for key, inner in section:
            yield from file_warnings(inner, (*path, key))
    elif isinstance(section, tuple) and section and isinstance(section[0], BaseModel):
        for number, inner in enumerate(section):
            yield from file_warnings(inner, (*path, str(number)))


def label_warnings(arm: Arm) -> Iterator[Violation]:
    """Warn if the labels in an arm's files suggest different numberings of the workers."""
    for conflict in label_conflicts(_labelled_inputs(arm)):
        yield Violation(("workers",), None, conflict)


def _labelled_inputs(section: BaseModel) -> dict[str, tuple[str, ...]]:
    """Return the labels of the workers in each file of a section and its subsections."""
    inputs = section.labelled_inputs() if isinstance(section, LabelsWorkers) else {}
    for _, inner in section:
        if isinstance(inner, BaseModel):
            inputs |= _labelled_inputs(inner)
    return inputs


def replay_warnings(scenario: Compared) -> Iterator[Violation]:
    """Warn about recorded step times that are shorter than the run and are therefore repeated."""
    for arm in scenario.arms.values():
        replay = arm.compute.time_s
        until = arm.until
        if not isinstance(replay, Replay) or replay.at_end != "wrap" or until.time_s is None:
            continue

        total_s = {rank: float(times.sum()) for rank, times in replay.recorded().items() if rank < arm.workers}
        rank = min(total_s, key=total_s.__getitem__)
        if total_s[rank] < until.time_s:
            rule = f"has {total_s[rank]:g} s of steps for worker {rank}, but the run may last {until.time_s:g} s"
            yield Violation(("compute", "time_s", "replay"), replay.file, f"{rule}; its times are repeated")


def array_warnings(scenario: Compared) -> Iterator[Violation]:
    """Warn about arrays in data files that no arm reads."""
    unused: dict[str, set[str]] = {}
    for arm in scenario.arms.values():
        if not (arm.problem and arm.problem.data):
            continue
        for file, names in arm.problem.data.unused().items():
            unused[file] = unused.get(file, names) & names

    for file, names in unused.items():
        if names:
            listed = ", ".join(f"'{name}'" for name in sorted(names)[:MANY])
            yield Violation(("problem", "data", "file"), file, f"has arrays that are not used: {listed}")
