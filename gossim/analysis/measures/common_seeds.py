"""Cut an interrupted run to the seeds that all its arms have finished, so that every number comes from the same."""

from __future__ import annotations

import copy

from ...tables.columns import TABLES
from ...tables.run_data import RunData
from ...tables.stored_table import StoredTable, rows_of_runs
from .sharing import shared, sharing_anew


def finished_seeds(results: RunData) -> dict[str, set[int]]:
    """Return the seeds that have completed, diverged or failed, for each arm that has some."""
    seeds: dict[str, set[int]] = {}
    for entry in results.manifest["runs"]:
        if entry["status"] != "interrupted":
            seeds.setdefault(entry["arm"], set()).add(entry["seed"])
    return seeds


@shared
def in_common_seeds(results: RunData) -> RunData:
    """Return a view of a run without the other tasks. An arm that has finished no seed does not count."""
    seeds = finished_seeds(results)
    common = set.intersection(*seeds.values()) if seeds else set()
    tasks = {(arm, seed) for arm in seeds for seed in common}
    if not tasks or len(tasks) == len(results.manifest["runs"]):
        return results

    entries = [entry for entry in results.manifest["runs"] if (entry["arm"], entry["seed"]) in tasks]
    view = copy.copy(results)
    attributes = vars(view)  # reading a table as an attribute would load all of it
    attributes["manifest"] = results.manifest | {"runs": entries}
    for name in TABLES:
        table = attributes[name]
        if isinstance(table, StoredTable):
            attributes[name] = table.only(tasks)
        elif "seed" in table:
            attributes[name] = rows_of_runs(table, tasks)
    return sharing_anew(view)
