"""Downsample the probes of long runs to the resolution of a figure."""

from __future__ import annotations

import math
from copy import copy

import numpy as np
import pandas as pd

from ...tables.run_data import RunData
from ...timing.settings.measure_names import MEAN_DISTANCE

MAX_DRAWN_PROBES = 5000
"""The maximum number of probes plotted per arm and seed, roughly the width of a large figure in pixels."""


def thin_probes(results: RunData) -> RunData:
    """Return the run with at most MAX_DRAWN_PROBES evenly spaced probes per arm and seed, plus the last probe.

    The sampled distance of a kept probe also covers the omitted ones before it. The other tables are unchanged.
    """
    task_columns = ["arm", "seed"]
    chunk_counts = pd.concat([chunk.groupby(task_columns).size() for chunk in results.pieces("probes", task_columns)])
    counts = chunk_counts.groupby(level=task_columns).sum()
    if not (counts > MAX_DRAWN_PROBES).any():
        return results

    seen = dict.fromkeys(counts.index, 0)
    kept = []
    for chunk in results.pieces("probes"):
        for task, probes in chunk.groupby(task_columns, sort=False):
            indices = np.arange(seen[task], seen[task] + len(probes))
            seen[task] += len(probes)
            stride = math.ceil(counts[task] / MAX_DRAWN_PROBES)

            sampled = probes[MEAN_DISTANCE]
            if results.scenario.can_sample_distance:
                sampled = sampled.groupby(np.ceil(indices / stride)).transform("mean")
            is_kept = (indices % stride == 0) | (indices == counts[task] - 1)
            kept.append(probes.assign(**{MEAN_DISTANCE: sampled})[is_kept])

    thinned = copy(results)
    vars(thinned)["probes"] = pd.concat(kept, ignore_index=True)
    return thinned
