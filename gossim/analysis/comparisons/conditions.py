"""Group the arms of a scenario by the conditions under which they run, whether they were written or made by `vary`."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ...scenario.arm import Arm
from ...scenario.controls.names import controls_in
from ...scenario.overrides import merged_arm
from ...scenario.scenario import Scenario

ENVIRONMENT = ("compute", "network", "trace", "faults", "byzantine", "problem.data", "problem.model")
"""The cluster and the task. Arms that differ in one of these sections do not compete with each other."""

METHOD = ("algorithm", "optimizer.learning_rate", "probe")
"""Arms compete even if `vary` gives them different values here, so that a baseline has its best ones."""


def base_name(arm: str) -> str:
    """Return the name of an arm without the values that `vary` appends, as in `name (key=value)`."""
    return arm.partition(" (")[0] if "=" in arm else arm


class Conditions:
    """How each arm differs from the shared sections of its scenario.

    Attributes:
        environment: For each arm, its changes to the `ENVIRONMENT`, by dotted key.
        settings: For each arm, its changes to the number of workers and to the other keys that are varied.
    """

    def __init__(self, scenario: Scenario):
        self._controls = controls_in(scenario)
        shared = scenario.model_dump(mode="json", exclude={"arms"})
        changes = {}
        for name, arm in scenario.arms.items():
            # Rules for workers that an arm lacks are no further difference, and controls adapt the shared cluster.
            expected = _by_dotted_key(merged_arm(shared, {"workers": arm.workers}) | {"workers": scenario.workers})
            own = expected if name in self._controls else _by_dotted_key(shared | arm.model_dump(mode="json"))
            changes[name] = {key: own.get(key) for key in _differing_keys(own, expected) if not key.startswith(METHOD)}

        varied = {"workers"}
        first_variants: dict[str, str] = {}
        for name in changes:
            varied |= _differing_keys(changes[name], changes[first_variants.setdefault(base_name(name), name)])

        self.environment: dict[str, dict[str, Any]] = {}
        self.settings: dict[str, dict[str, Any]] = {}
        for name, changed in changes.items():
            self.environment[name] = {key: value for key, value in changed.items() if key.startswith(ENVIRONMENT)}
            self.settings[name] = {key: value for key, value in changed.items() if key in varied}

        # A smaller arm lacks the varied rules for absent workers, but still belongs to the arms with the same values.
        variants = scenario.variants
        largest_first = sorted(variants, key=lambda name: -scenario.arms[name].workers)
        for name, variant in variants.items():
            peer = next(other for other in largest_first if variants[other].indices == variant.indices)
            part = _environment_of(scenario.arms[peer], scenario.arms[name].workers)
            if part == _environment_of(scenario.arms[name], scenario.arms[name].workers):
                self.environment[name] = self.environment[peer]

    def distance(self, arm: str, other: str) -> list[int]:
        """Count the keys of the environment, and then the settings, in which two arms differ."""
        return [len(_differing_keys(values[arm], values[other])) for values in (self.environment, self.settings)]

    def groups(self, arms: Sequence[str], synchronous: Collection[str]) -> list[list[str]]:
        """Return the groups of arms that compete, each in the order of `arms`. The shared conditions come first.

        An environment is split by its settings only into parts that repeat the whole comparison. An arm that merely
        uses fewer workers, for example, is one more method on the same cluster.
        """

        def kinds(group: list[str]) -> set[tuple[bool, bool]]:
            return {(arm in self._controls, arm in synchronous) for arm in group}

        groups: list[list[str]] = []
        for together in _partition(arms, self.environment):
            parts = _partition(together, self.settings)
            centers = [
                part[0] for part in parts if len(set(map(base_name, part))) > 1 and kinds(part) == kinds(together)
            ]
            members: dict[str, list[str]] = {center: [] for center in centers or together[:1]}
            for arm in together:
                members[min(members, key=lambda center: self.distance(arm, center))].append(arm)
            groups += members.values()
        return groups


def _environment_of(arm: Arm, workers: int) -> dict[str, Any]:
    """Return the `ENVIRONMENT` of an arm's first workers, by dotted key."""
    values = _by_dotted_key(merged_arm(arm.model_dump(mode="json"), {"workers": workers}))
    return {key: value for key, value in values.items() if key.startswith(ENVIRONMENT)}


def _partition(arms: Sequence[str], changes: Mapping[str, dict[str, Any]]) -> list[list[str]]:
    """Group the arms that have equal changes, starting with those that have none."""
    parts: dict[str, list[str]] = {}
    for arm in sorted(arms, key=lambda name: bool(changes[name])):
        first = next((other for other in parts if changes[other] == changes[arm]), arm)
        parts.setdefault(first, []).append(arm)
    return list(parts.values())


def _by_dotted_key(sections: Mapping[str, Any], prefix: str = "") -> dict[str, Any]:
    values: dict[str, Any] = {}
    for key, value in sections.items():
        values |= _by_dotted_key(value, f"{prefix}{key}.") if isinstance(value, dict) else {f"{prefix}{key}": value}
    return values


def _differing_keys(one: Mapping[str, Any], other: Mapping[str, Any]) -> set[str]:
    return {key for key in {*one, *other} if key not in one or key not in other or one[key] != other[key]}
