"""Scenarios as plain mappings: combine arms with the shared sections, and change values by dotted path."""

from __future__ import annotations

import copy
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from ..errors import InputError, ScenarioError, nearest
from ..optimizers import sgd_unless_named
from ..schema.violations import Violation, short


def merged_arm(shared: Mapping[str, Any], own: Mapping[str, Any]) -> dict[str, Any]:
    """Return the sections of an arm: `shared`, changed by the arm's own.

    An arm with fewer workers has the first of them, and the shared stragglers and faults apply only to these.
    """
    if "optimizer" in shared:  # with its default name written out, because an arm may name another
        shared = {**shared, "optimizer": sgd_unless_named(shared["optimizer"])}
    arm = _merge(shared, own)
    workers = arm.get("workers")
    if "workers" not in own or type(workers) not in (int, float):  # 1e3 is a whole number
        return arm
    compute, own_compute = arm.get("compute"), own.get("compute")
    inherits = not (isinstance(own_compute, Mapping) and "stragglers" in own_compute)
    if inherits and isinstance(compute, Mapping) and "stragglers" in compute:
        arm["compute"] = {**compute, "stragglers": _present(compute["stragglers"], workers)}
    if "faults" in arm and "faults" not in own:
        arm["faults"] = _present(arm["faults"], workers)
    return arm


def _present(rules: Any, workers: float) -> Any:
    """Return `rules` without absent workers. Malformed rules are left for the validation to refuse."""
    if not isinstance(rules, list):
        return rules
    present = []
    for rule in rules:
        if isinstance(rule, Mapping) and isinstance(rule.get("workers"), list):
            left = [worker for worker in rule["workers"] if not (type(worker) in (int, float) and worker >= workers)]
            present.append({**rule, "workers": left})  # kept even if empty, because its place names its random numbers
        else:
            present.append(rule)
    return present


_KIND = ("name", "distribution")
"""Keys whose value says what a mapping describes."""

_MEMBERS = ("distribution", "matrix", "regions", "replay", "per_sample_s", "flops_per_s")
"""Keys whose presence says it."""


def _merge(base: Any, own: Any) -> Any:
    """Merge `own` into `base`, mapping by mapping. A mapping that describes something else replaces the old one."""
    if not (isinstance(base, Mapping) and isinstance(own, Mapping)):
        return own
    if any(key in own and own[key] != base.get(key) for key in _KIND):
        return own
    if any((key in own) != (key in base) for key in _MEMBERS) and any(key in own for key in _MEMBERS):
        return own
    return {**base, **{key: value if key == "places" else _merge(base.get(key), value) for key, value in own.items()}}


def difference(arm: Mapping[str, Any], base: Mapping[str, Any]) -> dict[str, Any]:
    """Return the smallest mapping with which `_merge` turns `base` into `arm`."""
    changed = {}
    for key, value in arm.items():
        old = base.get(key)
        if value == old:
            continue
        if (
            key != "places"
            and isinstance(value, Mapping)
            and isinstance(old, Mapping)
            and _merge(old, difference(value, old)) == value
        ):
            value = difference(value, old)
        changed[key] = value
    return changed


def set_path(data: Any, path: str, value: Any, source: str) -> None:
    """Set the value at the dotted `path`, in which numbers count list items.

    `data` must come from `plain`. If another place had the same dictionary, it would change too.
    """
    *way, last = path.split(".")
    here = data
    for part in way:
        if isinstance(here, list) and part.isdecimal() and int(part) < len(here):
            inner = here[int(part)]
        elif isinstance(here, dict):
            inner = here[part] = {} if here.get(part) is None else here[part]
        else:
            raise ScenarioError(source, [f"{path}: there is no '{part}' to change"])
        if not isinstance(inner, dict | list):
            rule = f"'{part}' is {short(inner)}, which has no parts; set it as a whole"
            raise ScenarioError(source, [Violation((path,), value, rule)])
        here = inner
    if isinstance(here, list):
        if not (last.isdecimal() and int(last) < len(here)):
            raise ScenarioError(source, [f"{path}: the list has no item '{last}'"])
        here[int(last)] = plain_copy(value)
    else:
        here[last] = plain_copy(value)


def reject_misspelled_arms(data: Any, paths: Collection[str], source: str) -> None:
    """Raise ScenarioError if one of the `paths` that were set has made an arm without an algorithm's name."""
    arms = data["arms"] if isinstance(get_path(data, "arms"), Mapping) else {}
    whole = [str(name) for name, arm in arms.items() if _has_algorithm(arm)]
    whole += [name for name in arms if {f"arms.{name}", f"arms.{name}.algorithm"} & set(paths)]  # refused later
    for path in paths:
        section, *rest = path.split(".")
        if section == "arms" and rest and rest[0] not in whole:
            raise ScenarioError(source, [f"{path}: unknown arm '{rest[0]}'{nearest(rest[0], whole)}"])


def _has_algorithm(arm: Any) -> bool:
    algorithm = get_path(arm, "algorithm")
    return "name" in algorithm if isinstance(algorithm, Mapping) else algorithm is not None


def get_path(data: Any, path: str) -> Any:
    """Return the value at the dotted `path`, or None."""
    for part in path.split("."):
        if isinstance(data, list) and part.isdecimal() and int(part) < len(data):
            data = data[int(part)]
        else:
            data = data.get(part) if isinstance(data, Mapping) else None
    return data


def overlapping_keys(key: str, keys: Iterable[Any]) -> list[str]:
    """Return those of `keys` that set `key`, a part of it, or something that contains it."""
    texts = [other for other in keys if isinstance(other, str)]
    return [other for other in texts if f"{other}.".startswith(f"{key}.") or f"{key}.".startswith(f"{other}.")]


_UNCHANGEABLE = frozenset({str, int, float, bool, type(None)})


def plain_copy(value: Any) -> Any:
    """Return a copy in which every place has a value of its own, with numpy's numbers and arrays converted to Python's.

    Aliases in a file and dictionaries from Python can be the same object at several places, and `copy.deepcopy` keeps
    that. Raises InputError if a value contains itself.
    """
    try:
        return _plain(value)
    except RecursionError:
        raise InputError("a list or mapping contains itself, or has too many levels") from None


def _plain(value: Any) -> Any:
    kind = type(value)
    if kind in _UNCHANGEABLE:
        return value
    if kind is list:
        return [_plain(inner) for inner in value]
    if kind is dict or isinstance(value, Mapping):
        return {key: _plain(inner) for key, inner in value.items()}
    return value.tolist() if hasattr(value, "tolist") else copy.deepcopy(value)  # numpy need not be imported for this
