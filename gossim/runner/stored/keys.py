"""The key of an arm. With the same versions, device and executor, arms with equal keys give equal tables."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from typing import Any

from ...base.process.copies import COPIES, SUFFIX
from ...scenario.inputs.input_hashes import inputs
from ...scenario.inputs.value_hashes import ATTRIBUTE, compared_names, is_value, source_of, without_values
from ...scenario.scenario import Scenario

ARM_KEYS = "arm_keys"
"""The entry of a manifest with the key of each arm."""

Key = dict[str, str]
"""The digests of an arm's `settings`, of its `files` and data, and of each value that its code reads.

The values have separate entries, because the user may declare one of them harmless after the run.
"""


def only_arm(scenario: Scenario, name: str) -> Scenario:
    return scenario.model_copy(update={"arms": {name: scenario.arms[name]}})


def arm_keys(scenario: Scenario) -> dict[str, Key]:
    """Return the key of each arm, which depends neither on its name nor on the other arms."""
    return {name: _key(scenario, name) for name in scenario.arms}


def _key(scenario: Scenario, name: str) -> Key:
    named = inputs(only_arm(scenario, name))
    used = {label.replace(name + ATTRIBUTE, ATTRIBUTE): digest for label, digest in named.items()}
    text = json.dumps([scenario.arms[name].model_dump(mode="json"), used])

    # The name of a copy also depends on options that it never reads, so its values identify it instead.
    copies = {source_of(label) for label in used if is_value(label)} & COPIES.keys()
    for number, copy in enumerate(sorted(copies, key=text.find)):
        text = text.replace(copy, SUFFIX.sub(f"__{number}", copy))
    settings, used = json.loads(text)

    key = {label: digest for label, digest in used.items() if is_value(label)}
    key["settings"] = _digest([settings, scenario.seed])  # only the first seed has a timeline
    if scenario.target and scenario.arms[name].until.target:  # otherwise the target does not affect the tables
        key["settings"] = _digest([key["settings"], scenario.target.model_dump(mode="json")])
    key["files"] = _digest(sorted(without_values(used).items()))
    return key


def differing_entries(first: Key, second: Key) -> set[str]:
    """Return the labels under which two keys differ, without the values that are harmless."""
    return {label for label in compared_names(first, second) if first.get(label) != second.get(label)}


def changed_code(manifest: Mapping[str, Any], scenario: Scenario) -> list[str]:
    """Name the stored arms that now have other code or values."""
    stored = manifest.get(ARM_KEYS) or {}
    changes = []
    for name in filter(stored.get, scenario.arms):
        if any(map(is_value, differing_entries(_key(scenario, name), stored[name]))):
            changes.append(f"the code of arm '{name}' has changed")
    return changes


def _digest(data: object) -> str:
    return hashlib.sha256(json.dumps(data).encode()).hexdigest()
