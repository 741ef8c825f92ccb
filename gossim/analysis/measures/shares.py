"""Read the share that each worker's gradients have in the final model, as a run has recorded it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from ...tables.frames import with_types
from ...tables.run_data import RunData

UNFAIR = 0.5
"""A worker that is slow, or takes few steps, is reported if it has less than this part of its fair share."""


class Shares(NamedTuple):
    """The `share` and the `fair` share of each worker in one task, and the workers that were `slow` or `neglected`."""

    share: Sequence[float]
    fair: Sequence[float]
    slow: Sequence[int]
    neglected: Sequence[int] = ()

    @classmethod
    def of_entry(cls, entry: Mapping[str, Any]) -> Shares | None:
        """Return the shares in a task's entry of the manifest, if they were measured."""
        stored = entry.get("shares")
        if not stored:
            return None
        shares = cls(stored["share"], stored["fair"], stored["slow"])
        if stored.get("neglected") is None:  # only the slow workers were examined
            return shares.examined(shares.slow, np.ones(len(shares.share)))
        return shares._replace(neglected=stored["neglected"])

    def examined(self, workers: Iterable[int], luck: np.ndarray) -> Shares:
        """Mark those of these workers as neglected that have much less weight than is fair, given their `_luck`."""
        due = UNFAIR * np.asarray(self.fair) * luck
        return self._replace(neglected=[worker for worker in sorted(workers) if self.share[worker] < due[worker]])

    def total(self, workers: Iterable[int]) -> tuple[float, float]:
        """Return the share of these workers together, and their fair share."""
        chosen = list(workers)
        return sum(self.share[worker] for worker in chosen), sum(self.fair[worker] for worker in chosen)

    def table(self, arm: str, seed: int) -> pd.DataFrame:
        """Return the table `shares`, with one row per worker."""
        workers = np.arange(len(self.share))
        columns = {"worker": workers, "share": self.share, "fair_share": self.fair, "slow": np.isin(workers, self.slow)}
        return with_types("shares", pd.DataFrame(columns).assign(arm=arm, seed=seed))


def stored_shares(results: RunData) -> dict[str, tuple[int, Shares]]:
    """Return the seed and the shares of each arm for which the run has measured them, in the order of the arms."""
    measured = {}
    for entry in results.manifest["runs"]:
        if shares := Shares.of_entry(entry):
            measured[entry["arm"]] = entry["seed"], shares
    return {arm: measured[arm] for arm in results.scenario.arms if arm in measured}
