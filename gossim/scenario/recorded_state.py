"""Copy the state of the last task back to the algorithm object that the user's program passed in.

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
    return {name: algorithm for name, algorithm in algorithms.items() if isinstance(algorithm, Algorithm)}


def note_task(name: str, seed: int, given: Algorithm, running: object) -> None:
    """Remember the copy that the latest task of an arm runs, unless it cannot change."""
    if not is_self_contained(given):
        copies = call_state(_Copies)
        copies.latest[name] = running
        copies.tasks.add((name, seed))


def restores_state(function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """Decorate a function that runs its first argument, `scenario`, so that it hands back the algorithms' state."""

    @wraps(function)
    def decorated(*arguments: Arguments.args, **options: Arguments.kwargs) -> Result:
        source: Any = arguments[0] if arguments else options.get("scenario")
        try:
            return function(*arguments, **options)
        finally:
            _hand_back(_pop_latest_copies(source))

    return decorated


def _pop_latest_copies(source: Any) -> list[tuple[Algorithm, object]]:
    """Pair each algorithm object of a scenario or dictionary with the copy that ran last, and forget the copies."""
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
    return pairs


def as_given(algorithm: Algorithm) -> Algorithm:
    """Return an algorithm without the state that was handed back. What the program has changed since then stays."""
    records = _handed_back_records(algorithm)
    if not records:
        return algorithm

    restored = copy.copy(algorithm)
    for namespace in namespaces_of(restored):
        namespace.pop(HANDED_BACK, None)
        for name in namespace.keys() & records.keys():
            if records[name].fingerprint != _fingerprint(namespace[name]):
                continue
            if records[name].given:
                (namespace[name],) = records[name].given
            else:
                del namespace[name]
    return restored


def _handed_back_records(algorithm: Algorithm) -> dict[str, _Shown]:
    return dict((algorithm.__pydantic_private__ or {}).get(HANDED_BACK, {}))


def _attributes(algorithm: object) -> dict[str, Any]:
    return {name: value for namespace in namespaces_of(algorithm) for name, value in namespace.items()}


def _hand_back(pairs: list[tuple[Algorithm, object]]) -> None:
    """Give each algorithm the state of its copy. This has three passes, because algorithms may share a container."""
    pairs = [(algorithm, last) for algorithm, last in pairs if _differ(algorithm, last)]
    if pairs and len(call_state(_Copies).tasks) > 1:
        warn_once(LAST_TASK_ONLY)

    originals = [_attributes(own_copy(as_given(algorithm), {})) for algorithm, _ in pairs]
    for (algorithm, last), original in zip(pairs, originals, strict=True):
        _transfer_state(algorithm, last, original)
    for algorithm, _ in pairs:
        for name, record in _handed_back_records(algorithm).items():
            record.fingerprint = _fingerprint(_attributes(algorithm).get(name))


def _transfer_state(algorithm: Algorithm, last: object, original: Mapping[str, Any]) -> None:
    """Give an algorithm the attributes of its `last` copy, and record their `original` values for `as_given`."""
    read_only = type(algorithm).model_fields if algorithm.model_config.get("frozen") else {"name"}
    records = _handed_back_records(algorithm)
    for namespace, last_namespace in zip(namespaces_of(algorithm), namespaces_of(last), strict=True):
        for name, value in last_namespace.items():
            is_refilled = _refill(namespace.get(name), value)
            if not is_refilled and name not in read_only:
                namespace[name] = value
            if not is_refilled or name not in records:  # a shallow copy shares both a container and its record
                records[name] = _Shown(())
            records[name].given = (original[name],) if name in original else ()

    private = (algorithm.__pydantic_private__ or {}) | {HANDED_BACK: records}
    object.__setattr__(algorithm, "__pydantic_private__", private)


def _differ(algorithm: object, last: object) -> bool:
    current = _attributes(algorithm) | {"name": _attributes(last).get("name")}  # a copy is named by its path
    return any(_fingerprint(current.get(name)) != _fingerprint(value) for name, value in _attributes(last).items())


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
