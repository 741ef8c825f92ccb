"""A sweep: one scenario at every point of a grid of values."""

from __future__ import annotations

import hashlib
import itertools
import json
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from ..base.errors import ScenarioError, did_you_mean
from ..base.files.trust import trusting
from ..base.limits import SWEEP_POINTS
from ..base.process.call_cache import one_call
from ..base.validation.quantities import convert_grid_values
from ..base.validation.violations import Violation, truncated_yaml
from ..problems.data import DataFactory
from ..problems.data._targets import Tasks, inferred_tasks
from ..timing.settings import Settings
from .compared import SPLIT_LOSSES, unlike
from .defaults import derived_values
from .edits import Edits
from .key_labels import with_shared_units
from .modules import read_and_import
from .overrides import (
    overlapping_keys,
    plain_copy,
    reject_misspelled_arms,
    set_path,
    split_path,
    with_named_sections,
    with_values,
)
from .quoted_numbers import as_read
from .scenario import WITH_GOODPUT, Scenario, lacks_goodput
from .sources import Source, content_of, scenario_of
from .unused import unused_settings
from .user_objects import with_names
from .vary import FIXED, Values, with_common_probes
from .warnings import scenario_warnings
from .warnings.comparability import partition_inputs


@dataclass(frozen=True)
class Point:
    """One grid point: the values of the swept keys, and the scenario with these values."""

    values: Mapping[str, Any]
    scenario: Scenario

    @cached_property
    def name(self) -> str:
        """A hash that identifies the point's run directory. It depends only on the resolved scenario."""
        data = self.scenario.to_data()
        del data["schema_version"]  # it says how to read the file, not what to run
        return hashlib.sha256(json.dumps(data).encode()).hexdigest()[:16]

    @property
    def runs(self) -> str:
        """A hash of everything that determines the results: the arms with their settings, the seeds and the target."""
        kept = self.scenario.model_dump(mode="json", include={"arms", "seed", "repeats", "target"})
        return hashlib.sha256(json.dumps(kept).encode()).hexdigest()

    def __str__(self) -> str:
        return _describe(self.values)


@dataclass(frozen=True)
class Sweep:
    """A grid of scenarios, defined by `sweep: {key: [values], ...}` with dotted scenario keys.

    The points are all combinations of the values, with the last key varying fastest.
    """

    keys: tuple[str, ...]
    points: tuple[Point, ...]
    data: Mapping[str, Any]
    tasks: dict[str, Tasks] = field(default_factory=dict)
    """The task types that the targets of custom data sets allow, for data that do not specify a task."""
    probes: Mapping[str, Any] = field(default_factory=dict)
    """The derived defaults, such as those of `probe`, by the number of each point and by dotted key."""

    @property
    def scenario(self) -> Scenario:
        """The scenario of the first point, for what all points share: arms, seeds and title."""
        return self.points[0].scenario

    @property
    def time_unit(self) -> str:
        """`steps` if time counts steps at every point, and otherwise `s`."""
        return "steps" if all(point.scenario.time_unit == "steps" for point in self.points) else "s"

    @classmethod
    @one_call()
    def parse(cls, data: Any, source: str = "scenario", probes: Mapping[str, Any] | None = None) -> Sweep:
        """Validate a mapping and return its sweep. With its stored `probes`, no data set is needed to resolve them.

        Raises:
            ScenarioError: If the sweep is invalid. The error lists the problems of all points.
        """
        if not isinstance(data, Mapping) or "sweep" not in data:
            raise ScenarioError(
                source, ["sweep: is required, as in `sweep: {workers: [4, 8]}`; for a single run, use `gossim run`"]
            )

        base = with_named_sections(plain_copy(with_names(data)))
        grid = base.pop("sweep")
        errors = _grid_violations(grid, base)
        if errors:
            raise ScenarioError(source, errors)
        grid = {key: convert_grid_values(key, values) for key, values in grid.items()}

        points = _parse_points(base, grid, probes or {}, source)
        if lacks_goodput([point.scenario for point in points]):
            base = with_values(base, WITH_GOODPUT, source)
            points = _parse_points(base, grid, probes or {}, source)

        unused = unused_settings(point.scenario for point in points if point.scenario.unused == "refuse")
        if unused:
            raise ScenarioError(source, unused)
        points = [_standalone_point(point, source) for point in points]
        _reject_duplicate_points(points, source)

        sweep = cls(
            keys=tuple(grid),
            points=tuple(points),
            data={**base, "sweep": grid},
            tasks=dict(inferred_tasks()),
            probes=probes or {},
        )
        if probes:
            return sweep
        return sweep.with_common_probes({})

    def with_common_probes(self, tuned: Values) -> Sweep:
        """Return the sweep in which all points share their default probes, at all values of the `tuned` keys.

        The derived defaults are recorded for readers without data.
        """
        scenarios = with_common_probes([point.scenario for point in self.points], tuned)
        points = tuple(Point(point.values, scenario) for point, scenario in zip(self.points, scenarios, strict=True))
        probes = {}
        for number, scenario in enumerate(scenarios):
            if stated := _defaults_to_store(scenario):
                probes[str(number)] = stated
        return replace(self, points=points, probes=probes)

    def with_edits(self, edits: Edits) -> Sweep:
        """Return the sweep in which the scenario of each point has this record of its edits."""
        points = tuple(Point(point.values, point.scenario._with_edits(edits)) for point in self.points)
        return replace(self, points=points)

    @cached_property
    def shown_values(self) -> list[dict[str, Any]]:
        """The `values` of each point, with one unit for the labels of each key."""
        return with_shared_units([point.values for point in self.points])

    def part(self, number: int, parts: int) -> tuple[Point, ...]:
        """Return part `number` of `parts`, counted from 1. A part consists of every `parts`-th point."""
        return self.points[number - 1 :: parts]

    @property
    def warnings(self) -> list[str]:
        """The warnings of all points. A warning that applies to only some points names them."""
        occurrences: list[tuple[object, Mapping[str, Any]]] = []
        for point in self.points:
            with trusting(point.scenario.trust):
                occurrences += [(warning, point.values) for warning in scenario_warnings(point.scenario)]
        messages = group_messages(occurrences, len(self.points))

        across_points = map(str, partition_inputs([point.scenario for point in self.points]))
        messages += [message for message in across_points if message not in messages]

        for arm, measure in itertools.product(self.scenario.arms, SPLIT_LOSSES):
            with trusting(self.scenario.trust):
                differs = unlike(measure, [(point, point.scenario.arms[arm]) for point in self.points])
            if differs:
                rule = f"the loss does not mean the same at all points ({differs}); do not compare it"
                messages.append(f"problem: {rule}")
                break
        return messages

    @classmethod
    def load(cls, path: str | Path) -> Sweep:
        """Read a sweep from a file. Raises ScenarioError."""
        return cls.parse(read_and_import(path), str(path))

    def cells(self, key: str) -> list[Any]:
        """Return the value of `key` at each point as it is written in a table; see `cells`."""
        return cells([point.values[key] for point in self.points])


def cells(values: Sequence[Any]) -> list[Any]:
    """Convert the values of a swept key, one per point, to table cells.

    A column of only numbers, only strings or only booleans is unchanged. Lists, mappings and mixed values become JSON,
    and null becomes an empty cell.
    """
    kinds = {type(value) for value in values if value is not None}
    if kinds <= {int, float} or kinds in ({str}, {bool}):
        return list(values)
    return [None if value is None else json.dumps(value, ensure_ascii=False) for value in values]


def changed_scenario(source: Source, changes: Mapping[str, Any], name: str = "override") -> Scenario:
    """Load a scenario with some values changed. It need only be valid with these changes. Raises InputError."""
    try:
        scenario = scenario_of(source)
    except ScenarioError:
        if not changes:
            raise
        data, _ = content_of(source)
        if not isinstance(data, dict):
            raise
        return Scenario.parse(override_sweep(data, changes, name), name)
    return scenario.override(changes, name) if changes else scenario


def override_sweep(data: Any, changes: Mapping[str, Any], source: str) -> Any:
    """Return a copy of the content of a sweep file with some values changed.

    Raises:
        ScenarioError: If a changed key is swept, is nested in a swept key, or contains one.
    """
    data = plain_copy(with_named_sections(data))
    grid = data.get("sweep") if isinstance(data, Mapping) else None
    for path, value in changes.items():
        overlapping = overlapping_keys(path, grid) if isinstance(grid, Mapping) else []
        if overlapping:
            what = "this key itself" if overlapping == [path] else f"{overlapping[0]}, one of which contains the other"
            raise ScenarioError(source, [f"{path} = {truncated_yaml(value)}: the sweep sets {what}"])
        set_path(data, path, value, source)
    reject_misspelled_arms(data, changes, source)
    return data


def _grid_violations(grid: Any, base: Mapping[str, Any]) -> list[Violation]:
    if not isinstance(grid, Mapping) or not grid:
        rule = "must be a mapping of dotted keys to lists of values, such as `workers: [4, 8]`"
        return [Violation(("sweep",), grid, rule)]

    errors = []
    arms = base.get("arms")
    for index, (key, values) in enumerate(grid.items()):
        path = ("sweep", str(key))
        if not isinstance(key, str) or not all(key.split(".")):
            errors.append(Violation(path, None, "must be a dotted key, such as problem.batch_size"))
            continue

        section, *rest = split_path(key, arms)
        if key in FIXED:
            errors.append(Violation(path, None, f"cannot be swept: {FIXED[key]}"))
        for other in overlapping_keys(key, list(grid)[:index]):
            errors.append(Violation(path, None, f"cannot be swept together with {other}: one contains the other"))
        if section == "arms" and rest and isinstance(arms, Mapping) and rest[0] not in arms:
            errors.append(Violation(path, None, f"unknown arm '{rest[0]}'{did_you_mean(rest[0], map(str, arms))}"))
        if not isinstance(values, list) or not values:
            errors.append(Violation(path, values, "must be a list of values"))

    if errors:
        return errors

    size = math.prod(len(values) for values in grid.values())
    if size > SWEEP_POINTS.maximum:
        return [Violation(("sweep",), None, f"has {size:,} points; at most {SWEEP_POINTS.maximum:,} are allowed")]
    return []


def _parse_points(
    base: Mapping[str, Any], grid: Mapping[str, Sequence[Any]], probes: Mapping[str, Any], source: str
) -> list[Point]:
    """Return a point for each combination of the grid's values. Raises ScenarioError with the problems of all."""
    combinations = [dict(zip(grid, values, strict=True)) for values in itertools.product(*grid.values())]
    points: list[Point] = []
    failures: list[tuple[object, Mapping[str, Any]]] = []
    rejected = None
    for number, values in enumerate(combinations):
        try:
            stated = values | probes.get(str(number), {})
            scenario = Scenario.parse(with_values(base, stated, source), source, alone=False)
            parsed_values = {key: as_read(scenario, key, value) for key, value in values.items()}
            points.append(Point(parsed_values, scenario))
        except ScenarioError as error:
            failures += [(problem, values) for problem in error.details()]
            rejected = error.data

    if failures:
        raise ScenarioError(source, group_messages(failures, len(combinations)), rejected)
    return points


def _reject_duplicate_points(points: Sequence[Point], source: str) -> None:
    """Raise ScenarioError if two points are the same run."""
    by_hash: dict[str, Point] = {}
    for point in points:
        other = by_hash.setdefault(point.runs, point)
        if other is not point:
            reason = "" if point.name == other.name else ": every arm overrides the values that differ"
            raise ScenarioError(source, [f"sweep: {other} and {point} are the same run{reason}"])


def _defaults_to_store(scenario: Scenario) -> dict[str, Any]:
    """Return the derived defaults of a scenario, and the values of the arms that must not inherit them."""
    stated = dict(scenario._defaults)
    for name, arm in scenario.arms.items():
        stated |= {f"arms.{name}.{key}": value for key, value in derived_values(arm).items() if key in stated}

    # Only calling a factory shows what its loader implies.
    by_prefix: dict[str, Settings] = {"": scenario}
    by_prefix |= {f"arms.{name}.": arm for name, arm in scenario.arms.items()}
    for prefix, settings in by_prefix.items():
        if settings.problem and (_has_factory(scenario) or _has_factory(settings)):
            dumped = settings.problem.model_dump(mode="json", include={"data", "batch_size", "sampling"})
            stated |= {f"{prefix}problem.{key}": value for key, value in dumped.items()}
    return stated


def _has_factory(settings: Settings) -> bool:
    return bool(settings.problem and isinstance(settings.problem.data, DataFactory))


def _standalone_point(point: Point, source: str) -> Point:
    """Return the point as a standalone run, in which settings that only other points use cause a warning."""
    if point.scenario.unused == "warn" or not unused_settings([point.scenario]):
        return point
    return Point(point.values, point.scenario._with_sections({"unused": "warn"}, source))


def group_messages(occurrences: Sequence[tuple[object, Mapping[str, Any]]], points: int) -> list[str]:
    """Return one message per distinct problem, given each occurrence with the values of its grid point."""
    groups: dict[str, tuple[object, list[Mapping[str, Any]]]] = {}
    for problem, values in occurrences:
        _, affected = groups.setdefault(str(problem), (problem, []))
        affected.append(values)
    return [_with_points(problem, affected, points) for problem, affected in groups.values()]


def _with_points(problem: object, affected: list[Mapping[str, Any]], total_points: int) -> str:
    """Format a problem with the points at which it occurs, unless it occurs at every point."""
    first = affected[0]
    common = {key: value for key, value in first.items() if all(_are_same(values[key], value) for values in affected)}
    unnamed = {key: value for key, value in common.items() if not _already_shows_value(problem, key, value)}
    if len(affected) == total_points or (common and not unnamed):
        return str(problem)
    if unnamed:
        return f"{problem} (at {_describe(unnamed)})"
    return f"{problem} (at {len(affected)} points, the first of them {_describe(first)})"


def _already_shows_value(problem: object, key: str, value: Any) -> bool:
    """Return whether the problem already shows this key with this value."""
    if not isinstance(problem, Violation) or problem.value is None:
        return False
    return ".".join(problem.path) == key and truncated_yaml(problem.value) == truncated_yaml(value)


def _are_same(one: Any, other: Any) -> bool:
    """Return whether two grid values are the same. The identity check covers .nan, which is not equal to itself."""
    return one is other or bool(one == other)


def _describe(values: Mapping[str, Any]) -> str:
    return ", ".join(f"{key} = {truncated_yaml(value)}" for key, value in values.items())
