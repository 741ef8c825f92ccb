"""Downsample the probes of long runs to the resolution of a figure."""

from __future__ import annotations

import math
from copy import copy

import numpy as np
import pandas as pd

from ...columns import MEAN_DISTANCE
from ...tables.run_data import RunData

MAX_DRAWN_PROBES = 5000
"""The maximum number of probes plotted per arm and seed, roughly the width of a large figure in pixels."""


def thin_probes(results: RunData) -> RunData:
    """Return the run with at most MAX_DRAWN_PROBES evenly spaced probes per arm and seed, plus the last probe.

    The sampled distance of a kept probe also covers the omitted ones before it. The other tables are unchanged.
    """
    runs = ["arm", "seed"]
    counted = pd.concat([piece.groupby(runs).size() for piece in results.pieces("probes", runs)])
    counts = counted.groupby(level=runs).sum()
    if not (counts > MAX_DRAWN_PROBES).any():
        return results
    seen = dict.fromkeys(counts.index, 0)
    kept = []
    for piece in results.pieces("probes"):
        for key, probes in piece.groupby(runs, sort=False):
            indices = np.arange(seen[key], seen[key] + len(probes))
            seen[key] += len(probes)
            stride = math.ceil(counts[key] / MAX_DRAWN_PROBES)
            sampled = probes[MEAN_DISTANCE]
            if results.scenario.can_sample_distance:
                sampled = sampled.groupby(np.ceil(indices / stride)).transform("mean")
            is_kept = (indices % stride == 0) | (indices == counts[key] - 1)
            kept.append(probes.assign(**{MEAN_DISTANCE: sampled})[is_kept])
    thinned = copy(results)
    vars(thinned)["probes"] = pd.concat(kept, ignore_index=True)
    return thinned
