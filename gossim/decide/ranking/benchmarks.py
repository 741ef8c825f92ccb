"""Build the scenarios of the benchmarks, from benchmarks.yaml and the overrides of `--set`."""

from __future__ import annotations

import math
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ...base.errors import InputError
from ...base.formatting import round_significant
from ...base.process.call_cache import warn_once
from ...problems.data.csv import CSV
from ...scenario.estimates.cost import mean_gradient_s
from ...scenario.estimates.limits import require_feasible
from ...scenario.overrides import ScenarioDict, overlapping_keys, plain_copy, set_path
from ...scenario.scenario import Scenario
from ...scenario.yaml_file import read_scenario

ALONE = {"alone": {"algorithm": {"name": "sgd"}}}

PROBES = 80
"""The number of probes of a run that misses the target."""

HOLD_PROBES = "target.hold_probes"


def benchmarks_file() -> Any:
    return read_scenario(Path(__file__).with_name("benchmarks.yaml"))


def benchmark_scenarios(
    config: ScenarioDict, size: str, changes: Mapping[str, Any]
) -> tuple[dict[str, ScenarioDict], dict[str, str]]:
    """Return the scenario of each benchmark, and the reason for each one that is left out. Raises InputError."""
    common = _common_overrides(config, size, changes)
    excluded = config["sizes"][size].get("without", ())

    scenarios = {}
    left_out = {}
    for name, benchmark in config["benchmarks"].items():
        if name in excluded:
            continue
        conflicts = [key for key in benchmark["set"] if key != "title" and overlapping_keys(key, changes)]
        if conflicts:
            left_out[name] = f"it has its own {conflicts[0]}, which --set changes"
            continue

        data = benchmark_scenario(name, config["shared"], common, benchmark["set"], changes)
        _limit_by_time(data, changes, benchmark.get("steps_factor", 1))
        require_feasible(alone(data), has_override=False)
        scenarios[name] = data
    return scenarios, left_out


def _common_overrides(config: ScenarioDict, size: str, changes: Mapping[str, Any]) -> ScenarioDict:
    """Return the values that all benchmarks of a size share, except those that do not suit the `changes`."""
    common: ScenarioDict = config["sizes"][size]["set"]
    if any(key.startswith("target.") and key != HOLD_PROBES for key in changes):  # a target has only one goal
        common = {key: value for key, value in common.items() if not key.startswith("target.")}
    if overlapping_keys("problem.data", changes):  # other data may have fewer samples
        common = {key: value for key, value in common.items() if key != "problem.evaluate"}
    if "problem.data.name" not in changes:
        common = common | config["images"]
    return common


def benchmark_scenario(name: str, shared: ScenarioDict, *overrides: Mapping[str, Any]) -> ScenarioDict:
    """Return the scenario of a benchmark, without arms. Raises InputError if the overrides of `--set` break it."""
    data: ScenarioDict = plain_copy(shared)
    for values in overrides:
        for key, value in values.items():
            set_path(data, key, plain_copy(value), "--set")

    checked = alone(data, f"benchmark {name}")
    if not (checked.target and checked.until.gradient_steps and checked.repeats > 1):
        raise InputError("--set: a ranking needs a target, until.gradient_steps and at least 2 repeats")
    if checked.problem and isinstance(checked.problem.data, CSV):
        for note in checked.problem.data.notes():
            warn_once(note)
    return data


def alone(data: ScenarioDict, source: str = "scenario") -> Scenario:
    """Return a benchmark's scenario with one arm that does not communicate. Its probes need not be spaced yet."""
    probe = data.get("probe", {})
    if isinstance(probe, dict):
        probe = {"every_s": 1} | probe
    return Scenario.parse(data | {"probe": probe, "arms": ALONE}, source)


def step_time_s(data: ScenarioDict) -> float:
    """Return the mean time of a step on a benchmark, without its stragglers."""
    arm = alone(data).arms["alone"]
    return mean_gradient_s(arm.without_stragglers(), math.inf)


def _limit_by_time(data: ScenarioDict, changes: Mapping[str, Any], steps_factor: float) -> None:
    """Replace the limit on steps by the time in which workers that never wait take them, and set the probes.

    With a limit on steps, an entrant that waits a lot would get more time than one that does not.
    """
    until = data["until"]
    scenario = alone(data)
    assert scenario.until.gradient_steps is not None
    step_s = step_time_s(data)
    steps = steps_factor * scenario.until.gradient_steps
    time_s = scenario.until.time_s or round_significant(steps / scenario.workers * step_s, 2)

    until["time_s"] = time_s
    if not (scenario.until.time_s and "until.gradient_steps" in changes):
        del until["gradient_steps"]

    every_s = round_significant(max(time_s / PROBES, step_s), 2)
    data.setdefault("probe", {}).setdefault("every_s", every_s)
