"""Show the state of the last task on the algorithm object that a program gave.

Up to 0.5, tasks ran that object itself, so programs read what it had recorded, as in `mine.history`. Each task now runs
a copy. Its state is handed back after the run, and `as_given` hides that state from later runs.
"""

from __future__ import annotations

import copy
import weakref
from collections import deque
from collections.abc import Callable, Mapping
from functools import wraps
from typing import Any, ParamSpec, TypeVar

from ..algorithms import Algorithm
from ..process.call_cache import call_cache
from ..scenario.overrides import get_path, with_named_sections
from ..sim.state.effects import is_self_contained
from ..sim.state.own_copy import namespaces_of, own_copy

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")

_handed_back: dict[int, tuple[Algorithm, dict[str, object]]] = {}
"""By the id of an object: a copy of it as it was given, and a fingerprint of each attribute that was handed back."""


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


def note_task(name: str, given: Algorithm, running: object) -> None:
    """Remember the copy that the latest task of an arm runs, unless it cannot change."""
    if not is_self_contained(given):
        call_cache().setdefault(note_task, {})[name] = running


def hands_state_back(function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """Decorate a function that runs its first argument, `scenario`."""

    @wraps(function)
    def decorated(*arguments: Arguments.args, **options: Arguments.kwargs) -> Result:
        source: Any = arguments[0] if arguments else options.get("scenario")
        try:
            return function(*arguments, **options)
        finally:
            for name, last in call_cache().pop(note_task, {}).items():
                objects = objects_in(source) if isinstance(source, Mapping) else getattr(source, "_objects", {})
                if name in objects:
                    _hand_back(objects[name], last)
                if name in getattr(source, "arms", ()):
                    _hand_back(source.arms[name].algorithm, last)

    return decorated


def as_given(algorithm: Algorithm) -> Algorithm:
    """Return an algorithm without the state that was handed back. What the program has changed since then stays."""
    if id(algorithm) not in _handed_back:
        return algorithm
    before, fingerprints = _handed_back[id(algorithm)]
    given = copy.copy(algorithm)
    for namespace, original in zip(namespaces_of(given), namespaces_of(before), strict=True):
        for name, value in list(namespace.items()):
            if name not in fingerprints or fingerprints[name] != _fingerprint(value):
                continue
            if name in original:
                namespace[name] = original[name]
            else:
                del namespace[name]
    return given


def _hand_back(algorithm: Algorithm, last: object) -> None:
    before = own_copy(as_given(algorithm), {})
    fields = type(algorithm).model_fields if algorithm.model_config.get("frozen") else {"name"}
    fingerprints = {}
    for namespace, recorded in zip(namespaces_of(algorithm), namespaces_of(last), strict=True):
        for name, value in recorded.items():
            if not _refill(namespace.get(name), value) and name not in fields:
                namespace[name] = value
            fingerprints[name] = _fingerprint(namespace.get(name))
    if id(algorithm) not in _handed_back:
        weakref.finalize(algorithm, _handed_back.pop, id(algorithm))
    _handed_back[id(algorithm)] = before, fingerprints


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
    elif hasattr(target, "shape") or callable(target):
        return False
    elif type(target).__setattr__ is object.__setattr__ and hasattr(target, "__dict__"):
        vars(target).update(vars(value))
    else:
        return False
    return True


def _fingerprint(value: object) -> object:
    from ..process.pickles import describe_content  # imports cloudpickle

    try:
        return describe_content(value)[0]
    except Exception:  # such as a list of vectors
        return id(value)
