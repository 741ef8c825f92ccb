"""Select a subset of a run's arms, or combine the arms of several sweep points, for plotting."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Self

import pandas as pd

from ...scenario.scenario import Scenario
from ...tables.columns import TABLES
from ...tables.run_data import Origin, RunData


@dataclass(frozen=True, eq=False)
class SomeArms(RunData):
    """A view of a run that contains only some of its arms. Create it with `SomeArms.of`.

    In figures, each arm keeps the colour that it has in the full run.

    Attributes:
        whole: The full run, whose arms determine the colours.
    """

    whole: RunData

    @property
    def origins(self) -> dict[str, Origin]:
        return self.whole.origins

    @property
    def whole_scenario(self) -> Scenario:
        return self.whole.whole_scenario

    @classmethod
    def of(cls, results: RunData, names: Sequence[str]) -> Self:
        """Select arms of a run by name.

        Args:
            results: The results of the full run.
            names: The names of the arms to keep. Names that the run does not have are ignored.

        Returns:
            A view whose scenario, manifest and tables contain only these arms, in the order of the run.
        """
        kept = {name: arm for name, arm in results.scenario.arms.items() if name in names}
        tables = {name: getattr(results, name) for name in TABLES}
        return cls(
            scenario=results.scenario.model_copy(update={"arms": kept}),
            manifest={**results.manifest, "runs": [e for e in results.manifest["runs"] if e["arm"] in kept]},
            **{name: frame[frame["arm"].isin(list(kept))] for name, frame in tables.items()},
            metric=results.metric,
            whole=results,
        )


def combine_runs(runs: Mapping[str, RunData]) -> RunData:
    """Combine several runs into one. The arms of `runs["workers=4"]` are named like `gosgd_push (workers=4)`."""
    first = next(iter(runs.values()))
    arms = [arm for arm in first.scenario.arms if all(arm in run.scenario.arms for run in runs.values())]
    names = {(label, arm): f"{arm} ({label})" for arm in arms for label in runs}
    scenario = first.scenario.model_copy(
        update={"arms": {name: runs[label].scenario.arms[arm] for (label, arm), name in names.items()}}
    )

    entries = [
        {**entry, "arm": names[label, entry["arm"]], "error": entry.get("error") and f"{label}: {entry['error']}"}
        for label, run in runs.items()
        for entry in run.manifest["runs"]
    ]
    tables = {
        table: _concat_frames([_table_with_renamed_arms(run, table, label, names) for label, run in runs.items()])
        for table in TABLES
    }
    return RunData(scenario=scenario, manifest={**first.manifest, "runs": entries}, **tables)


def _table_with_renamed_arms(
    run: RunData, table: str, label: str, names: Mapping[tuple[str, str], str]
) -> pd.DataFrame:
    frame = getattr(run, table)
    return frame.assign(arm=frame["arm"].map({arm: name for (of, arm), name in names.items() if of == label}))


def _concat_frames(frames: list[pd.DataFrame]) -> pd.DataFrame:
    return pd.concat(frames, ignore_index=True).astype(frames[0].dtypes.to_dict())
