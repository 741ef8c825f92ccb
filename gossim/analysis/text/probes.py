"""Spell out the keys with which a user can change the probes."""

from __future__ import annotations

from collections.abc import Mapping

from ...scenario.default_probes import PROBE_KEYS
from ...scenario.defaults import derived_values
from ...scenario.scenario import Scenario
from ...settings import Settings


def probe_settings(scenario: Scenario, arm: Settings, changes: Mapping[str, float]) -> str:
    """Return a clause that names the `changes` to an arm's probes, by dotted key.

    A stated interval switches off the defaults that limit the scored samples, so these are repeated.
    """
    values = {**derived_values(arm), **changes}
    keys = ", ".join(f"{key}={values[key]:.10g}" for key in PROBE_KEYS if values.get(key))
    where = "" if arm.probe.grid == scenario.probe.grid else " in every arm"
    return f"use these settings{where}: {keys}"
