"""Show the state of the last task on the algorithm object that a program gave.

Up to 0.5, tasks ran that object itself, so programs read what it had recorded, as in `mine.history`. Each task now runs
a copy. Its state is handed back after the run, and `as_given` hides that state from later runs.
"""

from __future__ import annotations

import copy
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial, wraps
from types import FunctionType, MethodType
from typing import Any, ParamSpec, TypeVar

from ..algorithms import Algorithm
from ..algorithms._base import HANDED_BACK
from ..process.call_cache import call_state, warn_once
from ..sim.inspection.effects import is_self_contained
from ..sim.state.own_copy import namespaces_of, own_copy
from .overrides import get_path, with_named_sections

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")

LAST_TASK_ONLY = (
    "each task runs its own copy of an algorithm, so its attributes and callbacks show only what the last task has "
    "recorded; to keep the records of all arms and seeds, use `w.log`"
)


@dataclass
class _Copies:
    """The `latest` copy of each arm's algorithm, and the arm and seed of all `tasks` that have run a copy."""

    latest: dict[str, object] = field(default_factory=dict)
    tasks: set[tuple[str, int]] = field(default_factory=set)


@dataclass
class _Shown:
    """The `given` value of an attribute, and the `fingerprint` of the one that was handed back in its place."""

    given: tuple[object, ...]  # empty if it had none
    fingerprint: object = None


def objects_in(data: Any) -> dict[str, Algorithm]:
    """Return the algorithm objects in the dictionary of a valid scenario or of its overrides, by arm."""
    arms = get_path(data, "arms")
    if isinstance(arms, list | tuple):
        listed = [arm for arm in arms if isinstance(get_path(arm, "algorithm") or arm, Algorithm)]
        arms = with_named_sections({"arms": listed})["arms"]
    algorithms = {name: get_path(arm, "algorithm") or arm for name, arm in dict(arms or {}).items()}
    for key, value in data.items():
        if key.startswith("arms."):
            algorithms[key.removeprefix("arms.").removesuffix(".algorithm")] = get_path(value, "algorithm") or value
    return {name: each for name, each in algorithms.items() if isinstance(each, Algorithm)}


def note_task(name: str, seed: int, given: Algorithm, running: object) -> None:
    """Remember the copy that the latest task of an arm runs, unless it cannot change."""
    if not is_self_contained(given):
        copies = call_state(_Copies)
        copies.latest[name] = running
        copies.tasks.add((name, seed))


def restores_state(function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """Decorate a function that runs its first argument, `scenario`."""

    @wraps(function)
    def decorated(*arguments: Arguments.args, **options: Arguments.kwargs) -> Result:
        source: Any = arguments[0] if arguments else options.get("scenario")
        try:
            return function(*arguments, **options)
        finally:
            copies = call_state(_Copies)
            latest = copies.latest
            copies.latest = {}

            pairs = []
            for name, last in latest.items():
                objects = objects_in(source) if isinstance(source, Mapping) else getattr(source, "_objects", {})
                if name in objects:
                    pairs.append((objects[name], last))
                if name in getattr(source, "arms", ()):
                    pairs.append((source.arms[name].algorithm, last))
            _hand_back(pairs)

    return decorated


def as_given(algorithm: Algorithm) -> Algorithm:
    """Return an algorithm without the state that was handed back. What the program has changed since then stays."""
    shown = _shown_on(algorithm)
    if not shown:
        return algorithm
    given = copy.copy(algorithm)
    for namespace in namespaces_of(given):
        namespace.pop(HANDED_BACK, None)
        for name in namespace.keys() & shown.keys():
            if shown[name].fingerprint != _fingerprint(namespace[name]):
                continue
            if shown[name].given:
                (namespace[name],) = shown[name].given
            else:
                del namespace[name]
    return given


def _shown_on(algorithm: Algorithm) -> dict[str, _Shown]:
    return dict((algorithm.__pydantic_private__ or {}).get(HANDED_BACK, {}))


def _attributes(algorithm: object) -> dict[str, Any]:
    return {name: value for namespace in namespaces_of(algorithm) for name, value in namespace.items()}


def _hand_back(pairs: list[tuple[Algorithm, object]]) -> None:
    """Give each algorithm the state of its copy. This has three passes, because algorithms may share a container."""
    pairs = [(algorithm, last) for algorithm, last in pairs if _differ(algorithm, last)]
    if pairs and len(call_state(_Copies).tasks) > 1:
        warn_once(LAST_TASK_ONLY)
    before = [_attributes(own_copy(as_given(algorithm), {})) for algorithm, _ in pairs]
    for (algorithm, last), given in zip(pairs, before, strict=True):
        fields = type(algorithm).model_fields if algorithm.model_config.get("frozen") else {"name"}
        shown = _shown_on(algorithm)
        for namespace, recorded in zip(namespaces_of(algorithm), namespaces_of(last), strict=True):
            for name, value in recorded.items():
                is_refilled = _refill(namespace.get(name), value)
                if not is_refilled and name not in fields:
                    namespace[name] = value
                if not is_refilled or name not in shown:  # a shallow copy shares both a container and its record
                    shown[name] = _Shown(())
                shown[name].given = (given[name],) if name in given else ()
        private = (algorithm.__pydantic_private__ or {}) | {HANDED_BACK: shown}
        object.__setattr__(algorithm, "__pydantic_private__", private)
    for algorithm, _ in pairs:
        for name, record in _shown_on(algorithm).items():
            record.fingerprint = _fingerprint(_attributes(algorithm).get(name))


def _differ(algorithm: object, last: object) -> bool:
    own = _attributes(algorithm) | {"name": _attributes(last).get("name")}  # a copy is named by its path
    return any(_fingerprint(own.get(name)) != _fingerprint(value) for name, value in _attributes(last).items())


def _refill(target: Any, value: Any) -> bool:
    """Give an object the content of its copy, because the program may refer to it. Returns whether that is possible."""
    if target is value or type(target) is not type(value):
        return False
    if isinstance(target, dict | set):
        target.clear()
        target.update(value)
    elif isinstance(target, list | deque):
        target.clear()
        target.extend(value)
    elif isinstance(target, MethodType):
        return _refill(target.__self__, value.__self__)
    elif hasattr(target, "shape") or isinstance(target, FunctionType | partial):
        return False
    elif type(target).__setattr__ is object.__setattr__ and hasattr(target, "__dict__"):
        vars(target).update(vars(value))
    else:
        return False
    return True


def _fingerprint(value: object) -> object:
    from .inputs.read_values import content_digest  # imports cloudpickle

    return content_digest(value) or id(value)  # a list of vectors has no digest
