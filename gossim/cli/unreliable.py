"""Find the `--set` options with which every arm of a rejected scenario runs on its unreliable cluster."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping, Sequence
from typing import Any

from ..base.errors import InputError, RunError
from ..base.validation.violations import one_line
from ..cluster.faults import FAULTS
from ..scenario.arm import Arm
from ..scenario.assumed import assumed_hyperparameters
from ..scenario.controls.synchronous import parsed_algorithm
from ..scenario.controls.timeouts import (
    HEARTBEAT,
    Timeouts,
    harmless_timeout_s,
    loses_all_workers,
    steps_in_round,
    with_steady_links,
)
from ..scenario.overrides import ScenarioDict, get_path, plain_copy, set_path, with_values
from ..scenario.scenario import Scenario


def remedy(data: Mapping[str, Any], arguments: Sequence[str]) -> str | None:
    """Return a sentence and a line to add to a command's `arguments`, or None unless that makes the scenario valid."""
    sets_detector = any(re.match(rf"(--\w+=)?{HEARTBEAT}=", argument) for argument in arguments)
    try:
        changes = _changes(data, may_add_detector=not sets_detector)
        _parsed(data, changes)
    except (InputError, RunError):
        return None
    options = " ".join(f"--set {shlex.quote(f'{key}={one_line(value)}')}" for key, value in changes.items())
    return f"To run every arm on this cluster, add these options to your command:\n  {options}" if changes else None


def _changes(data: Mapping[str, Any], may_add_detector: bool) -> ScenarioDict:
    """Return the values to set, by dotted key. Raises InputError if the scenario has another problem."""
    names = data.get("arms")
    if not isinstance(names, Mapping):
        return {}
    changes = _links_by_worker(data) | _recovery_modes(data, "faults")
    for name in names:
        changes |= _recovery_modes(data, f"arms.{name}.faults")

    # The clusters and the algorithms are each valid without the other.
    clusters = _parsed(data, changes | {f"arms.{name}.algorithm": {"name": "sgd"} for name in names})
    undetected = [arm for arm in clusters.arms.values() if arm.has_outages and not arm.heartbeat_timeout_s]
    if undetected and may_add_detector and not any(arm.restart for arm in clusters.arms.values()):
        changes[HEARTBEAT] = max(Timeouts(arm).of_round_s() for arm in undetected)

    for name, cluster in clusters.arms.items():
        if loses_all_workers(cluster, clusters.seeds) and cluster.workers < clusters.workers:
            changes[f"arms.{name}.faults"] = []
        elif cluster.has_outages or cluster.loses_messages:
            detector = {HEARTBEAT: cluster.heartbeat_timeout_s or changes.get(HEARTBEAT)}
            sections = with_values(names[name], assumed_hyperparameters(names[name]), "scenario")
            arm = cluster.model_copy(
                update={"algorithm": parsed_algorithm(get_path(sections, "algorithm")), **detector}
            )
            if timeout_s := _timeout_s(arm):
                changes[f"arms.{name}.algorithm.timeout_s"] = timeout_s
    return changes


def _parsed(data: Mapping[str, Any], changes: ScenarioDict) -> Scenario:
    changed = plain_copy(data)
    for key, value in changes.items():
        set_path(changed, key, value, "scenario")
    return Scenario.parse(changed, alone=False)


def _links_by_worker(data: Mapping[str, Any]) -> ScenarioDict:
    """Apply a list with one bandwidth per worker to both directions."""
    path = "network.bandwidth_bytes_per_s"
    rates = get_path(data, path)
    if isinstance(rates, list) and len(rates) == data.get("workers"):
        return {path: {"up": list(rates), "down": list(rates)}}
    return {}


def _recovery_modes(data: Mapping[str, Any], path: str) -> ScenarioDict:
    """Give a peer's parameters to the workers that recover without a stated mode."""
    faults = get_path(data, path)
    changes = {}
    for number, fault in enumerate(faults if isinstance(faults, list) else ()):
        kind = FAULTS.get(str(get_path(fault, "name")))
        mode = kind.model_fields.get("parameters") if kind else None
        recovers = get_path(fault, "back_after_s") or (mode is not None and mode.is_required())
        if recovers and not get_path(fault, "parameters"):
            changes[f"{path}.{number}.parameters"] = "fetched"
    return changes


def _timeout_s(arm: Arm) -> float | None:
    """Return a timeout for an arm that has none, if it waits for replies or would be rejected without."""
    if getattr(arm.algorithm, "timeout_s", 0) is not None:
        return None
    timeouts = Timeouts(arm)
    reply_s = timeouts.of_reply_s(arm.algorithm)
    if not (reply_s or arm.unfit()):
        return None
    return harmless_timeout_s(with_steady_links(arm), reply_s or timeouts.of_round_s(steps_in_round(arm)))
