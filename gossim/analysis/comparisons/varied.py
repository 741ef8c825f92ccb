"""View a run whose arms were made by `vary` as a sweep, so that it gets the answer and the figure of one."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import pandas as pd
from pydantic import BaseModel

from ...scenario.edits import VariedArm
from ...scenario.scenario import Scenario
from ...scenario.sweep import Point, Sweep
from ...tables.run_data import RunData
from ..measures.records import SweepData
from .blocks import Block, blocks_of
from .paired_tasks import RunComparison


class VariedRun(NamedTuple):
    """A varied run as a `sweep`, the `comparison` of all its variants, and the `names` of each point's arms in it."""

    sweep: SweepData
    comparison: RunComparison
    names: list[dict[str, str]]

    def variants_in(self, block: Block) -> dict[str, str]:
        """Return the name of each entrant of a block in the run."""
        return {name: self.names[entrant.points[0]][entrant.arm] for name, entrant in block.entrants.items()}

    def comparison_in(self, block: Block) -> RunComparison:
        """Return the comparison of a block, with the probes of the run, and with the names that the run gives."""
        scenario = block.tasks.scenario
        arms = {variant: scenario.arms[name] for name, variant in self.variants_in(block).items()}
        return self.comparison.restricted(scenario.model_copy(update={"arms": arms}))


def as_sweep(results: RunData) -> VariedRun | None:
    """Return the varied values as the points of a sweep, or None if nothing was varied.

    As in a sweep, an arm that a key does not affect has the same results at all its values.
    """
    if not results.scenario.variants:
        return None
    points, names = zip(*_points(results), strict=True)
    sweep = Sweep(tuple(results.whole_scenario.edits.grid), points, {})
    comparison = RunComparison(results)

    rows = []
    conduct = {}
    for point, variants, *cells in zip(points, names, *map(sweep.cells, sweep.keys), strict=True):
        values = dict(zip(sweep.keys, cells, strict=True))
        for arm, variant in variants.items():
            tasks = comparison.runs[comparison.runs["arm"] == variant]
            rows += [values | row | {"arm": arm} for row in tasks.to_dict("records")]
        conduct[point.name] = {
            arm: comparison.conduct[each] for arm, each in variants.items() if each in comparison.conduct
        }
    table = pd.DataFrame(rows, columns=[*sweep.keys, *comparison.runs.columns])
    return VariedRun(SweepData(sweep, table, {}, conduct), comparison, list(names))


def separate_comparisons(results: RunData) -> tuple[RunComparison, list[RunComparison]]:
    """Return the comparison of all arms of a run, and those of its blocks. A run without rivals in a block is one."""
    varied = as_sweep(results)
    if varied is None:
        comparison = RunComparison(results)
        return comparison, [comparison]
    blocks = [varied.comparison_in(block) for block in blocks_of(varied.sweep) if len(block.entrants) > 1]
    return varied.comparison, blocks or [varied.comparison]


def _points(results: RunData) -> Iterator[tuple[Point, dict[str, str]]]:
    """Yield each combination of the varied values, and the variant of each shown arm that runs with it."""
    whole = results.whole_scenario
    shown = {variant.arm for variant in results.scenario.variants.values()}
    values = {key: whole.edits.values(key) for key in whole.edits.grid}
    for combination in itertools.product(*(range(len(each)) for each in values.values())):
        indices = dict(zip(values, combination, strict=True))
        variants = _arms_at(whole.variants, indices)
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


def typical_arms(results: RunData) -> list[str]:
    """Return the arms at one combination of the varied values, or all arms if nothing was varied.

    The combinations are ordered by the time in which workers do not compute, and the upper median is chosen. At the
    lowest, nothing may happen, and at the highest, the fast workers' steps may be too short to see.
    """
    variants = results.scenario.variants
    first = next(iter(variants.values()), None)
    if first is None:
        return list(results.scenario.arms)
    activities = results.activities
    idle_s = activities[["waiting_s", "sending_s", "down_s"]].sum(axis="columns")
    total_s = idle_s + activities["computing_s"]

    def idle_share(arms: list[str]) -> float:
        rows = activities["arm"].isin(arms)
        return float(idle_s[rows].sum() / (total_s[rows].sum() or 1))

    everywhere = {key: len(values) // 2 for key, values in results.scenario.edits.grid.items()}
    own = (variant.indices for variant in variants.values() if variant.arm == first.arm)
    groups = [list(_arms_at(variants, everywhere | indices)) for indices in own]
    return sorted(groups, key=idle_share)[len(groups) // 2]


def _arms_at(variants: Mapping[str, VariedArm], indices: Mapping[str, int]) -> dict[str, str]:
    """Return the variants that run at one combination of values, each with its original arm."""
    return {name: variant.arm for name, variant in variants.items() if variant.indices.items() <= indices.items()}
