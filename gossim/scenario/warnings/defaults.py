"""State the values that gossim has chosen for omitted keys, where they can affect a conclusion."""

from __future__ import annotations

from collections.abc import Iterator

from ...base.files.trust import current_trust
from ...base.formatting import joined
from ...base.validation.violations import Violation
from ...cluster.network.places import ByPlace
from ..assumed import BANDWIDTH, LATENCY, LINKS, about_assumed
from ..calm_twin import measures_recovery
from ..compared import Compared
from ..default_probes import EVEN_PROBES_WITHOUT_DATA, EVERY, FINAL_TRAIN_SAMPLES, MAX_EVERY, THIN_AFTER, TRAIN_SAMPLES
from ..disturbances import can_recover
from .no_effect import may_regroup


def assumed_values(scenario: Compared) -> Iterator[Violation]:
    """State the values of omitted keys, except for links that measured times replace."""
    keys = set()
    partly_measured = []
    for name, arm in scenario.arms.items():
        arm_keys = set(scenario._assumed.get(name, ())).difference(LINKS if arm.times_of else ())
        keys |= arm_keys
        if not (arm.network and arm.network.places):
            continue

        path: tuple[str, ...] = ("arms", name, "network", "places")
        if scenario.network and scenario.network.places:
            path = ("network", "places")

        links = {LATENCY: arm.network.latency_s, BANDWIDTH: arm.network.bandwidth_bytes_per_s}
        stated = [key for key, value in links.items() if not isinstance(value, ByPlace)]
        if arm_keys & {LATENCY, BANDWIDTH}:
            rule = (
                "gets free links instead of the measured ones, because the scenario describes no cluster; "
                "add a top-level section such as `compute: {time_s: 0.1}`"
            )
            yield Violation(("arms", name, "network", "places"), None, rule)
        elif len(stated) == 2:
            rule = f"gets neither measured value, because stated links take precedence; remove {joined(stated)}"
            yield Violation(path, None, rule)
        elif stated:
            (measured,) = links.keys() - stated
            partly_measured.append(f"{measured} = as measured between network.places (but {stated[0]} is as stated)")

    readable = scenario.arms.values() if current_trust().files else ()  # their outages may be in a file
    others = dict.fromkeys(partly_measured)
    if any(arm.regroup_s is None and may_regroup(arm) for arm in scenario.arms.values()):
        others["regroup_s = 0 (an all-reduce forms a new group at once)"] = None
    if any(arm.probe.recovery is None and can_recover(arm) and not measures_recovery(arm) for arm in readable):
        others["probe.recovery = false (a recovery time would double the time of this large problem)"] = None
    yield from about_assumed(keys, others)


def large_problem_defaults(scenario: Compared) -> Iterator[Violation]:
    """State the probes that were chosen for a large problem. Those that resolve a step affect no conclusion."""
    defaults = scenario._defaults
    if defaults.get(THIN_AFTER) not in (None, EVEN_PROBES_WITHOUT_DATA) and not defaults.get(MAX_EVERY):
        rule = f"the default for all arms; with thin_after = {defaults[THIN_AFTER]}, the interval grows with time"
        yield Violation((EVERY,), defaults[EVERY], rule)

    final_samples = [value for key, value in defaults.items() if key.endswith(FINAL_TRAIN_SAMPLES)]
    probe_samples = [value for key, value in defaults.items() if key.endswith(TRAIN_SAMPLES) and value]
    if final_samples and final_samples[0]:
        rule = "the default for a run of few epochs; set it to null for the final train_loss on all samples"
        yield Violation((FINAL_TRAIN_SAMPLES,), final_samples[0], rule)
    elif probe_samples:
        yield Violation((TRAIN_SAMPLES,), probe_samples[0], "only the last probe measures train_loss on more samples")
