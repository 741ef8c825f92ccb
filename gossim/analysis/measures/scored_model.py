"""Name the model that the losses and metrics of a run refer to."""

from __future__ import annotations

from ...sim.core.summary import Observed
from ...tables.run_data import RunData


def arms_with_output(results: RunData) -> list[str]:
    """Return the arms whose probes score a server's model or the algorithm's output, instead of the mean model."""
    records = [(entry["arm"], Observed.of_entry(entry)) for entry in results.manifest.get("runs", ())]
    chosen = {arm for arm, record in records if record and record.output_changes_s}
    arms = results.scenario.arms
    return [name for name, arm in arms.items() if name in chosen or arm.algorithm.servers_among(arm.workers)]


def scored_model(results: RunData) -> str:
    """Return the name of the scored model, for the label of an axis."""
    return "mean or server model" if any(map(arms_with_output, results.runs)) else "mean model"
