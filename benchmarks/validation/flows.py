"""Compare `sharing: fair` with results of SimGrid's flow model, which `benchmarks/simgrid_flows.py` has stored.

These are the 25 of its 50 clusters that have no regions. The tests check all 50.
"""

from __future__ import annotations

import json
from collections.abc import Iterator

from gossim.testing import transfer_times

from .recorded import DATA
from .row import Row

STORED = DATA / "simgrid_flows.json"


def rows() -> Iterator[Row]:
    """Yield for each cluster the transfer whose end differs most from SimGrid's."""
    for number, made in enumerate(json.loads(STORED.read_text(encoding="utf-8"))["clusters"]):
        rates = made["bandwidth"]
        if "regions" in rates:
            continue
        flows = [tuple(flow) for flow in made["flows"]]
        found = transfer_times(list(zip(rates["up"], rates["down"], strict=True)), flows)
        pairs = zip(made["ended"], found, strict=True)
        stored, own = max(pairs, key=lambda pair: abs(pair[1] / pair[0] - 1))
        yield Row("SimGrid", f"cluster {number}, {len(flows)} flows", "worst end [s]", stored, own, 1e-6)
