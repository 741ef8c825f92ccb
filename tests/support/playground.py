"""Asks the playground's engine without a browser, as its page would."""

from __future__ import annotations

import json
from functools import cache
from typing import Any

import numpy as np

import gossim
from gossim.base.files import yaml12
from gossim.decide.study.trials import evaluate
from gossim.interactive.browser import respond
from gossim.interactive.lessons import course, starter_code
from gossim.plots.timeline import ACTIVITIES

LESSONS = {lesson.name: lesson for lesson in course()}
WITH_QUESTIONS = [name for name, lesson in LESSONS.items() if "questions" in lesson.definition]
STARTERS = starter_code()
ACTIVITY_COLOURS = ACTIVITIES


def spent_at_target(scenario):
    """The time and the steps of each seed of the only arm, which runs no further than its target."""
    return evaluate(scenario.written()).spent


def question(lesson: str, number: int) -> dict[str, Any]:
    """A question of a lesson, counted from 1."""
    return LESSONS[lesson].definition["questions"][number - 1]


@cache
def _definition(lesson: str) -> str:
    return LESSONS[lesson].described()["definition"]


def asked(lesson: str, code: str | None = None, **request: Any) -> dict[str, Any]:
    """The answer that the page gets from the engine in the browser."""
    return json.loads(respond(_definition(lesson), json.dumps({"lesson": lesson, **request}), code))


def traced(lesson: str, code: str | None = None, **request: Any) -> dict[str, Any]:
    answer = asked(lesson, code, **request)
    assert "error" not in answer, answer["error"]
    return answer["trace"]


def question_run(
    lesson: str, number: int, changed: bool = True, seed: int | None = None, **values: str
) -> dict[str, Any]:
    """The trace from which a question starts, or that after its task. `values` sets further controls."""
    start = question(lesson, number).get("start", {})
    change = question(lesson, number)["change"] if changed else {}
    code = None
    if "edit" in change:
        assert STARTERS["gosgd_push"].count(change["edit"][0]) == 1
        code = STARTERS["gosgd_push"].replace(*change["edit"])
    values = {**start.get("values", {}), **change.get("values", {}), **values}
    return traced(lesson, code, arm=start.get("arm"), seed=seed, values=values, clicks=change.get("clicks", []))


def states(trace: dict[str, Any], key: str) -> np.ndarray:
    """The `x` or the `alpha` of each node, at the start and after each event."""
    now = [state[key] for state in trace["start"]]
    rows = [list(now)]
    for event in trace["events"]:
        for change in event["nodes"]:
            now[change["node"]] = change[key]
        rows.append(list(now))
    return np.array(rows, dtype=float)


def alpha_sums(trace: dict[str, Any]) -> np.ndarray:
    """Σα after each event: of the workers, in flight and lost."""
    elsewhere = [event["alpha_in_flight"] + event["alpha_lost"] for event in trace["events"]]
    return states(trace, "alpha")[1:].sum(axis=1) + elsewhere


def assert_same_probes(trace: dict[str, Any], expected: dict[str, Any]) -> None:
    for column, values in expected["probes"].items():
        found = np.array(trace["probes"][column], dtype=float)
        np.testing.assert_allclose(found, np.array(values, dtype=float), atol=1e-11, err_msg=column)


def assert_same_as_run(answer: dict[str, Any], rtol: float = 1e-9) -> None:
    """Check the probes of an answer, and its time to the target, against `gossim.run` of its scenario."""
    results = gossim.run(yaml12.read(answer["scenario"]), quiet=True)
    trace = answer["trace"]
    for column, values in trace["probes"].items():
        expected = results.probes[column].to_numpy(dtype=float, na_value=np.nan)
        np.testing.assert_allclose(np.array(values, dtype=float), expected, rtol=rtol, atol=1e-11, err_msg=column)
    if trace["target"]:
        reached_s = np.array(trace["target"]["reached_s"], dtype=float)
        np.testing.assert_equal(reached_s, results.summary()["time_to_target_s"].item())
