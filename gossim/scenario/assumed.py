"""The defaults of the links, the batch size, the model and GoSGD. They affect the answer, so they are printed.

A key is filled in after the arms are merged, and only where the scenario would be invalid without it. A scenario that
needs no such value thus keeps its resolved form, by which its stored runs are found.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

from ..algorithms import ALGORITHMS
from ..base.process.console import DEFAULTS
from ..base.validation.describe import ASSUMED_DEFAULTS
from ..base.validation.violations import Violation, truncated_yaml
from ..cluster.network.section import DELAY_KEYS
from ..problems import MODELS
from .defaults import NO_CLUSTER, is_stated, is_timing_only, omits_cluster
from .overrides import ScenarioDict, get_path, phase_prefixes

LATENCY = "network.latency_s"
BANDWIDTH = "network.bandwidth_bytes_per_s"
SHARING = "network.sharing"
BATCH_SIZE = "problem.batch_size"
HIDDEN = "problem.model.hidden"
AVERAGED = "problem.model.values"
STEP_TIME = "compute.time_s"
PUSH_PROBABILITY = "algorithm.push_probability"
PULL_PROBABILITY = "algorithm.pull_probability"
LINKS = (LATENCY, BANDWIDTH, SHARING)
PROBABILITIES = {"gosgd_push": PUSH_PROBABILITY, "gosgd_pull": PULL_PROBABILITY}

VALUES: ScenarioDict = {
    LATENCY: ASSUMED_DEFAULTS["NetworkSettings.latency_s"],
    BANDWIDTH: ASSUMED_DEFAULTS["NetworkSettings.bandwidth_bytes_per_s"],
    SHARING: ASSUMED_DEFAULTS["NetworkSettings.sharing"],
    BATCH_SIZE: ASSUMED_DEFAULTS["ProblemSettings.batch_size"],
    HIDDEN: ASSUMED_DEFAULTS["MLP.hidden"],
    AVERAGED: ASSUMED_DEFAULTS["Average.values"],
    STEP_TIME: get_path(NO_CLUSTER, STEP_TIME),
    PUSH_PROBABILITY: ASSUMED_DEFAULTS["GoSGDPush.push_probability"],
    PULL_PROBABILITY: ASSUMED_DEFAULTS["GoSGDPull.pull_probability"],
}


def assumed_values(sections: Mapping[str, Any], assumed_in_shared: Collection[str] = ()) -> ScenarioDict:
    """Return the values that the shared sections or a merged arm need, by dotted key. The sections may be invalid.

    An arm also gets the link keys `assumed_in_shared`, even if it needs none, so that it stays on the shared cluster.
    """
    needed = []
    network = sections.get("network", {})
    has_peers = sections.get("workers") != 1
    if isinstance(network, Mapping) and network.get("places") is None:
        needed += [key for key in LINKS if key in assumed_in_shared]
        if has_peers or "network" in sections:
            needed += [LATENCY, BANDWIDTH]
        if has_peers and _is_rate_limited(sections):
            needed.append(SHARING)

    model = get_path(sections, "problem.model.name")
    if isinstance(model, str) and model in MODELS and MODELS[model].needs_data:
        needed.append(BATCH_SIZE)
    if model == "mlp":
        needed.append(HIDDEN)
    if model == "average":
        needed.append(AVERAGED)
    return {key: VALUES[key] for key in needed if not is_stated(sections, key)}


def assumed_hyperparameters(arm: Mapping[str, Any]) -> ScenarioDict:
    """Return the values that the algorithm of an arm needs, by dotted key. The arm may be invalid."""
    values = {}
    for prefix in ("", *phase_prefixes(arm)):
        key = PROBABILITIES.get(str(get_path(arm, f"{prefix}algorithm.name")))
        if key and not is_stated(arm, prefix + key):
            values[prefix + key] = VALUES[key]
    return values


def _is_rate_limited(sections: Mapping[str, Any]) -> bool:
    """Return `NetworkSettings.is_rate_limited` for sections that have not been validated."""
    has_bandwidth = get_path(sections, BANDWIDTH) not in (None, {"up": None, "down": None})
    return has_bandwidth or get_path(sections, "network.tcp_window_bytes") is not None


def unfair_omissions(arms: Mapping[str, ScenarioDict], assumed: Mapping[str, ScenarioDict]) -> Iterator[Violation]:
    """Yield the omitted keys whose default could decide the comparison.

    Args:
        arms: The merged sections of each arm, without the assumed values.
        assumed: The `assumed_values` of each arm.
    """
    needed = {name: _keys_that_matter(arms[name], values) for name, values in assumed.items()}
    for key in VALUES:
        omitting = [name for name, keys in needed.items() if key in keys]
        if not omitting:
            continue

        stating_arms = (name for name, arm in arms.items() if _sets_key(arm, key))
        first_stating = next(stating_arms, None)
        if first_stating:
            rule = f"is required here or at the top level, because the arm '{first_stating}' has its own"
            yield from (Violation(("arms", name, *key.split(".")), None, rule) for name in omitting)
        elif key == BANDWIDTH and any(map(_sets_message_size, arms.values())):
            rule = "is required, because message_bytes and compression have no effect on unlimited links"
            yield Violation(tuple(key.split(".")), None, rule)
        else:
            continue

        if key == BANDWIDTH:  # the error suggests a limited bandwidth, which needs `sharing` too
            for name in omitting:
                if not is_stated(arms[name], SHARING):
                    needed[name].add(SHARING)


def _keys_that_matter(arm: ScenarioDict, assumed: Collection[str]) -> set[str]:
    if arm.get("workers") == 1 or arm.get("times_of"):
        return set(assumed).difference(LINKS)
    return set(assumed) if _is_rate_limited(arm) else set(assumed) - {SHARING}


def _sets_key(arm: ScenarioDict, key: str) -> bool:
    if key in (LATENCY, BANDWIDTH):
        return _has_places(arm) or (isinstance(arm.get("network"), Mapping) and is_stated(arm, key))
    return get_path(arm, key) is not None


def _has_places(arm: Any) -> bool:
    return get_path(arm, "network.places") is not None


def _sets_message_size(arm: ScenarioDict) -> bool:
    algorithm_class = ALGORITHMS.get(str(get_path(arm, "algorithm.name")))
    field = algorithm_class.model_fields.get("compression") if algorithm_class else None
    if field and field.is_required():
        return True
    compresses = get_path(arm, "algorithm.compression") not in (None, "none", {"name": "none"})
    return compresses or is_timing_only(arm) or get_path(arm, "network.message_bytes") is not None


def lacks_step_time(written: Mapping[str, Any], assumed: Mapping[str, ScenarioDict]) -> bool:
    """Return whether an arm has rate-limited links without `sharing`, although the scenario describes no cluster."""
    return omits_cluster(written) and any(SHARING in values for values in assumed.values())


def inherited_from_no_cluster(given: Mapping[str, Any], arm: Mapping[str, Any]) -> list[str]:
    """Return the keys that a valid arm with its own delays gets from `NO_CLUSTER`, which is meant to have none."""
    states_delays = any(get_path(arm, f"network.{key}") for key in DELAY_KEYS)
    if not (omits_cluster(given) and states_delays):
        return []
    return [key for key in (STEP_TIME, LATENCY, BANDWIDTH) if not is_stated(arm, key)]


def about_assumed(keys: Collection[str], others: Iterable[str] = ()) -> Iterator[Violation]:
    """Yield one line with the values of these keys, and with `others` that are already described, if there are any."""
    remarks = {BANDWIDTH: " (unlimited)", STEP_TIME: " (one second per step)"}
    assumed = [key for key in VALUES if any(each.endswith(key) for each in keys)]  # that of a phase has a prefix
    values = [f"{key} = {truncated_yaml(VALUES[key])}{remarks.get(key, '')}" for key in assumed]
    values.extend(others)
    if values:
        yield Violation((DEFAULTS,), None, ", ".join(values))
