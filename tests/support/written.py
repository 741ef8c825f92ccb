"""Runs whose tables are written out in a test, so that a measure is checked without a simulation."""

import json
from functools import cache

import pandas as pd
import pytest

from gossim import Results, Scenario
from gossim.tables.columns import TABLES
from support.runs import table

NAN = float("nan")

CLUSTER = {
    "workers": 3,
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None},
    "until": {"time_s": 100},
    "probe": {"every_s": 1},
}
TRAINING = CLUSTER | {
    "problem": {"model": "logistic", "data": "digits", "batch_size": 4},
    "optimizer": {"learning_rate": 0.1},
}
AVERAGING = CLUSTER | {"problem": {"model": {"name": "average", "values": [1, 2, 6]}}, "dtype": "float32"}


def near(expected):
    """Compare with a value that was worked out by hand. NaN equals NaN."""
    return pytest.approx(expected, rel=1e-9, nan_ok=True)


@cache
def _parsed(text):
    return Scenario.parse(json.loads(text))


def scenario_with(sections, arms=("ant",), repeats=1):
    """Return a scenario. Arms that the sections do not describe run `gosgd_push`."""
    return _parsed(json.dumps({"arms": dict.fromkeys(arms, "gosgd_push"), "repeats": repeats} | sections))


def task(arm="ant", seed=0, *, entry=None, workers=None, tables=None, **probes):
    """Describe one task.

    Args:
        arm: Its arm.
        seed: Its seed.
        entry: Further keys of its entry in the manifest.
        workers: Columns of `workers`, each with a list per probe that has a value per worker.
        tables: The columns of further tables, by table.
        **probes: The columns of `probes`. By default, the probes are one second apart.
    """
    count = max(
        len(column) for column in [*probes.values(), *(workers or {}).values(), [0]] if isinstance(column, list)
    )
    frames = {"probes": pd.DataFrame({"time_s": [float(second) for second in range(count)]} | probes)}
    if workers:
        size = len(next(iter(workers.values()))[0])
        places = pd.MultiIndex.from_product([frames["probes"]["time_s"], range(size)], names=["time_s", "worker"])
        columns = {name: [value for probe in column for value in probe] for name, column in workers.items()}
        frames["workers"] = pd.DataFrame(columns, places).reset_index()
    frames |= {name: pd.DataFrame(columns) for name, columns in (tables or {}).items()}

    labelled = {name: frame.assign(arm=arm, seed=seed) for name, frame in frames.items()}
    return {"arm": arm, "seed": seed, "status": "complete"} | (entry or {}), labelled


def written_run(sections, *tasks):
    """Return the results of some tasks. Columns that they omit are empty, or 0 if they hold integers."""
    entries = [entry for entry, _ in tasks]
    arms = dict.fromkeys(entry["arm"] for entry in entries)
    scenario = scenario_with(sections, arms, 1 + max(entry["seed"] for entry in entries))

    tables = {}
    for name in {*TABLES, *(name for _, frames in tasks for name in frames)}:
        empty = table(name, [])
        parts = [frames[name] for _, frames in tasks if name in frames]
        if not parts:
            tables[name] = empty
            continue
        rows = pd.concat(parts, ignore_index=True)
        rows = rows.reindex(columns=list(dict.fromkeys([*empty, *rows])))
        integers = [column for column in empty if str(empty[column].dtype) == "int64"]
        tables[name] = rows.fillna(dict.fromkeys(integers, 0)).astype(empty.dtypes.to_dict())
    return Results(scenario, {"runs": entries}, **tables)
