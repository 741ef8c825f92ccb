"""Scenarios that are small enough for hundreds of runs."""

from __future__ import annotations

import copy
from contextlib import contextmanager
from typing import Any

import torch
from pydantic.fields import FieldInfo

from gossim.scenario.arm import Arm
from gossim.scenario.compared import Compared
from gossim.scenario.estimates.cost import cost
from gossim.scenario.overrides import set_path
from gossim.scenario.scenario import Scenario
from gossim.scenario.shared import Shared
from gossim.timing.nodes.checked_worker import GENERATOR_METHODS
from gossim.timing.settings import Settings
from gossim.timing.world import World

CPU = torch.device("cpu")


BASE: dict[str, Any] = {
    "until": {"gradient_steps": 40},
    "workers": 4,
    "problem": {"model": {"name": "quadratic", "dim": 5, "gradient_noise": 0.3}},
    "optimizer": {"learning_rate": 0.05},
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.4, "scale": 0.1}},
    "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": 1e5, "sharing": "none"},
    "probe": {"every_s": 0.25},
    "dtype": "float64",
    "device": "cpu",
    "arms": {"arm": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}},
}


DIGITS = {"name": "digits"}


def scenario(**sections: Any) -> Scenario:
    """Return BASE with other sections. `algorithm` is that of its only arm, `arm`."""
    data = copy.deepcopy(BASE)
    if "algorithm" in sections:
        data["arms"] = {"arm": {"algorithm": sections.pop("algorithm")}}
    return Scenario.parse({**data, **sections}, "test")


def only_arm(**sections: Any) -> Arm:
    return scenario(**sections).arms["arm"]


def world_of(arm: Arm, seed: int = 0, message_bytes: int = 800, **more: Any) -> World:
    """Return the timing plane of an arm."""
    return World(arm, arm.algorithm, seed, message_bytes, gradient_steps=arm.until.gradient_steps, **more)


@contextmanager
def another_key(name, default):
    """Let scenarios and their arms have one more key, as those of a later version do."""
    sections = (Settings, Arm, Shared, Compared, Scenario)
    for section in sections:
        section.__pydantic_fields__[name] = FieldInfo(annotation=type(default), default=default)
        section.model_rebuild(force=True)
    try:
        yield
    finally:
        for section in sections:
            del section.__pydantic_fields__[name]
            section.model_rebuild(force=True)


def set_at(data, path, value, source="test"):
    """Change the data of a scenario as `--set` does."""
    set_path(data, path, value, source)


def needs_yield_from(method: str) -> bool:
    """Return whether a method of a worker returns a generator."""
    return method in GENERATOR_METHODS or method == "checkpoint"


def estimated_events(arm: Arm) -> float:
    return cost(arm).events
