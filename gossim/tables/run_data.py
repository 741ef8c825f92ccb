"""The data of a run: its scenario, its manifest and its tables."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import pandas as pd

from ..scenario.scenario import Scenario
from .columns import TABLES
from .frames import table as new_table
from .model_files import ModelFiles
from .stored_table import StoredTable


class Origin(NamedTuple):
    """Where an arm comes from: the index of its run (0, or 1 for the second of two) and its name in that run."""

    run_index: int
    arm: str


def origins_of_one(scenario: Scenario) -> dict[str, Origin]:
    """Return the origin of each arm of a single run, by name."""
    return {arm: Origin(0, arm) for arm in scenario.arms}


@dataclass(frozen=True, eq=False)
class RunData:
    """The data of a run: its `scenario`, its `manifest`, and its tables as pandas DataFrames.

    The tables are `probes`, `workers`, `timeline`, `exchanges`, `activities`, `gaps`, `layers`, `own_models`,
    `sites`, `class_counts`, `times`, `pairwise`, `modes`, `parameters` and `logs`, as in the run directory.
    docs/reference/api/columns.md describes their columns. Tables that the scenario does not enable are empty.
    """

    scenario: Scenario
    manifest: dict[str, Any]
    probes: pd.DataFrame
    workers: pd.DataFrame
    timeline: pd.DataFrame
    exchanges: pd.DataFrame
    activities: pd.DataFrame
    gaps: pd.DataFrame
    layers: pd.DataFrame
    own_models: pd.DataFrame = field(default_factory=lambda: new_table("own_models", []), kw_only=True)
    sites: pd.DataFrame = field(default_factory=lambda: new_table("sites", []), kw_only=True)
    class_counts: pd.DataFrame = field(default_factory=lambda: new_table("class_counts", []), kw_only=True)
    times: pd.DataFrame = field(default_factory=lambda: new_table("times", []), kw_only=True)
    pairwise: pd.DataFrame = field(default_factory=lambda: new_table("pairwise", []), kw_only=True)
    modes: pd.DataFrame = field(default_factory=lambda: new_table("modes", []), kw_only=True)
    parameters: pd.DataFrame = field(default_factory=lambda: new_table("parameters", []), kw_only=True)
    logs: pd.DataFrame = field(default_factory=lambda: new_table("logs", []), kw_only=True)
    model_files: ModelFiles = field(default_factory=ModelFiles, kw_only=True)
    metric: str | None = field(default=None, kw_only=True)  # see `Results.with_metric`

    def pieces(self, table: str, columns: Sequence[str] | None = None) -> Iterator[pd.DataFrame]:
        """Yield the rows of a table in pieces that fit into memory.

        Args:
            table: The name of the table.
            columns: The columns to read. If None, all are read.
        """
        stored: pd.DataFrame | StoredTable = vars(self)[table]
        if isinstance(stored, StoredTable):
            yield from stored.pieces(columns)
        else:
            yield stored if columns is None else stored[list(columns)]

    def pieces_of_run(
        self, table: str, arm: str, seed: int, columns: Sequence[str] | None = None
    ) -> Iterator[pd.DataFrame]:
        """Yield the rows of a table for one arm with one seed, in pieces that fit into memory.

        Args:
            table: The name of the table.
            arm: The name of the arm.
            seed: The seed.
            columns: The columns to read. If None, all are read.
        """
        wanted = None if columns is None else list(dict.fromkeys(["arm", "seed", *columns]))
        stored = vars(self)[table]
        for piece in stored.pieces(wanted, arm) if isinstance(stored, StoredTable) else self.pieces(table, wanted):
            rows = piece[(piece["arm"] == arm) & (piece["seed"] == seed)]
            yield rows if columns is None else rows[list(columns)]

    def of_run(self, table: str, arm: str, seed: int, columns: Sequence[str] | None = None) -> pd.DataFrame:
        """Return the rows of a table for one arm with one seed."""
        pieces = list(self.pieces_of_run(table, arm, seed, columns))
        return pieces[0] if len(pieces) == 1 else pd.concat(pieces, ignore_index=True)

    def stopped_s(self, arm: str, seed: int) -> float | None:
        """Return the time at which `until.target` ended an arm and seed, or None if it did not."""
        entries = (entry for entry in self.manifest["runs"] if (entry["arm"], entry["seed"]) == (arm, seed))
        return next((entry.get("stopped_at_target_s") for entry in entries), None)

    @property
    def has_stopped_tasks(self) -> bool:
        """Whether `until.target` ended any task, so that final scores come from different times."""
        return any("stopped_at_target_s" in entry for entry in self.manifest["runs"])

    @property
    def is_empty(self) -> bool:
        """Whether the run recorded no probe."""
        return all(piece.empty for piece in self.pieces("probes", ["seed"]))

    @property
    def is_real(self) -> bool:
        """Whether this was a real run, on real processes and in wall-clock time."""
        return self.manifest.get("executor") == "real"

    @property
    def counts_rounds(self) -> bool:
        """Whether each simulated second stands for one round of `gossim.average`."""
        return bool(self.manifest.get("counts_rounds"))

    @property
    def time_label(self) -> str:
        """The label for a time axis, with its unit."""
        if self.counts_rounds:
            return "rounds"
        return self.time_words if self.time_words == "steps" else f"{self.time_words} [s]"

    @property
    def time_words(self) -> str:
        """What a time axis shows: "steps", "simulated time", "real time" or "real or simulated time"."""
        if self.scenario.time_unit == "steps" and not any(run.is_real for run in self.runs):
            return "steps"
        return " or ".join(sorted({"real" if run.is_real else "simulated" for run in self.runs})) + " time"

    @property
    def runs(self) -> tuple[RunData, ...]:
        """The underlying runs: only this one, or both runs of a side-by-side comparison."""
        return (self,)

    @property
    def origins(self) -> dict[str, Origin]:
        """For each arm, the run that it comes from and its name in that run."""
        return origins_of_one(self.scenario)

    @property
    def whole_scenario(self) -> Scenario:
        """The scenario with all arms of `origins`, also those that a view of the run leaves out."""
        return self.scenario


class Table:
    """A descriptor for a table attribute of `RunData`. A table on disk is loaded on first access."""

    def __init__(self, name: str):
        self.name = name

    def __get__(self, run: RunData | None, owner: type | None = None) -> Any:
        if run is None:
            return self
        stored: pd.DataFrame | StoredTable = vars(run)[self.name]
        if isinstance(stored, StoredTable):
            stored = vars(run)[self.name] = stored.frame()
        return stored

    def __set__(self, run: RunData, value: pd.DataFrame | StoredTable) -> None:
        vars(run)[self.name] = value


for _name in TABLES:
    setattr(RunData, _name, Table(_name))
