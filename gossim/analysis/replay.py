"""Check that a clock that has run again agrees with the tables of a run."""

from __future__ import annotations

from typing import Any

import pandas as pd

from ..errors import InputError
from ..sim.state.probe_stats import ProbeStats
from ..sim.world import World
from ..tables.columns import LATER
from ..tables.probe_rows import Observations, activities, exchanges
from ..tables.run_data import RunData

RecordedRun = dict[str, Any]
"""The tables that the clock fills, as DataFrames by name. Tables with rows for each probe have only the last."""

NUMERIC = {"consensus_distance", "consensus_max", "distance", "train_loss", "test_loss", "test_accuracy"}
"""Columns of these tables that need parameters."""

UNFINISHED = {"diverged": "diverged", "failed": "failed", "interrupted": "was interrupted"}


def clock_tables(world: World, last: ProbeStats) -> RecordedRun:
    """Return what a finished clock knows: its last probe, the exchanges and the activities."""
    from ..tables.frames import stack_columns, table

    observed = Observations("", world.context.seed)
    observed.add(last)
    summary = world.summary()
    return {
        "probes": table("probes", observed.rows("probes")),
        "workers": stack_columns("workers", observed.workers()),
        "exchanges": table("exchanges", [observed.label | row for row in exchanges(summary)]),
        "activities": table("activities", [observed.label | row for row in activities(summary)]),
    }


def why_unended(results: RunData, name: str, seed: int) -> str | None:
    """Return why arm `name` with this seed did not finish, or None if it did."""
    if results.is_real:
        return "a real run cannot be repeated; simulate it with --times-of"
    for entry in results.manifest["runs"]:
        if (entry["arm"], entry["seed"]) == (name, seed):
            status = entry["status"]
            return None if status == "complete" else f"its run {UNFINISHED.get(status, 'has not ended')}"
    return "it has not been run"


def require_repeated(results: RunData, name: str, seed: int, tables: RecordedRun) -> None:
    """Check that a clock repeats what a run recorded. Columns that an earlier version did not write are ignored.

    Raises:
        InputError: If it does not. The message names the columns.
    """
    for table_name, replayed in tables.items():
        stored = results.of_run(table_name, name, seed)
        if table_name in (
            "probes",
            "workers",
        ):  # these tables have rows for each probe; take the last
            stored = stored.iloc[-len(replayed) :]
        elif stored.empty:
            continue
        unrecorded = {column for column in LATER.get(table_name, ()) if stored[column].isna().all()}
        if different := _differing_columns(replayed.drop(columns=list(unrecorded)), stored):
            columns = ", ".join(f"'{column}'" for column in different)
            raise InputError(
                f"arm '{name}', seed {seed}: its clock does not repeat the run; has a file changed, or a version? "
                f"It differs in {columns} of {table_name}. The changelog names corrected times, and `run --force` has them"
            )


def _differing_columns(replayed: pd.DataFrame, stored: pd.DataFrame) -> list[str]:
    expected = stored.reset_index(drop=True)
    known = [column for column in replayed.columns if column not in {"arm", "seed", *NUMERIC}]
    return [column for column in known if not replayed[column].equals(expected[column])]
