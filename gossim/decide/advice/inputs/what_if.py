"""The changes of `--what-if`: set or multiply values of a cluster, whatever form describes them."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from ....base.errors import InputError
from ....base.validation.violations import truncated_yaml
from ....scenario.overrides import ScenarioDict, get_path, plain_copy, set_path
from ....scenario.scenario import Scenario
from .places import follow_places
from .request import AdviceRequest, matrix_machines

ALIASES = {
    "latency": "network.latency_s",
    "bandwidth": "network.bandwidth_bytes_per_s",
    "model_size": "network.message_bytes",
    "step_time": "compute.time_s",
    "places": "network.places",
}
"""The scenario keys for which the names of options can stand."""

LINK_VALUES = ("within_s", "between_s", "within", "between", "uplink", "up", "down", "loc", "scale")
"""The keys in a section of latencies or bandwidths that are proportional to them."""


def changed_sections(sections: ScenarioDict, cluster: Scenario, changes: Mapping[str, Any]) -> ScenarioDict:
    """Return a copy of `sections` with the changes. If a key ends in `*`, its value multiplies the current one.

    Args:
        sections: The sections of the request.
        cluster: The scenario that these sections describe, which supplies the defaults.
        changes: The new values or factors, by dotted key.

    Raises:
        InputError: If a change is invalid, or would make the two cases incomparable.
    """
    changed = plain_copy(sections)
    resolved = cluster.to_data()
    changes = {full_key(key): value for key, value in changes.items()}
    _require_matching_step_time(resolved["compute"]["time_s"], changes)

    step_time_factors = []
    for key, value in changes.items():
        path = key.removesuffix("*")
        if path.partition(".")[0] in ("arms", "target", "until", "seed", "repeats"):
            raise InputError(f"--what-if {key}: must be the same with and without the change")
        if key == path:
            set_path(changed, path, value, "--what-if")
        elif type(value) not in (int, float):
            raise InputError(f"--what-if {key}={value}: the factor must be a number, such as 0.5")
        elif path == "compute.time_s" and isinstance(resolved["compute"]["time_s"], dict):  # a log, or a distribution
            if not value > 0:
                raise InputError(f"--what-if {key}={value}: must be a number > 0, such as 0.5")
            step_time_factors.append(value)
        else:
            set_path(changed, path, _product(path, get_path(resolved, path), value), "--what-if")

    _match_places(sections, changed, changes)
    follow_places(sections, changed)
    if type(changed["workers"]) is int:
        _update_stragglers(sections, changed, step_time_factors)
    _reject_renumbering(sections, changed)
    return changed


def _update_stragglers(sections: ScenarioDict, changed: ScenarioDict, step_time_factors: list[float]) -> None:
    """Apply each factor to all workers as a straggler rule, and drop the placeholder rules of removed workers."""
    rules = changed["compute"].get("stragglers", [])
    rules += [{"workers": list(range(changed["workers"])), "factor": factor} for factor in step_time_factors]

    removed = [{"workers": [worker], "factor": 1} for worker in range(changed["workers"], sections["workers"])]
    changed["compute"]["stragglers"] = [rule for rule in rules if rule not in removed]
    if removed:
        changed["unused"] = "warn"


def describe_change(request: AdviceRequest, key: str, value: Any) -> str:
    """State one change, and the machine that it concerns."""
    key = full_key(key)
    machines = request.machines
    note = f"{key}={truncated_yaml(value)}"
    rule = re.match(r"compute\.stragglers\.\d+", key)
    if rule:
        workers = get_path(request.sections, f"{rule[0]}.workers") or []
        note += "".join(f", for machine {machines[n]} of the log" for n in workers if n < len(machines))
    if key.rstrip("*") == "workers" or key.startswith("network.places"):
        note += "; the global batch size changes with the number of workers"
    return f"{note}."


def full_key(key: str) -> str:
    """Expand the alias with which a key may start: `latency*` becomes `network.latency_s*`."""
    first, dot, rest = key.removesuffix("*").strip().partition(".")
    path = ALIASES.get(first.replace("-", "_"), first) + dot + rest
    return f"{path}*" if key.endswith("*") else path


def _product(path: str, old: Any, factor: float) -> Any:
    """Return the value at `path` multiplied by `factor`."""
    if old is None:
        raise InputError(f"--what-if {path}*={factor}: the scenario has no value of that name")

    if path == "network.places":
        return {place: _product(f"{path}.{place}", count, factor) for place, count in old.items()}
    if path in (ALIASES["latency"], ALIASES["bandwidth"]) and isinstance(old, dict):
        new = {key: _product(key, old[key], factor) for key in LINK_VALUES if old.get(key) not in (None, "fastest")}
        if "factor" in old:  # a matrix, or places
            new["factor"] = (old["factor"] or 1) * factor
        if new and ("distribution" not in old or "scale" in old):
            return old | new
    if isinstance(old, list) and all(type(number) in (int, float) for number in old):
        return [_product(path, number, factor) for number in old]

    if type(old) not in (int, float):
        raise InputError(
            f"--what-if {path}*={factor}: only numbers, matrices, regions and places can be multiplied; "
            f"the value is {truncated_yaml(old)}"
        )
    product = old * factor
    return int(product) if type(old) is int and float(product).is_integer() else product


def _match_places(sections: ScenarioDict, changed: ScenarioDict, changes: Mapping[str, Any]) -> None:
    """Keep the number of workers equal to the number in all places, if only one of them is changed."""
    places = get_path(changed, "network.places")
    if not isinstance(places, dict) or not all(type(count) is int for count in places.values()):
        return

    changes_places = places != get_path(sections, "network.places")
    changes_workers = "workers" in changes or "workers*" in changes
    if changes_places and not changes_workers:
        changed["workers"] = sum(places.values())
    elif "workers*" in changes and not changes_places:
        changed["network"]["places"] = _product("network.places", places, changes["workers*"])


def _require_matching_step_time(time_s: Any, changes: Mapping[str, Any]) -> None:
    """Raise InputError if a change alters the work per step but would leave the step time unchanged."""
    known = {*time_s} if isinstance(time_s, dict) else set()
    if "flops_per_s" in known or any(key.startswith("compute.time_s") for key in changes):
        return
    for key in changes:
        if key.startswith("problem.model") or (key.startswith("problem.batch_size") and "per_sample_s" not in known):
            raise InputError(
                f"--what-if {key.rstrip('*')}: the step times would stay the same; specify how they change, "
                "as in `--what-if 'compute.time_s*=2'`"
            )


def _reject_renumbering(sections: ScenarioDict, changed: ScenarioDict) -> None:
    """Raise InputError if changing the matrices would assign one machine's step times to another."""
    before = matrix_machines(sections)
    after = matrix_machines(changed)
    if any(old != new and new in before for old, new in zip(before, after, strict=False)):
        raise InputError(
            f"--what-if: would reorder the machines from {', '.join(before)} to {', '.join(after)}; "
            "list them in the same order in all matrices"
        )
