"""Compare the arms in one cell of a grid, by a chosen metric and against a chosen budget."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import NamedTuple

import numpy as np

from ...scenario.controls.names import controls_in
from ..measures.cells import BUDGETS, View
from ..measures.censored import Times, median
from ..measures.summary import SPENT, TIME_TO_MODEL
from .paired_tasks import PairedTasks
from .significance import by_median, compare_times, fewest_seeds


class CellResult(NamedTuple):
    """An arm in a cell.

    Attributes:
        values: Its value in each finished seed. NaN marks a missed target or a divergence.
        unfinished: The number of its other seeds.
        is_best: Whether it has the best median, or the seeds do not show that it is worse than that arm. It is false
            for all arms if there are too few seeds for any verdict, if none has a median, or if they cannot be
            compared.
        duration_s: The median duration of its runs.
        is_at_floor: Whether its values are only rounding errors.
    """

    values: np.ndarray
    unfinished: int
    is_best: bool
    duration_s: float = math.inf
    is_at_floor: bool = False


def compare_cell(tasks: PairedTasks, view: View, spent: Mapping[str, Times]) -> dict[str, CellResult]:
    """Return the result of each arm, given `spent_by_arm`."""
    scenario = tasks.scenario
    is_to_target = view.is_to_target(scenario)
    measure = tasks.time if is_to_target else view.metric(scenario)
    values = {
        arm: np.asarray(spent[arm].seconds if spent else tasks.of(arm)[measure], dtype=float) for arm in scenario.arms
    }
    signed = {arm: tasks.sign(measure) * each for arm, each in values.items()}

    disqualified = tasks.disqualified if is_to_target else []  # they have only touched the target
    best = min(by_median(signed), key=lambda arm: arm in disqualified)
    is_ranked = median(signed[best]) < math.inf and _has_verdicts(tasks, view)
    own = scenario.arms.keys() - controls_in(scenario)

    def is_worse(arm: str) -> bool:
        family = own if {arm, best} <= own else scenario.arms  # controls change no verdict between own arms
        count = math.comb(len(family), 2)
        if spent:
            return compare_times(spent[arm], spent[best], count).outcome == "higher"
        return tasks.verdict(arm, best, measure, count).outcome == "higher"

    results = {}
    for arm, each in values.items():
        is_best = is_ranked and arm not in disqualified and (arm == best or not is_worse(arm))
        is_at_floor = tasks.diagnostics[arm].is_at_floor(measure)
        results[arm] = CellResult(each, scenario.repeats - len(each), is_best, tasks.duration_s(arm), is_at_floor)
    return results


def _has_verdicts(tasks: PairedTasks, view: View) -> bool:
    """Return whether the arms have enough seeds for a test, of values that can be ranked."""
    scenario = tasks.scenario
    metric = view.metric(scenario)
    arms = len(scenario.arms)
    if arms == 1 or len(tasks.rows) < arms * scenario.repeats or scenario.repeats < fewest_seeds(math.comb(arms, 2)):
        return False
    if scenario.unlike(metric):
        return False

    has_direction = metric in scenario.measured and bool(scenario.measured[metric].better)
    return view.is_to_target(scenario) or (has_direction and not tasks.has_stopped_tasks)


def includes_final_average(tasks: PairedTasks, view: View) -> bool | None:
    """Return whether the budget includes a final average, or None if no arm needs one."""
    if tasks.time != TIME_TO_MODEL or view.x not in ("time", "bytes") or not view.is_to_target(tasks.scenario):
        return False
    to_target, to_model = (tasks.rows[column] for column in SPENT[BUDGETS[view.x]])
    return True if (to_model > to_target).any() else None
