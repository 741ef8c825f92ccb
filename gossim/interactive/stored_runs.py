"""The runs on the path through the lessons. They are stored with the page, so that it needs no Python for them."""

from __future__ import annotations

import itertools
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from .engine import answer
from .lessons import Lesson, starter_code
from .request import Request
from .student_code import load_algorithm
from .student_mistakes import MODULE
from .trace import Record

OTHER_SEEDS = (1, 2, 3)
"""The seeds that are stored for a task that lets the student try others."""


class StoredRun(NamedTuple):
    """A `request` about a `lesson`, and the edited starter `code` that it runs, if any."""

    lesson: Lesson
    request: Request
    code: str | None = None

    def described(self) -> Record:
        """Return what the page needs in order to recognize the run."""
        return {"request": self.request.model_dump(), "code": self.code}

    def answer(self) -> Record:
        """Compute the run. A module of the user that has the name of the editor's stays imported."""
        if self.code is None:
            return answer(self.lesson, self.request)
        own = sys.modules.pop(MODULE, None)
        try:
            return answer(self.lesson, self.request, load_algorithm(self.code))
        finally:
            del sys.modules[MODULE]
            if own is not None:
                sys.modules[MODULE] = own


def stored_runs(lessons: Sequence[Lesson]) -> list[StoredRun]:
    """Return the runs of all questions and races, each once."""
    runs = (run for lesson in lessons for step in _steps(lesson) for run in _runs_of(lesson, step))
    return list({(run.request.model_dump_json(), run.code): run for run in runs}.values())


def edited_runs(lessons: Sequence[Lesson]) -> list[StoredRun]:
    """Return the runs of the questions that edit the code."""
    steps = [(lesson, step) for lesson in lessons for step in _steps(lesson) if "edit" in step.get("change", {})]
    return [run for lesson, step in steps for run in _runs_of(lesson, step) if run.code is not None]


def first_runs(lessons: Sequence[Lesson]) -> list[StoredRun]:
    """Return the runs with which the tabs open."""
    return [run for lesson in lessons for run in _runs_of(lesson, {"start": _steps(lesson)[0].get("start", {})})]


def _steps(lesson: Lesson) -> list[dict[str, Any]]:
    """Return the questions. A lesson without any is one step."""
    return list(lesson.definition.get("questions") or [lesson.definition])


def _runs_of(lesson: Lesson, step: Mapping[str, Any]) -> Iterator[StoredRun]:
    start = step.get("start", {})
    change = step.get("change", {})
    arms = list(lesson.scenario.arms)
    if lesson.definition.get("subject") != "race":
        arms = [start.get("arm", arms[0])]
    for arm in arms:
        first = Request(lesson=lesson.name, arm=arm, values=start.get("values", {}))
        steps = _subsets(change.get("values", {}))  # the student changes one control after the other
        requests = [first.model_copy(update={"values": first.values | values}) for values in steps]
        if "clicks" in change:
            requests.append(Request.parse(first.model_dump() | {"clicks": change["clicks"]}))
        for request in requests:
            yield StoredRun(lesson, request)
            for key in step.get("explore", ()):
                yield from (StoredRun(lesson, other) for other in _explored(lesson, request, key, first))
        if "edit" in change:
            yield StoredRun(lesson, first, starter_code()[lesson.starter(arm)].replace(*change["edit"]))


def _subsets(values: Mapping[str, str]) -> Iterator[dict[str, str]]:
    for count in range(len(values) + 1):
        yield from map(dict, itertools.combinations(values.items(), count))


def _explored(lesson: Lesson, request: Request, key: str, first: Request) -> Iterator[Request]:
    """Yield the request with each option of a control. As on the page, a default is named only if `first` names it."""
    if key in ("arm", "seed"):
        others = OTHER_SEEDS if key == "seed" else lesson.scenario.arms
        yield from (request.model_copy(update={key: other}) for other in others)
        return
    assert request.arm is not None
    (control,) = (each for each in lesson.controls(request.arm) if each.key == key)
    for option in control.options:
        if option.value != control.default or key in first.values:
            yield request.model_copy(update={"values": request.values | {key: option.value}})
