"""Check that a replay of the timing plane reproduces the stored tables of a run."""

from __future__ import annotations

from typing import Any

import pandas as pd

from ...base.errors import InputError
from ...scenario.inputs.input_hashes import changed_inputs, inputs
from ...scenario.inputs.loaded_files import LOADED, current_digests, files_of
from ...scenario.scenario import Scenario
from ...tables.columns import LATER, NEEDS_PARAMETERS
from ...tables.probe_rows import Observations, activities, exchanges
from ...tables.run_data import RunData
from ...timing.state.probe_stats import ProbeStats
from ...timing.world import World

RecordedRun = dict[str, Any]
"""The tables that the timing plane fills, by name. `probes` and `workers` contain only the last probe."""

UNFINISHED = {"diverged": "diverged", "failed": "failed", "interrupted": "was interrupted"}


def timing_tables(world: World, last: ProbeStats) -> RecordedRun:
    """Return the tables of a finished replay: its `last` probe, its exchanges and its activities."""
    from ...tables.frames import stack_columns, table

    observed = Observations("", world.context.seed)
    observed.add(last)
    summary = world.summary()
    return {
        "probes": table("probes", observed.rows("probes")),
        "workers": stack_columns("workers", observed.workers()),
        "exchanges": table("exchanges", [observed.label | row for row in exchanges(summary)]),
        "activities": table("activities", [observed.label | row for row in activities(summary)]),
    }


def why_unfinished(results: RunData, name: str, seed: int) -> str | None:
    """Return why arm `name` with this seed did not finish, or None if it did."""
    if results.is_real:
        return "a real run cannot be replayed; simulate it with --times-of"
    for entry in results.manifest["runs"]:
        if (entry["arm"], entry["seed"]) == (name, seed):
            status = entry["status"]
            return None if status == "complete" else f"its run {UNFINISHED.get(status, 'has not finished')}"
    return "it has not been run"


def edited_inputs(results: RunData, trusted: Scenario) -> list[str]:
    """Return the inputs that have changed since the run. They can alter the weights without altering any time."""
    stored = results.manifest.get("inputs") or {}
    current = inputs(trusted)
    # An input that is missing now has not been used by the replay.
    edited = [name for name in changed_inputs(stored, current) if name in stored and name in current]
    helpers = files_of(results.manifest.get(LOADED)) if results.scenario.imports else {}
    return edited or changed_inputs(helpers, current_digests(helpers))


def require_repeated(results: RunData, name: str, seed: int, tables: RecordedRun) -> None:
    """Check that the replayed `tables` match the stored ones. Columns that the run lacks are ignored.

    Raises:
        InputError: If they differ. The message names the columns.
    """
    for table_name, replayed in tables.items():
        stored = results.of_run(table_name, name, seed)
        if table_name in ("probes", "workers"):  # compare only the rows of the last probe
            stored = stored.iloc[-len(replayed) :]
        elif stored.empty:
            continue
        unrecorded = {column for column in LATER.get(table_name, ()) if stored[column].isna().all()}
        if different := _differing_columns(replayed.drop(columns=list(unrecorded)), stored):
            columns = ", ".join(f"'{column}'" for column in different)
            raise InputError(
                f"arm '{name}', seed {seed}: the replay does not reproduce the run. "
                f"It differs in {columns} of {table_name}. An input file or the version of gossim may have changed: "
                "the changelog lists corrected timings, and `run --force` recomputes the run"
            )


def _differing_columns(replayed: pd.DataFrame, stored: pd.DataFrame) -> list[str]:
    expected = stored.reset_index(drop=True)
    known = [column for column in replayed.columns if column not in {"arm", "seed", *NEEDS_PARAMETERS}]
    return [column for column in known if not replayed[column].equals(expected[column])]
