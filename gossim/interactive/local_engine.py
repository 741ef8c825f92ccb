"""The engine of the lab, in this process. A request selects values of controls; it has no code, paths or sizes."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import Any

from ..base.errors import InputError, did_you_mean
from ..scenario.estimates.limits import require_feasible
from ..scenario.scenario import Scenario
from ..scenario.sources import scenario_of
from .engine import answer, to_json
from .lessons import Lesson, course
from .request import Request
from .stored_runs import edited_runs

BUDGETS_S = {"preview": 0.5, "run": 8.0, "more": 100.0}
"""The real time after which a trace ends, by the kind of request. The page shows a preview while it waits, and asks
for more only if the user does."""

DEFAULT_SCENARIO = "averaging"


class LocalEngine:
    """Answers requests about the lessons, and about a scenario. The page opens with the scenario if one is given.

    Attributes:
        lessons: The tabs of the page, by name.
        stored: The runs with the lessons' own edits of the code, which a request can name by their number.

    Raises:
        InputError: If the scenario exceeds the limits of a run.
    """

    def __init__(self, scenario: Scenario | None):
        own = Lesson.of(scenario or scenario_of(DEFAULT_SCENARIO))
        require_feasible(own.scenario, stored=True, has_override=False)
        lessons = course()
        self.lessons = {lesson.name: lesson for lesson in ([own, *lessons] if scenario else [*lessons, own])}
        self.stored = edited_runs(lessons)
        self._running = threading.Lock()

    def stored_answer(self, number: Any) -> str:
        """Return the answer of one of the `stored` runs, as JSON. Raises InputError if there is no such run."""
        if type(number) is not int or not 0 <= number < len(self.stored):
            raise InputError("there is no such stored run")
        with self._running:
            return to_json(self.stored[number].answer())

    def respond(self, data: Any, budget_s: float, is_abandoned: Callable[[], bool] = lambda: False) -> str:
        """Return the answer to a request, as JSON. Its trace ends after `budget_s`, or once it `is_abandoned`.

        Raises:
            InputError: If the request is malformed.
        """
        request = Request.parse(data)
        if request.lesson not in self.lessons:
            raise InputError(f"lesson: there is no such lesson{did_you_mean(request.lesson, self.lessons)}")
        deadline_s = None

        def is_due() -> bool:
            nonlocal deadline_s
            deadline_s = deadline_s or time.monotonic() + budget_s  # from the first event, after the data has loaded
            return is_abandoned() or time.monotonic() > deadline_s

        with self._running:
            return to_json(answer(self.lessons[request.lesson], request, is_due=is_due))
