"""Find the tasks of a stored run whose files are incomplete, and recover the others from its tables."""

from __future__ import annotations

import math
import os
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

import pandas as pd

from ...base.errors import InputError
from ...scenario.scenario import Scenario
from ...tables.columns import TABLES
from ...tables.consistency import digest
from ...tables.frames import table
from ...tables.manifest import TaskEntry
from ...tables.model_files import relative_path
from ...tables.parts import Parts, RecordedTables, StoredTask
from ...tables.run_directory import RunDirectory
from ..task import Task


def lost_model(
    directory: RunDirectory, scenario: Scenario, entry: TaskEntry, workers: Iterable[pd.DataFrame]
) -> Path | None:
    """Return the first model file that a task with gradients should have and does not, or None.

    Args:
        directory: The run directory.
        scenario: Its scenario.
        entry: The task's entry in the manifest.
        workers: The task's rows of the table `workers`. They are read only if a local model is absent, which is
            correct for a worker that did not take part in the last probe.
    """
    arm = scenario.arms.get(entry["arm"])
    if arm is None or arm.save_models == "none" or entry["status"] != "complete":
        return None
    arm_index = list(scenario.arms).index(entry["arm"])

    def model_path(worker: int | None) -> Path:
        return directory.path / relative_path(arm_index, entry["arm"], entry["seed"], worker)

    if not os.path.lexists(model_path(None)):
        return model_path(None)
    if arm.save_models != "all":
        return None

    absent = [worker for worker in range(arm.workers) if not os.path.lexists(model_path(worker))]
    if not absent:
        return None

    last_distances: dict[int, float] = {}
    for rows in workers:
        last_distances.update(zip(rows["worker"], rows["distance"], strict=True))
    for worker in absent:
        if not math.isnan(last_distances.get(worker, math.nan)):
            return model_path(worker)
    return None


def has_lost_models(directory: RunDirectory, manifest: Mapping[str, Any], scenario: Scenario) -> bool:
    """Return whether a task that the manifest lists as complete lacks a model file. Raises InputError."""
    if manifest.get("device", "none") == "none":
        return False
    return any(lost_model(directory, scenario, entry, _worker_rows(directory, entry)) for entry in manifest["runs"])


def _worker_rows(directory: RunDirectory, entry: TaskEntry) -> Iterator[pd.DataFrame]:
    """Yield the rows of one task in the stored table `workers`."""
    stored = directory.table("workers")
    for rows in [stored] if isinstance(stored, pd.DataFrame) else stored.pieces(None, entry["arm"]):
        yield rows[(rows["arm"] == entry["arm"]) & (rows["seed"] == entry["seed"])]


def restore_parts(directory: RunDirectory, parts: Parts, tasks: Iterable[Task]) -> None:
    """Save each of these finished tasks that has no part as one, so that the run can resume with it."""
    without_part = {
        (task.name, task.seed): task for task in tasks if not parts.path(task.arm_index, task.seed).exists()
    }
    for key, part in stored_parts(directory, without_part).items():
        parts.save(without_part[key].arm_index, part)


def stored_parts(directory: RunDirectory, tasks: Collection[tuple[str, int]]) -> dict[tuple[str, int], StoredTask]:
    """Return those of these arms and seeds that are in the tables of a run.

    Tables that are damaged, or have been edited, are not used. Their tasks are computed again.
    """
    if not tasks:
        return {}
    try:
        stored = directory.read()
    except InputError:
        return {}

    hashes = stored.manifest.get("files") or {}
    tables = [f"{name}.parquet" for name in TABLES if f"{name}.parquet" in hashes]
    if not tables or any(digest(directory.path / name) != hashes[name] for name in tables):
        return {}

    recovered = {}
    for entry in stored.manifest["runs"]:
        arm = entry["arm"]
        seed = entry["seed"]
        if (arm, seed) in tasks:
            frames = {name: stored.of_run(name, arm, seed) for name in TABLES}
            frames["class_counts"] = table("class_counts", [])  # the task store derives these from the scenario
            recovered[arm, seed] = StoredTask(entry, RecordedTables((), frames))
    return recovered
