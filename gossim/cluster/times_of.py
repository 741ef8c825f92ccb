"""Replay of the times measured in a real run. They replace `compute` and the network's latency and bandwidth."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from ..base.errors import InputError, RunError, error_line
from ..base.validation.fields import FileName
from ..readers.from_file import FromFile, Reading, cache_by_file

SIZE_TOLERANCE = 1.25
"""The factor by which a message size may lie outside the range of measured sizes."""


class Kind(NamedTuple):
    """The columns of the `times` table that identify a kind of measurement. Empty cells are represented by -1."""

    activity: str
    worker: int
    receiver: int = -1
    members: int = 1
    size_bytes: int = -1


class TimesOf(FromFile):
    """Makes the simulation replay the compute and message times that were measured in a real run (`--real`). The key
    `arm` says which arm's measurements to use.

    If the simulation has more seeds than the real run, it reuses the recordings in turn.

    Attributes:
        file: The path of the real run's times.parquet.
        arm: The name of the real run's arm whose times are replayed.
    """

    file: FileName
    arm: str

    def read(self) -> Reading[dict[int, dict[Kind, np.ndarray]]]:
        return Reading(_read(self.file, self.arm), [])

    def unfit(self, workers: int) -> str | None:
        for seed, by_kind in self.read().content.items():
            if missing := [worker for worker in range(workers) if Kind("gradient", worker) not in by_kind]:
                return f"has no gradient of worker {missing[0]} with seed {seed}"
        return None

    def seconds(self, seed: int, kind: Kind) -> np.ndarray:
        """Return the measured times of `kind` in order, or an estimate if this kind was not measured.

        The estimate uses the measurements of the same activity with the closest number of members, and interpolates
        their mean times by size.

        Raises:
            RunError: If the activity was not measured at a similar size.
        """
        seeds = self.read().content
        by_kind = seeds.get(seed) or list(seeds.values())[seed % len(seeds)]
        if kind in by_kind:
            return by_kind[kind]

        same_activity = [
            pair for of_seed in seeds.values() for pair in of_seed.items() if pair[0].activity == kind.activity
        ]
        nearest = min((abs(other.members - kind.members) for other, _ in same_activity), default=0)
        by_size: dict[int, list[float]] = {}
        for other, times in sorted(same_activity, key=lambda pair: pair[0].size_bytes):
            if abs(other.members - kind.members) == nearest:
                by_size.setdefault(other.size_bytes, []).extend(times)

        if not by_size or not min(by_size) / SIZE_TOLERANCE <= kind.size_bytes <= max(by_size) * SIZE_TOLERANCE:
            raise RunError(f"times_of: the real run measured no {kind.activity} of about {kind.size_bytes:,} bytes")
        return np.interp([kind.size_bytes], list(by_size), [np.mean(times) for times in by_size.values()])


@cache_by_file
def _read(file: str, arm: str) -> dict[int, dict[Kind, np.ndarray]]:
    import pandas as pd

    try:
        times = pd.read_parquet(file, columns=["arm", "seed", *Kind._fields, "duration_s"])
    except (OSError, ValueError) as error:
        raise InputError(f"{file}: is not the table `times` of a real run: {error_line(error)}") from None
    arm_rows = times[times["arm"] == arm].fillna({"receiver": -1, "size_bytes": -1})
    if arm_rows.empty:
        raise InputError(f"{file}: has no arm '{arm}', only: {', '.join(times['arm'].unique())}")
    by_seed: dict[int, dict[Kind, np.ndarray]] = {}
    for (seed, activity, *numbers), rows in arm_rows.groupby(["seed", *Kind._fields]):
        by_seed.setdefault(int(seed), {})[Kind(activity, *map(int, numbers))] = rows["duration_s"].to_numpy()
    return by_seed
