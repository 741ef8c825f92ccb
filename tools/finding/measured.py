"""The clusters of the finding that replay public measurements. `traces/README.md` has their sources."""

from __future__ import annotations

from pathlib import Path

import pandas as pd

from gossim.base.files.atomic import write_text
from gossim.scenario.overrides import ScenarioDict

TRACES = Path(__file__).with_name("traces")

DATA_CENTRE = "data centre's step times"
ROUND_TRIPS = {"5G, weak signal": "weak.csv", "rural 5G": "rural.csv"}
MOBILE = tuple(ROUND_TRIPS)
MEASURED = (DATA_CENTRE, *MOBILE)

WORKERS = 8
MEDIAN_STEP_S = 0.1


def measured_cluster(name: str, folder: Path) -> ScenarioDict:
    """Return how a cluster differs from equal workers on fast links. A derived table is written into `folder`."""
    if name in ROUND_TRIPS:
        series = {"replay": str(TRACES / ROUND_TRIPS[name]), "column": "delay_ms"}
        return {"network.latency_s": series | {"start": "random", "round_trip": True}}

    # Worker m replays the ranks m, m + 8 and so on in turn, so the steps that were simultaneous remain so.
    steps = pd.read_csv(TRACES / "bytedance.csv").sort_values(["rank", "step"])
    seconds = steps["seconds"] * MEDIAN_STEP_S / steps["seconds"].median()
    path = folder / "step_times.csv"
    folder.mkdir(parents=True, exist_ok=True)
    write_text(path, pd.DataFrame({"rank": steps["rank"] % WORKERS, "seconds": seconds}).to_csv(index=False))
    return {"compute.time_s": {"replay": str(path), "worker": "rank", "column": "seconds"}}
