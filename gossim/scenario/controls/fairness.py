"""Whether the controls face the same conditions as the user's arms."""

from __future__ import annotations

from collections.abc import Iterable

from ...base.errors import InputError
from ...cluster.topology import Complete
from ...timing.settings import Settings
from ..compared import unlike
from ..scenario import Scenario
from .timeouts import HEARTBEAT

CONDITIONS = ("workers", "compute", "network", "faults", "regroup_s", "byzantine", "problem", "optimizer", "until")
"""The sections that must be equal for a fair comparison with the controls, apart from the learning rate."""


def require_same_objective(cluster: Settings, control: Settings) -> None:
    """Raise InputError if a control would be scored on another objective than the whole cluster."""
    mismatch = unlike("train_loss", [("the cluster", cluster), ("this arm", control)])
    if mismatch:
        raise InputError(f"it would minimize another loss ({mismatch})")


def unequal_sections(arm: Settings, other: Settings) -> list[str]:
    """Return the `CONDITIONS` in which two arms differ."""

    def condition(settings: Settings, name: str) -> object:
        section = getattr(settings, name)
        return section.model_dump(exclude={"learning_rate"}) if section and name == "optimizer" else section

    return [name for name in CONDITIONS if condition(arm, name) != condition(other, name)]


def fairness_notes(scenario: Scenario) -> Iterable[str]:
    """Yield a note for each way in which the controls do not face the same conditions as the arms."""
    unequal = {name: unequal_sections(arm, scenario) for name, arm in scenario.arms.items() if arm.workers > 1}
    for section in CONDITIONS:
        if others := [name for name, sections in unequal.items() if section in sections]:
            yield f"the controls use the shared `{section}`, which differs in {', '.join(others)}"

    delay_s = scenario.heartbeat_timeout_s
    others = [name for name, arm in scenario.arms.items() if arm.has_outages and arm.heartbeat_timeout_s != delay_s]
    if delay_s and others:
        yield f"the controls use the shared `{HEARTBEAT}`, which differs in {', '.join(others)}"
    if not isinstance(scenario.topology, Complete):
        yield f"the controls ignore the topology '{scenario.topology.name}', and send between any two workers"
