"""The durations of runs that a limit on work has ended. Their final scores alone would favor the slowest arm."""

from __future__ import annotations

import math
from collections.abc import Iterable
from fractions import Fraction
from functools import partial
from typing import Any, NamedTuple

import pandas as pd

from ...optimizers import OptimizerSettings
from ...scenario.arm import Arm
from ...scenario.scenario import Scenario
from ...tables.run_data import RunData
from .final_average import UnknownCharge, stored_charge
from .final_measures import OF_WHOLE_RUN, TO_TARGET
from .summary import final_columns

UNEQUAL = 1.1
"""Durations, and amounts of work, count as equal within this factor."""

MAX_LATENESS = 1.25
"""A probe stands for an earlier moment only if its time is at most this multiple of that moment."""


def are_unequal(amounts: Iterable[float]) -> bool:
    """Return whether the finite ones of some durations, or amounts of work, differ clearly."""
    finite = [amount for amount in amounts if 0 < amount < math.inf]
    return bool(finite) and max(finite) > UNEQUAL * min(finite)


def needs_durations(scenario: Scenario, measure: str) -> bool:
    """Return whether a measure is a final score of runs on a cluster, which a limit on work may have ended."""
    if measure in (*TO_TARGET, *OF_WHOLE_RUN) or scenario.time_unit != "s":
        return False
    return any(map(_limits_on_work, scenario.arms.values()))


class WorkLimit(NamedTuple):
    """A `key` of `until` that limits the work, and its `amount`."""

    key: str
    amount: Any


def _limits_on_work(arm: Arm) -> list[WorkLimit]:
    limits = (WorkLimit(key, getattr(arm.until, key)) for key in ("epochs", "steps", "gradient_steps"))
    return [limit for limit in limits if limit.amount]


def work_done(arm: Arm, last_end_s: float) -> WorkLimit | None:
    """Return the limit on work that has ended all runs of an arm, or None if that is uncertain."""
    until = arm.until
    limits = _limits_on_work(arm)
    has_other_end = until.cost or until.energy_kwh or last_end_s >= (until.time_s or math.inf)
    return limits[0] if len(limits) == 1 and not has_other_end else None


def probes_from(results: RunData, name: str, finals: pd.DataFrame, measure: str, time_s: float) -> pd.DataFrame | None:
    """Return an arm's first probes at or after a time, by seed, or None if they cannot stand for a run that ends then.

    Args:
        results: The run.
        name: The name of the arm.
        finals: The arm's final values by seed. They are used for the seeds that ended earlier.
        measure: The column to return, besides `time_s` and `gradient_steps`.
        time_s: The time.
    """
    if measure not in final_columns(results.scenario):
        return None

    columns = list(dict.fromkeys(["time_s", "gradient_steps", measure]))
    firsts = []
    for chunk in results.pieces("probes", ["arm", "seed", *columns]):
        later = chunk[(chunk["arm"] == name) & (chunk["time_s"] >= time_s)]
        firsts.append(later.drop_duplicates("seed"))
    probes = pd.concat([*firsts, finals.reset_index()]).drop_duplicates("seed").set_index("seed")
    probes = probes.loc[finals.index, columns]

    if probes["time_s"].median() > MAX_LATENESS * time_s:
        return None
    arm = results.scenario.arms[name]
    steps, final_steps = (rows["gradient_steps"].median() / arm.workers for rows in (probes, finals))
    epochs = arm.until.epochs if work_done(arm, finals["time_s"].max()) else None
    return None if _is_schedule_running(arm, steps, final_steps, epochs) else probes


def _is_schedule_running(arm: Arm, steps: float, final_steps: float, epochs: float | None) -> bool:
    """Return whether a learning rate may still change with the work. A shorter run would have had a shorter schedule.

    `steps` and `final_steps` are per worker, and `epochs` is the length of the run if it is known.
    """
    inner = (value for part in arm.algorithm._parts for _, value in part if isinstance(value, OptimizerSettings))
    if any(optimizer.counts_steps for optimizer in inner):
        return True
    if arm.optimizer is None:
        return False

    optimizer = arm.optimizer
    if not optimizer.counts_steps:
        return False
    is_users = any(":" in name for name in optimizer.schedule_names)  # a stored run may not import it
    if is_users or (optimizer.counts_epochs and not epochs):
        return True

    if epochs:
        optimizer = optimizer.in_steps(Fraction(final_steps / epochs))
    first, last = optimizer.scaled(steps), optimizer.scaled(final_steps)
    return any(schedule.at(first, 0) != schedule.at(last, 0) for schedule in optimizer.all_schedules())


def long_final_average_s(results: RunData, name: str, measure: str) -> float | None:
    """Return the median time that an arm would need after its runs to form the model that `measure` scores.

    The result is None if that would not clearly lengthen the runs, and NaN if a stored run cannot tell.
    """
    rows = []
    for entry in results.manifest["runs"]:
        if entry["arm"] != name or entry["status"] != "complete":
            continue
        pieces = partial(results.pieces_of_run, arm=name, seed=entry["seed"])
        probe = results.of_run("probes", name, entry["seed"], ["time_s", "consensus_max"]).iloc[-1].to_dict()
        try:
            charge = stored_charge(results.scenario, results.manifest, entry, probe, pieces, measure)
        except UnknownCharge:
            return math.nan
        rows.append((probe["time_s"], charge.time_s))

    duration_s, average_s = pd.DataFrame(rows, columns=["duration_s", "average_s"], dtype=float).median()
    return float(average_s) if duration_s + average_s > UNEQUAL * duration_s else None
