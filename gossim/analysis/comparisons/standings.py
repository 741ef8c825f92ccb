"""Rank the arms of a run against one reference."""

from __future__ import annotations

import math
from itertools import groupby
from typing import Any

import numpy as np
import pandas as pd

from ..measures.censored import median
from ..measures.durations import are_unequal
from ..measures.final_measures import RATES, has_better_side
from .paired_tasks import PairedTasks
from .significance import Verdict

STANDINGS = ["arm", "measure", "median", "seeds", "reached", *Verdict._fields]


def standings_table(tasks: PairedTasks, reference: str | None = None) -> pd.DataFrame:
    """Return the table of `Results.standings`. Raises InputError if there is no arm `reference`."""
    if reference is None and tasks.metric:
        measured = [arm for arm in tasks.scenario.arms if not tasks.lacking(tasks.metric, arm)]
        reference = min(measured, key=tasks.always_agrees, default=None)
    reference = tasks.named_arm("reference", reference)
    rows = []
    for arm, measure in _ranked(tasks, reference).items():
        sign = tasks.sign(measure)
        values = tasks.signed(tasks.of(arm), measure)
        seeds = len(tasks.of(arm))
        row: dict[str, Any] = {"arm": arm, "measure": measure, "median": sign * median(values)}
        row |= {"seeds": seeds, "reached": int(np.isfinite(values).sum()), "outcome": "reference"}

        if arm != reference:
            verdict = tasks.verdict(arm, reference, measure, tasks.comparisons(arm, reference))
            low, high = sorted((sign * verdict.low, sign * verdict.high))
            is_neutral = measure == tasks.metric and not has_better_side(tasks.scenario, measure)
            words = {} if is_neutral else {"lower": "better", "higher": "worse"}
            outcome = words.get(verdict.outcome, verdict.outcome)
            row |= {"estimate": sign * verdict.estimate, "low": low, "high": high, "outcome": outcome}
            row["seeds_needed"] = verdict.seeds_needed or math.nan
        rows.append(row)
    return pd.DataFrame(rows, columns=STANDINGS).astype({"seeds_needed": "Int64"}).set_index("arm")


def _ranked(tasks: PairedTasks, reference: str) -> dict[str, str]:
    """Return the arms of the standings, best first, each with its measure.

    The time remains the measure if no arm reaches the target, because an arm with a worse final score might still
    reach it first. Final scores only order the arms whose times tie, and whose runs last equally long.
    """
    others = [arm for arm in tasks.scenario.arms if arm != reference]
    deciding = {arm: measure for arm in (*others, reference) if (measure := tasks.measure(reference, arm))}
    measures = dict(deciding)
    if tasks.has_goal and tasks.finals[0] not in (*RATES, tasks.metric):
        measures |= {arm: tasks.time for arm in deciding if tasks.can_compare(reference, arm, tasks.time)}

    sort_keys = {arm: tasks.sort_key(arm, measure) for arm, measure in measures.items()}
    order = []
    for _, group in groupby(sorted(sort_keys, key=sort_keys.__getitem__), key=lambda arm: sort_keys[arm][:2]):
        tied = list(group)
        if not are_unequal(map(tasks.duration_s, tied)):
            tied.sort(key=lambda arm: tasks.sort_key(arm, deciding[arm]))
        order += tied
    return {arm: measures[arm] for arm in order}
