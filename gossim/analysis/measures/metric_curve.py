"""The curve over time that belongs to a measure."""

from __future__ import annotations

import pandas as pd

from ...scenario.scenario import Scenario
from ...tables.run_data import RunData
from ...timing.settings import AGREEMENT
from ...timing.settings.measure_names import MEAN_DISTANCE
from .disturbances import DIGITS
from .mixing_weights import ALPHA_IN_FLIGHT, LARGEST_ALPHA, SMALLEST_ALPHA
from .optional_measures import ALPHA_SUM
from .sampled_distance import DISTANCE

PROBE = ["arm", "seed", "time_s"]

EXTREMES = {LARGEST_ALPHA: "max", SMALLEST_ALPHA: "min"}


def curve_column(scenario: Scenario, metric: str) -> str | None:
    """Return the column of `probes` whose last value or whose mean over time a metric is. Counters have none."""
    if metric in (*scenario.custom_measures, *scenario.measured, *AGREEMENT, ALPHA_SUM):
        return metric
    return {MEAN_DISTANCE: DISTANCE, ALPHA_IN_FLIGHT: "alpha_in_flight"}.get(metric)


def around_disturbances(results: RunData, metric: str, rows: pd.DataFrame) -> pd.DataFrame | None:
    """Add `metric_at_start` and `metric_at_end` to rows of the `disturbance_table`. Returns None without a curve."""
    values = _values_at_probes(results, metric)
    if values is None:
        return None

    frame = values.rename("value").reset_index()
    frame["time_s"] = frame["time_s"].round(DIGITS)
    by_probe = frame.drop_duplicates(PROBE, keep="last").set_index(PROBE)["value"]
    for edge in ("start", "end"):
        probes = pd.MultiIndex.from_frame(rows[["arm", "seed", f"{edge}_probe_s"]])
        rows = rows.assign(**{f"metric_at_{edge}": by_probe.reindex(probes).to_numpy()})
    return rows


def _values_at_probes(results: RunData, metric: str) -> pd.Series | None:
    if column := curve_column(results.scenario, metric):
        return pd.concat(results.pieces("probes", [*PROBE, column])).set_index(PROBE)[column]
    if metric not in EXTREMES:
        return None

    # The weights are shares of all α that is not lost, as in the table of the arms.
    extreme = EXTREMES[metric]
    chunks = (chunk.groupby(PROBE)["alpha"].agg(extreme) for chunk in results.pieces("workers", [*PROBE, "alpha"]))
    weights = pd.concat(chunks).groupby(level=PROBE).agg(extreme)
    totals = pd.concat(results.pieces("probes", [*PROBE, ALPHA_SUM])).groupby(PROBE)[ALPHA_SUM].last()
    return weights / totals
