"""Answer a request of the page with a trace. The browser, `gossim lab` and the build all use this module."""

from __future__ import annotations

import json
from collections.abc import Callable
from importlib.util import find_spec
from typing import Any

from ..algorithms import Algorithm
from ..base.errors import InputError, NeedsTorch, RunError, did_you_mean, error_summary, located_error
from ..base.files import yaml12
from ..base.files.trust import trusting
from ..scenario.scenario import Scenario
from .controls import Control
from .experiment import Experiment, experiment_of
from .lessons import Lesson
from .plane import NumpyPlane, Plane, TorchPlane, runs_in_numpy
from .request import Request
from .scene import trace_of
from .trace import Record, Tracer


def describe_error(error: BaseException) -> Record:
    """Return the `message` of an error."""
    return {"message": error_summary(error) if isinstance(error, InputError | RunError) else located_error(error)}


def answer(
    lesson: Lesson,
    request: Request,
    custom: type[Algorithm] | None = None,
    is_due: Callable[[], bool] = lambda: False,
    describe: Callable[[BaseException], Record] = describe_error,
) -> Record:
    """Run one arm of a lesson's scenario, with the changes of a request.

    Args:
        lesson: The lesson that the request names.
        request: The arm, the seed, the values of the controls and the clicks.
        custom: An algorithm that replaces the arm's.
        is_due: Called after every event. The trace ends there if it returns true.
        describe: Turns an error into plain data.

    Returns:
        The `arm`, the `seed`, the `controls` and `notes`. If the settings are valid, also the `scenario` as YAML and
        the `trace`. If they are not, or if the run fails, there is an `error`. If the trace ends early,
        `can_continue` says whether more real time would extend it.
    """
    base = lesson.scenario
    name = request.arm if request.arm in base.arms else next(iter(base.arms))
    controls = lesson.controls(name)
    if custom is not None:
        controls = [control for control in controls if control.algorithm_fields <= set(custom.model_fields)]
    seed = base.seed if request.seed is None else request.seed
    result: Record = {"arm": name, "seed": seed, "controls": [_described(control) for control in controls], "notes": []}
    try:
        _require_known_names(lesson, request)
        with trusting(base.trust):
            _run(experiment_of(base, name, controls, request, custom), is_due, result)
    except Exception as error:  # an algorithm may raise anything
        result["error"] = describe(error)
    return result


def to_json(data: Any) -> str:
    """Serialize an answer. JSON has no infinity and no NaN, so they become null."""
    try:
        return json.dumps(data, allow_nan=False, separators=(",", ":"))
    except ValueError:
        return to_json(json.loads(json.dumps(data), parse_constant=lambda _: None))


def _require_known_names(lesson: Lesson, request: Request) -> None:
    """Raise InputError for an unknown arm or control. A control of another arm keeps its value, without effect."""
    arms = lesson.scenario.arms
    if request.arm is not None and request.arm not in arms:
        raise InputError(f"arm = {request.arm:.60}: there is no such arm{did_you_mean(request.arm, arms)}")
    known = {control.key for name in arms for control in lesson.controls(name)}
    for key in request.values.keys() - known:
        raise InputError(f"{key:.60}: there is no such control{did_you_mean(key, known)}")


def _run(experiment: Experiment, is_due: Callable[[], bool], result: Record) -> None:
    """Add the scenario, its notes and its trace to `result`. If the run fails, the trace ends there."""
    scenario = experiment.scenario
    (arm,) = scenario.arms.values()
    result["scenario"] = yaml12.write(scenario.written())
    result["notes"] += experiment.notes
    if arm.algorithm.sends_along_topology():
        result["notes"] += [f"Warning: {text}." for text in arm.topology.weight_warnings(arm.workers)]
    if arm.problem is None:
        _trace(scenario, Plane(scenario.seed), is_due, result)
        return
    has_torch = find_spec("torch") is not None
    if not has_torch or (not scenario.own_code() and runs_in_numpy(arm)):
        try:
            _trace(scenario, NumpyPlane(arm, scenario.seed), is_due, result)
            return
        except NeedsTorch:
            if not has_torch:
                raise

    from ..numeric.runtime import thread_context  # imports torch

    plane = TorchPlane(arm, scenario.seed)
    with thread_context(plane.problem):
        _trace(scenario, plane, is_due, result)


def _trace(scenario: Scenario, plane: Plane, is_due: Callable[[], bool], result: Record) -> None:
    (arm,) = scenario.arms.values()
    tracer = Tracer(arm, scenario.seed, plane)
    try:
        tracer.run(is_due)
    finally:
        result["trace"] = trace_of(scenario, tracer)
    if not tracer.world.finished:
        shown_s = tracer.world.clock.now_s
        result["can_continue"] = tracer.was_due
        result["notes"].append(f"This is only the first {shown_s:.3g} s of the run; gossim run completes it.")


def _described(control: Control) -> Record:
    options = [{"value": option.value, "label": option.label} for option in control.options]
    return control._asdict() | {"options": options}
