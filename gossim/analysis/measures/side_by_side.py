"""Combine two runs for comparison, labelling each arm with the name of its run."""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

import pandas as pd

from ...base.errors import InputError
from ...scenario.edits import Edits
from ...scenario.scenario import Scenario
from ...tables.columns import TABLES
from ...tables.run_data import Origin, RunData
from .summary import MEDIAN_TIME_TO_MODEL, SPENT, summarise

INVALID_IN_ARM_NAME = re.compile(r"[$\[\]\\\n]")
"""Characters that are allowed in the name of a run but not in the name of an arm."""


def distinct_names(first: Path, second: Path) -> tuple[str, str]:
    """Return distinct names for two run directories: the shortest trailing parts of their paths that differ.

    Raises:
        InputError: If both paths refer to the same directory.
    """
    if os.path.samefile(first, second):
        raise InputError(f"{second}: cannot compare a run with itself")
    parts = [Path(os.path.abspath(path)).parts for path in (first, second)]
    for count in range(1, 1 + max(map(len, parts))):
        one, other = (INVALID_IN_ARM_NAME.sub("_", "/".join(path_parts[-count:])) for path_parts in parts)
        if one != other:
            break
    return one, other


@dataclass(frozen=True, eq=False, repr=False)
class SideBySide(RunData):
    """Two runs, presented as a single run with the arms of both.

    Arms are named like `gosgd_push (straggler)`. Arms with the same original name are adjacent, in the order of the
    first run, followed by arms that exist only in the second run. Only the arms, title and target of the scenario
    describe both runs. The manifest contains only the status entries of the tasks.

    Attributes:
        both: The two runs.
        names: Their names.
    """

    both: tuple[RunData, RunData]
    names: tuple[str, str]

    @classmethod
    def of(cls, first: RunData, second: RunData, names: tuple[str, str]) -> Self:
        """Combine two runs.

        Raises:
            InputError: If the two names are equal.
        """
        if names[0] == names[1]:
            raise InputError(f"names = {names[0]}, {names[1]}: must differ, so that the arms can be distinguished")
        both = (first, second)
        origins = _arm_origins(both, names)
        return cls(
            scenario=_combined_scenario(both, names, origins),
            manifest={"runs": _combined_task_entries(both, origins)},
            **{name: _concat_tables([getattr(run, name) for run in both], origins) for name in TABLES},
            both=both,
            names=names,
        )

    @property
    def runs(self) -> tuple[RunData, ...]:
        return self.both

    @property
    def origins(self) -> dict[str, Origin]:
        return _arm_origins(self.both, self.names)

    def summary(self) -> pd.DataFrame:
        """Return the summaries of both runs as one table, with one row per arm.

        The columns that depend on the target are omitted if the runs have different targets.
        """
        summaries = [summarise(run) for run in self.both]
        rows = [summaries[index].loc[[arm]].set_axis([name]) for name, (index, arm) in self.origins.items()]
        combined = pd.concat(rows).rename_axis("arm")
        if self.scenario.target is None:
            spent = [f"{name}{suffix}" for names in SPENT.values() for name in names for suffix in ("", "_se")]
            combined = combined.drop(columns=["reached", MEDIAN_TIME_TO_MODEL, *spent], errors="ignore")
        return combined


def _arm_origins(both: tuple[RunData, RunData], names: tuple[str, str]) -> dict[str, Origin]:
    """Map each arm name of the combined run to its source run and original name."""
    arms = dict.fromkeys([*both[0].scenario.arms, *both[1].scenario.arms])
    return {
        f"{arm} ({names[index]})": Origin(index, arm)
        for arm in arms
        for index in (0, 1)
        if arm in both[index].scenario.arms
    }


def _combined_scenario(both: tuple[RunData, RunData], names: tuple[str, str], origins: dict[str, Origin]) -> Scenario:
    """Return a scenario for figures and tables, with the arms and titles of both runs and their common target."""
    first, second = (run.scenario for run in both)
    titles = [f"{name}: {run.shown_title or 'no title'}" for name, run in zip(names, (first, second), strict=True)]
    return first._with_edits(Edits()).model_copy(
        update={
            "arms": {name: both[index].scenario.arms[arm] for name, (index, arm) in origins.items()},
            "title": first.shown_title if first.shown_title == second.shown_title else "\n".join(titles),
            "target": first.target if first.target == second.target else None,
        }
    )


def _combined_task_entries(both: tuple[RunData, RunData], origins: dict[str, Origin]) -> list[dict[str, Any]]:
    """Return the manifest entries of the tasks of both runs, with the combined arm names."""
    names = {origin: name for name, origin in origins.items()}
    entries = [(index, entry) for index, run in enumerate(both) for entry in run.manifest["runs"]]
    return [{**entry, "arm": names[Origin(index, entry["arm"])]} for index, entry in entries]


def _concat_tables(tables: list[pd.DataFrame], origins: dict[str, Origin]) -> pd.DataFrame:
    """Concatenate the same table of both runs, in the order of the combined arms."""
    parts = [tables[index].loc[tables[index]["arm"] == arm].assign(arm=name) for name, (index, arm) in origins.items()]
    return pd.concat(parts, ignore_index=True).astype(tables[0].dtypes.to_dict())
