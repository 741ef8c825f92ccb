"""Observe what a comparison needs to know about each arm of a run, besides the final values of its tasks."""

from __future__ import annotations

from collections.abc import Sequence

import pandas as pd

from ...scenario.arm import Arm
from ...sim.core.summary import Observed
from ...tables.run_data import RunData
from .diagnosis import Finding, untrained_arms
from .floors import floors_of
from .mixing_weights import weight_in_flight, weight_totals
from .records import Conduct, Weights
from .scored_model import arms_with_output

ACTIVITIES = ("computing", "waiting", "sending", "down")


def conduct_of(results: RunData, findings: Sequence[Finding]) -> dict[str, Conduct]:
    """Return the conduct of each arm, given the diagnosis of the run."""
    untrained = untrained_arms(findings)
    with_output = arms_with_output(results)
    shares = time_shares(results)
    weights = _weights(results)
    floors = floors_of(results)

    conduct = {}
    for name, arm in results.scenario.arms.items():
        entries = [entry for entry in results.manifest["runs"] if entry["arm"] == name]
        records = list(filter(None, map(Observed.of_entry, entries)))
        conduct[name] = Conduct(
            untrained=untrained.get(name, ""),
            findings={finding.kind: finding.text for finding in findings if finding.arm == name},
            is_exact=all(entry.get("is_exact") for entry in entries),
            stopped_at_target=any("stopped_at_target_s" in entry for entry in entries),
            steps_with_means=bool(records) and records[-1].steps_only_with_means,
            abandons_steps=any(record.stopped_by_default for record in records),
            relies_on_detector=_relies_on_detector(arm, records, shares.get(name, {})),
            has_output=name in with_output,
            time_shares=shares.get(name, {}),
            weights=weights.get(name),
            floors=floors.get(name, {}),
        )
    return conduct


def time_shares(results: RunData) -> dict[str, dict[str, float]]:
    """Return the share of each activity in the time of the workers, over all seeds, for each arm that has stored it."""
    columns = [f"{activity}_s" for activity in ACTIVITIES]
    parts = [piece.groupby("arm")[columns].sum() for piece in results.pieces("activities", ["arm", *columns])]
    shares = {}
    for arm, seconds in pd.concat(parts).groupby("arm").sum().iterrows():
        if seconds.sum():
            shares[str(arm)] = dict(zip(ACTIVITIES, seconds / seconds.sum(), strict=True))
    return shares


def _weights(results: RunData) -> dict[str, Weights]:
    totals = weight_totals(results)
    if totals.empty:
        return {}
    in_flight = weight_in_flight(results)
    weights = {}
    for arm, tasks in totals.groupby("arm"):
        weights[str(arm)] = Weights(
            total=float(tasks["alpha_sum"].median()),
            is_lost=bool((tasks["alpha_lost"] > 0).any()),
            error=float(tasks["error"].max()),
            in_flight=float(in_flight.get(arm, 0.0)),
        )
    return weights


def _relies_on_detector(arm: Arm, records: Sequence[Observed], shares: dict[str, float]) -> bool:
    """Return whether workers were down, and only the failure detector ended the others' wait for an average."""
    has_own_timeout = getattr(arm.algorithm, "timeout_s", None) is not None
    waits = any(record.averaged or record.stepped_with_mean for record in records)
    return bool(arm.heartbeat_timeout_s and shares.get("down") and waits and not has_own_timeout)
