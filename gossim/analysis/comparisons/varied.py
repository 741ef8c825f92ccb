"""View a run whose arms were made by `vary` as a sweep, so that it gets the answer and the figure of one."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import pandas as pd
from pydantic import BaseModel

from ...scenario.scenario import Scenario
from ...scenario.sweep import Point, Sweep
from ..measures.records import SweepData
from ..measures.run import MeasuredRun
from ..measures.typical_arms import arms_at


def as_sweep(run: MeasuredRun) -> tuple[SweepData, Sequence[Mapping[str, str]]]:
    """Return the varied values as the points of a sweep, and the names that each point's arms have in the run.

    As in a sweep, an arm that a key does not affect has the same results at all its values.
    """
    points, names = zip(*_points(run), strict=True)
    sweep = Sweep(tuple(run.whole_scenario.edits.grid), points, {})
    tasks = {name: rows.to_dict("records") for name, rows in run.tasks.groupby("arm")}

    rows = []
    diagnostics = {}
    for point, variants, *cells in zip(points, names, *map(sweep.cells, sweep.keys), strict=True):
        values = dict(zip(sweep.keys, cells, strict=True))
        for arm, name in variants.items():
            rows += [values | task | {"arm": arm} for task in tasks.get(name, ())]
        diagnostics[point.name] = {
            arm: run.diagnostics[name] for arm, name in variants.items() if name in run.diagnostics
        }

    table = pd.DataFrame(rows, columns=[*sweep.keys, *run.tasks.columns])
    return SweepData(sweep, table, {}, diagnostics), names


def _points(run: MeasuredRun) -> Iterator[tuple[Point, dict[str, str]]]:
    """Yield each combination of the varied values, and the variant of each shown arm that runs with it."""
    whole = run.whole_scenario
    shown = {variant.arm for variant in run.scenario.variants.values()}
    values = {key: whole.edits.values(key) for key in whole.edits.grid}
    for combination in itertools.product(*(range(len(each)) for each in values.values())):
        indices = dict(zip(values, combination, strict=True))
        variants = arms_at(whole.variants, indices)
        names = {arm: name for name, arm in variants.items() if arm in shown}
        scenario = _with_shared_values(whole, list(variants))
        scenario = scenario.model_copy(update={"arms": {arm: whole.arms[name] for arm, name in names.items()}})
        yield Point({key: values[key][index] for key, index in indices.items()}, scenario), names


def _with_shared_values(scenario: Scenario, names: Sequence[str]) -> Scenario:
    """Give the shared sections the varied values of some variants. The baselines depend on who differs from these.

    The values are copied from an arm, because a stored run may not load the files or the code that validation needs.
    """
    largest_first = sorted(names, key=lambda name: -scenario.arms[name].workers)  # it has the rules for all workers
    variants = scenario.variants
    for key in (key for key in scenario.edits.grid if not key.startswith("arms.")):
        if source := next((name for name in largest_first if key in variants[name].indices), None):
            scenario = _with_value(scenario, scenario.arms[source], key.split("."))

    # A rule for the last worker has another index in each cluster, so the rules follow the number of workers.
    resized = [scenario.arms[name] for name in names if "workers" in variants[name].indices]
    for section in ("compute", "network", "faults", "byzantine"):
        values = [getattr(arm, section) for arm in resized]
        if values and all(value == values[0] for value in values):
            scenario = scenario.model_copy(update={section: values[0]})
    return scenario


def _with_value(section: Any, source: Any, path: Sequence[str]) -> Any:
    """Return a copy of a section with the value that `source` has at a path. A list on the path is copied whole."""
    if not (path and isinstance(section, BaseModel) and path[0] in type(section).model_fields):
        return source
    if type(section) is not type(source) and not isinstance(section, Scenario):
        return source
    key, *rest = path
    return section.model_copy(update={key: _with_value(getattr(section, key), getattr(source, key), rest)})
