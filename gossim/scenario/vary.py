"""Run every arm once for each value of some keys, as arms of one scenario: `gosgd_push (factor=5)`, `gosgd_push
(factor=20)`.
"""

from __future__ import annotations

import itertools
import json
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ..errors import ScenarioError, nearest
from ..files.trust import trusting
from ..schema.quantities import tried_values
from ..schema.violations import Violation
from ..settings import Settings
from .overrides import difference, get_path, overlapping_keys, plain_copy
from .scenario import Scenario
from .user_objects import with_names

MOST_ARMS = 200
"""The most arms of a run. Figures and tables with more would be unreadable."""

Values = Mapping[str, Sequence[Any]]


class Variant(NamedTuple):
    """An `arm` with certain values for the keys that affect it, and its `name` among the others."""

    arm: str
    values: Mapping[str, Any]
    name: str


def vary_arms(scenario: Scenario, grid: Values, source: str = "scenario") -> Scenario:
    """Return a scenario with every arm once for each value of a key, or each combination of the values of several.

    A key within an arm, `arms.NAME.…`, affects only that arm, and replaces the same shared key there. An arm with its
    own value for a shared key runs once and keeps its name.

    Args:
        scenario: The scenario to vary.
        grid: The values of each dotted key.
        source: The scenario's name in messages.

    Raises:
        ScenarioError: If a key cannot be varied, has no values or the same value twice, or makes an arm that cannot
            run.
    """
    return with_arms(scenario, variants(scenario, grid, source), source)


def variants(scenario: Scenario, grid: Values, source: str = "scenario") -> list[Variant]:
    """Return the arms that `varied` makes, in the same order.

    Raises:
        ScenarioError: As in `varied`.
    """
    grid = {key: plain_copy(list(values) if isinstance(values, tuple) else values) for key, values in grid.items()}
    grid = {key: tried_values(key, values) for key, values in with_names(grid).items()}
    if wrong := list(_wrong(scenario, grid)):
        raise ScenarioError(source, wrong)
    concerned = {key: _concerned(scenario, key, values, source) for key, values in grid.items()}
    if idle := set(grid).difference(*(_keys_for(arm, grid) for arm in scenario.arms)):
        told = [Violation((key,), None, "has no effect: each arm's own key varies too") for key in sorted(idle)]
        raise ScenarioError(source, told)
    found: dict[str, Variant] = {}
    for arm in scenario.arms:
        keys = [key for key in _keys_for(arm, grid) if arm in concerned[key]]
        for values in itertools.product(*(grid[key] for key in keys)):
            variant = variant_of(arm, dict(zip(keys, values, strict=True)), list(grid))
            if variant.name in found or (variant.values and variant.name in scenario.arms):
                raise ScenarioError(source, [f"arms.{variant.name}: would exist twice; rename an arm"])
            found[variant.name] = variant
    return list(found.values())


def variant_of(arm: str, values: Mapping[str, Any], keys: Sequence[str]) -> Variant:
    """Return the arm with these values, which are part of its name. `keys` are all keys that vary; short names
    distinguish them.
    """
    shown = short_keys(keys)
    return Variant(arm, values, _label(arm, {shown[key]: value for key, value in values.items()}))


def with_arms(scenario: Scenario, arms: Iterable[Variant], source: str = "scenario", **shared: Any) -> Scenario:
    """Return a scenario with these arms. All other sections are those of `scenario`, or of `shared` if it has them.

    Raises:
        ScenarioError: If an arm cannot run.
    """
    base = scenario.to_data()
    own = base.pop("arms")
    made = {each.name: _arm(scenario, each, base, source) if each.values else own[each.arm] for each in arms}
    with trusting(scenario.trust):
        return Scenario.parse({**base, **shared, "arms": made}, source)


def _keys_for(arm: str, grid: Values) -> list[str]:
    """Return the keys that may affect this arm: its own, and the shared ones that these do not replace."""
    own = [f"{key}." for key in grid if key.startswith(f"arms.{arm}.")]
    return [
        key
        for key in grid
        if f"{key}." in own or not (key.startswith("arms.") or f"arms.{arm}.{key}.".startswith(tuple(own)))
    ]


def _wrong(scenario: Scenario, grid: Values) -> Iterator[Violation]:
    """Return what is wrong with the keys and with the number of their values."""
    counts = {key: len(values) for key, values in grid.items() if isinstance(values, list)}
    size = sum(math.prod(counts.get(key, 1) for key in _keys_for(arm, grid)) for arm in scenario.arms)
    for place, (key, values) in enumerate(grid.items()):
        section, _, rest = key.partition(".")
        if not all(key.split(".")):
            yield Violation((key,), None, "must be a dotted key, as compute.stragglers.0.factor")
        elif section not in {*Settings.model_fields, "arms"} and section in Scenario.model_fields:
            yield Violation((key,), None, "cannot be varied: all arms of a run share it")
        elif section == "arms" and "." not in rest:
            yield Violation((key,), None, "cannot be varied as a whole; name a key in an arm")
        elif section == "arms" and rest.partition(".")[0] not in scenario.arms:
            arm = rest.partition(".")[0]
            yield Violation((key,), None, f"unknown arm '{arm}'{nearest(arm, scenario.arms)}")
        for other in overlapping_keys(key, list(grid)[:place]):
            yield Violation((key,), None, f"cannot be varied beside {other}: one is a part of the other")
        if not isinstance(values, list) or not values:
            yield Violation((key,), values, "must have at least one value to vary over")
    if size > MOST_ARMS:
        yield Violation((" × ".join(grid),), None, f"gives {size:,} arms; at most {MOST_ARMS} are allowed: use a sweep")


def _concerned(scenario: Scenario, key: str, values: Sequence[Any], source: str) -> set[str]:
    """Return the arms that `key` affects. Raises ScenarioError if two of the values make the same runs."""
    section, _, rest = key.partition(".")
    changed = [scenario.override({key: value}, f"{source} with {key}") for value in values]
    dumps = [each.model_dump(mode="json") for each in changed]
    if section == "arms":
        arms = {rest.partition(".")[0]}
    else:
        arms = {
            name
            for name in scenario.arms
            if _differ([dump["arms"][name] for dump in dumps])
            or all(_same(get_path(dump["arms"][name], key), get_path(dump, key)) for dump in dumps)
        }
    for (one, before), (other, after) in itertools.combinations(zip(values, dumps, strict=True), 2):
        if _same(before["arms"], after["arms"]):
            told = f"{_describe(one)} and {_describe(other)} make the same runs"
            raise ScenarioError(source, [Violation((key,), None, told)])
    return arms


def _arm(scenario: Scenario, variant: Variant, base: Mapping[str, Any], source: str) -> Any:
    """Return the arm with its values, as the difference from `base`."""
    told = ", ".join(f"{key}={_describe(value)}" for key, value in variant.values.items())
    changed = scenario.override(dict(variant.values), f"{source} with {told}")
    arm = changed.arms[variant.arm].model_dump(mode="json")
    return {"algorithm": arm.pop("algorithm"), **difference(arm, base)}


def short_keys(keys: Sequence[str]) -> dict[str, str]:
    """Return the last parts of each key: as few as distinguish it from the others, but never a number alone."""
    short = {}
    for key in keys:
        parts = key.split(".")
        tails = [".".join(parts[-count:]) for count in range(1, len(parts) + 1)]
        alone = [
            tail
            for tail in tails
            if not tail.isdecimal() and sum(f".{other}".endswith(f".{tail}") for other in keys) == 1
        ]
        short[key] = alone[0] if alone else key
    return short


def _label(name: str, point: Mapping[str, Any]) -> str:
    """Return the name of an arm with these values."""
    return f"{name} ({format_values(point)})" if point else name


def format_values(point: Mapping[str, Any]) -> str:
    """Return the values as part of an arm's name, as in `factor=5, hidden=(8, 4)`."""
    told = ", ".join(f"{key}={_describe(value)}" for key, value in point.items())
    return told.translate(str.maketrans("[]", "()"))


def _describe(value: Any) -> str:
    if isinstance(value, str):
        return value
    if isinstance(value, Mapping):
        return ", ".join(f"{key}: {_describe(inner)}" for key, inner in value.items())
    return json.dumps(value, ensure_ascii=False)


def _same(one: Any, other: Any) -> bool:
    """Return whether two values are written the same; .nan equals itself."""
    return json.dumps(one, sort_keys=True) == json.dumps(other, sort_keys=True)


def _differ(values: Sequence[Any]) -> bool:
    return any(not _same(values[0], other) for other in values[1:])
