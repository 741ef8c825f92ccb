"""Read the workers' parameters from the table `parameters`, or explain why a run does not have them."""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np
import pandas as pd

from ...base.errors import InputError, did_you_mean
from ...tables.run_data import RunData

MAX_SHOWN_PROBES = 1000
MAX_READ_NUMBERS = 2**22
"""The maximum number of probes in a figure, and of probes multiplied by workers."""


def worker_values(run: RunData, arm: str | None, seed: int | None) -> np.ndarray:
    """Return every worker's parameters at every probe, `(probes, workers, dim)`. See `Results.values`."""
    arm, seed = _chosen_task(run, arm, seed)
    settings = run.scenario.arms[arm]
    if settings.problem is None or run.manifest.get("device") == "none":
        raise InputError(f"arm '{arm}': a timing-only run has no values; run it with a `problem` and with gradients")
    times_s = run.of_run("probes", arm, seed, ["time_s"])["time_s"].to_numpy()
    if not len(times_s):
        raise InputError(f"arm '{arm}', seed {seed}: has not recorded a probe")
    values = _values_at(run, arm, seed, times_s, slice(None))
    if values is None:
        raise InputError(f"arm '{arm}': the workers' values were not recorded; run it with probe.values: true")
    return values


def _chosen_task(run: RunData, arm: str | None, seed: int | None) -> tuple[str, int]:
    arms = list(run.scenario.arms)
    seeds = run.scenario.seeds
    if arm is None and len(arms) > 1:
        raise InputError(f"arm: is required, because the run has the arms {', '.join(arms)}")
    if arm is not None and arm not in arms:
        raise InputError(f"arm = {arm!r}: unknown arm{did_you_mean(arm, arms)}")
    known = f"the seeds {seeds[0]} to {seeds[-1]}" if len(seeds) > 1 else f"only the seed {seeds[0]}"
    if seed is None and len(seeds) > 1:
        raise InputError(f"seed: is required, because the run has {known}")
    if seed is not None and not (isinstance(seed, int | np.integer) and int(seed) in seeds):
        raise InputError(f"seed = {seed!r}: the run has {known}")
    return arms[0] if arm is None else arm, seeds[0] if seed is None else int(seed)


def _values_at(run: RunData, arm: str, seed: int, times_s: np.ndarray, coordinates: slice) -> np.ndarray | None:
    """Return some coordinates at the probes with these ascending times, or None if any worker lacks one of them.

    Raises:
        InputError: If the rows of the table are not vectors of one length.
    """
    settings = run.scenario.arms[arm]
    dtype = np.dtype(f"<f{settings.precision_bits // 8}")
    values: np.ndarray | None = None
    is_filled = np.zeros((len(times_s), settings.workers), dtype=bool)
    sizes: set[int] = set()

    for chunk in run.pieces_of_run("parameters", arm, seed, ["time_s", "worker", "x"]):
        rows = chunk[chunk["time_s"].isin(times_s)]
        if rows.empty:
            continue
        sizes.update(map(len, rows["x"]))
        if len(sizes) > 1 or min(sizes) % dtype.itemsize:
            raise InputError(f"parameters.parquet is damaged: x is not a vector of {dtype.name} of one length")
        vectors = np.frombuffer(b"".join(rows["x"]), dtype).reshape(len(rows), -1)[:, coordinates]
        if values is None:
            values = np.empty((*is_filled.shape, vectors.shape[1]), dtype)
        indices = np.searchsorted(times_s, rows["time_s"]), rows["worker"].to_numpy()
        values[indices] = vectors
        is_filled[indices] = True
    return values if is_filled.all() else None


class FirstCoordinates(NamedTuple):
    """The first coordinate of each worker, `(probes, workers)`, at `times_s`. It is NaN while one is down or faulty."""

    times_s: np.ndarray
    values: np.ndarray


def first_coordinates(run: RunData, arm: str, end_s: float = math.inf) -> FirstCoordinates | None:
    """Return what a figure shows of the first seed, until about `end_s`, or None if it was not recorded."""
    seed = run.scenario.seed
    times_s = run.of_run("probes", arm, seed, ["time_s"])["time_s"].to_numpy()
    if not len(times_s):
        return None

    times_s = times_s[: np.searchsorted(times_s, end_s) + 1]
    workers = run.scenario.arms[arm].workers
    count = max(2, min(MAX_SHOWN_PROBES, MAX_READ_NUMBERS // workers))
    times_s = np.union1d(times_s[:: math.ceil(len(times_s) / count)], times_s[-1:])
    stored = _values_at(run, arm, seed, times_s, slice(1))
    if stored is None:
        return None

    values = stored[:, :, 0].astype(float)
    pieces = run.pieces_of_run("workers", arm, seed, ["time_s", "worker", "distance"])
    absent = pd.concat(chunk[chunk["distance"].isna() & chunk["time_s"].isin(times_s)] for chunk in pieces)
    values[np.searchsorted(times_s, absent["time_s"]), absent["worker"].to_numpy()] = np.nan
    return FirstCoordinates(times_s, values)
