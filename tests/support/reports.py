"""Small runs for the tests of reports."""

from __future__ import annotations

import json
import re
from bisect import bisect_right
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import gossim
from gossim.report.curves import charts
from gossim.results import Results, SweepResults
from support.scenarios import BASE

EVIL = "<script>alert(1)</script> & <b>"
"""The name of an arm, which must be escaped."""


def small_run(**sections: Any) -> Results:
    """Return a run of two seconds on a quadratic: gossip, two synchronous workers, and a single worker."""
    arms = {
        "push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}},
        EVIL: {"algorithm": {"name": "allreduce", "collective": "ring"}, "workers": 2},
        "alone": {"algorithm": {"name": "sgd"}, "workers": 1},
    }
    data = {**BASE, "title": f"One & {EVIL}", "until": {"time_s": 2.0}, "repeats": 2, "arms": arms, **sections}
    return gossim.run(gossim.Scenario.parse(data))


def small_sweep(out: Path, workers: Sequence[int] = (2, 4)) -> SweepResults:
    """Write a sweep of two arms over some numbers of workers, without figures."""
    arms = {"gossip": {"algorithm": "dpsgd"}, EVIL: {"algorithm": "allreduce"}}
    data = {**BASE, "title": f"One & {EVIL}", "until": {"time_s": 0.5}, "arms": arms}
    return gossim.sweep(data | {"sweep": {"workers": list(workers)}}, out=out, jobs=1, figures=False)


def data_of(page: str) -> dict[str, Any]:
    """Return the data in a page for its script."""
    (found,) = re.findall(r'<script type="application/json" id="run">(.*?)</script>', page, re.DOTALL)
    data: dict[str, Any] = json.loads(found)
    return data


def weight_at(changes, time_s):
    """Return a weight of the animation at a time, or 0 if the arm has no such weight."""
    return changes["alpha"][bisect_right(changes["from"], time_s) - 1] if changes else 0.0


def chart_of(results, key):
    """Return the note and the data of one chart on the page of a run."""
    (chart,) = [chart for chart in charts(results) if chart.key == key]
    return chart.note, chart.data()["figure"]
