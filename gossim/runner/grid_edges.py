"""Find the tuned values that lie at an edge of their grid, so that a better one may lie beyond it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import pandas as pd

from ..analysis.measures.cells import chosen_values
from ..base.errors import InputError
from ..report.paper_tables import Choice
from ..scenario.scenario import Scenario
from ..scenario.vary import Variant, edge, with_arms


def can_extend(values: Sequence[Any], best: Any, is_allowed: Callable[[Any], bool]) -> bool:
    """Return whether `best` lies at an edge of the grid, and its key allows any value beyond that edge."""
    side = edge(values, best)
    if side is None:
        return False
    outwards = 1 if side == "highest" else -1
    nearby = (best + outwards * 1e-9 * (abs(best) or 1), int(best) + outwards)  # a number, or an integer
    return any(map(is_allowed, nearby))


def choices(trials: pd.DataFrame, tuned: Scenario) -> dict[str, Choice]:
    """Return the choice of each arm in a table of trials. `tuned` is the scenario with the chosen values."""
    by_arm = {}
    for arm, values in chosen_values(trials).items():
        tried = trials[trials["arm"] == arm].dropna(axis="columns")
        grids = {key.removeprefix(f"arms.{arm}."): column for key, column in tried.items()}
        at_edge = [
            key
            for key, value in values.items()
            if key in grids and can_extend(grids[key].unique().tolist(), value, partial(_allows, tuned, arm, key))
        ]
        by_arm[arm] = Choice(values, at_edge)
    return by_arm


def _allows(scenario: Scenario, arm: str, key: str, value: Any) -> bool:
    try:
        with_arms(scenario, [Variant(arm, {f"arms.{arm}.{key}": value}, arm)])
    except InputError:
        return False
    return True
