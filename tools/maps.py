"""Run the published map and its checks, or resume them: `python -m tools.maps DIRECTORY`.

It writes `figures/maps.png`, `maps.csv` with the cells, and `map_checks.csv`.
"""

from __future__ import annotations

import json
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd
import typer

import gossim
from gossim.decide.map.cells import RECORD, TABLE, folder_of, map_of_grid
from gossim.decide.map.figure import Panel, draw_panels
from gossim.decide.map.grid import BANDWIDTH, SLOWDOWN, STRAGGLERS, Grid, grid_over
from gossim.files.atomic import delete, write_text
from gossim.plots.figure_files import write_figures
from gossim.process.call_cache import one_call
from gossim.scenario.key_labels import PARTITION
from gossim.scenario.scenario import Scenario

from .map_checks import Row, equivalent_algorithms, repeated_cell, steps_by_workers, stored

SEEDS = 10

PARTITIONS = {
    "IID": "iid",
    "Dirichlet(1)": {"name": "dirichlet", "alpha": 1.0},
    "Dirichlet(0.3)": {"name": "dirichlet", "alpha": 0.3},
    "two shards": {"name": "shards", "per_worker": 2},
}

FAST = "0.1"
LOW_BANDWIDTH = "3, by bandwidth"
HIGH_LATENCY = "3, by latency"

LINKS: dict[str, dict[str, list[Any]]] = {
    FAST: {BANDWIDTH: [10180000]},
    LOW_BANDWIDTH: {BANDWIDTH: [339000]},
    HIGH_LATENCY: {BANDWIDTH: [10180000], "network.latency_s": [0.29]},
}
"""The links, by the time in which they deliver the model's 101,800 bytes, in steps of 0.1 s."""

NONE = "no straggler"
PERSISTENT = "one worker is 5× slower"
RANDOM = "one step in 8 is 5× slower"

SLOWDOWNS: dict[str, dict[str, list[Any]]] = {
    NONE: {SLOWDOWN: [1], STRAGGLERS: ["persistent"]},
    PERSISTENT: {SLOWDOWN: [5], STRAGGLERS: ["persistent"]},
    RANDOM: {SLOWDOWN: [5], STRAGGLERS: ["random"]},
}

PANELS = {NONE: list(LINKS), PERSISTENT: [FAST, HIGH_LATENCY], RANDOM: [FAST, HIGH_LATENCY]}
"""The links of each panel."""


class Check(NamedTuple):
    """A cell that is repeated, and the keys of `map_checks.CHANGES` with which it is."""

    panel: str
    link: str
    partition: str
    changes: tuple[str, ...]


CHECKS = (
    Check(NONE, FAST, "IID", ("25% jitter",)),
    Check(NONE, HIGH_LATENCY, "IID", ("25% jitter", "mnist5k to 90%", "64 workers")),
    Check(NONE, LOW_BANDWIDTH, "two shards", ("mnist5k to 90%",)),
    Check(PERSISTENT, FAST, "two shards", ("mnist5k to 90%",)),
    Check(RANDOM, FAST, "IID", ("25% jitter", "64 workers")),
    Check(RANDOM, HIGH_LATENCY, "IID", ("mnist5k to 90%",)),
)


def column_grid(scenario: Scenario, panel: str, link: str) -> Grid:
    """Return the cells of one column of a panel."""
    partitions = list(PARTITIONS.values())
    return grid_over(scenario, {BANDWIDTH: [], PARTITION: partitions} | LINKS[link] | SLOWDOWNS[panel])


def run_map(scenario: Scenario, out: Path, jobs: int) -> None:
    """Write the figure and the table of the map."""
    tables = []
    panels = []
    for panel, links in PANELS.items():
        columns = []
        for link in links:
            grid = column_grid(scenario, panel, link)
            table, warnings = map_of_grid(scenario, out, grid, seeds=SEEDS, jobs=jobs, on_cell=print)
            print(*warnings, sep="\n")
            columns.append(dict(zip(PARTITIONS, table.itertuples(), strict=True)))
            place = pd.DataFrame({"stragglers": panel, "communication": link, "data": list(PARTITIONS)})
            tables.append(place.join(table.drop(columns=list(grid.columns))))
        rows = [column[partition] for partition in PARTITIONS for column in columns]
        panels.append(Panel(panel, "communication / compute time", "", links, list(PARTITIONS), rows))
    figure = draw_panels(panels, "Speedup over tuned synchronous SGD, with 8 workers and 5% jitter", len(panels))
    write_figures({"maps": figure}, out / "figures", home=out / "figures")
    write_csv(out / "maps.csv", pd.concat(tables))
    delete(out / TABLE)  # it has only the last column


@one_call()
def run_checks(scenario: Scenario, out: Path) -> None:
    """Write the table of the checks."""
    folder = out / "checks"
    rows: list[Row] = [{"change": "equivalent algorithms"} | equivalent_algorithms(scenario, folder)]
    rows += [{"change": "number of workers"} | row for row in steps_by_workers(scenario, folder)]
    for panel, link, partition, changes in CHECKS:
        grid = column_grid(scenario, panel, link)
        cell = grid.cells[list(PARTITIONS).index(partition)]
        record = json.loads((out / folder_of(grid, cell) / RECORD).read_text(encoding="utf-8"))
        finalists = {family: finalist["entrant"] for family, finalist in record["finalists"].items()}
        for change in changes:
            path = folder / f"{panel}; {link}; {partition}; {change}.json"
            row = stored(path, partial(repeated_cell, scenario, cell, finalists, change))
            rows.append({"stragglers": panel, "communication": link, "data": partition} | row)
    write_csv(out / "map_checks.csv", pd.DataFrame(rows))


def write_csv(path: Path, table: pd.DataFrame) -> None:
    write_text(path, table.to_csv(index=False, float_format="%.4g", lineterminator="\n"))


def main(out: Path, jobs: int = 1) -> None:
    """Write the map and its checks in the directory `out`."""
    scenario = gossim.load(Path(__file__).with_suffix(".yaml"))
    run_map(scenario, out, jobs)
    run_checks(scenario, out)


if __name__ == "__main__":
    typer.run(main)
