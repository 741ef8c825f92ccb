"""Say where the probes distort a result, and spell out the keys with which a user can change them."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping, Sequence

from ...base.formatting import join_truncated, joined, joined_names, round_significant
from ...scenario.default_probes import EVERY, PROBE_KEYS, THIN_AFTER
from ...scenario.defaults import derived_values
from ...scenario.scenario import Scenario
from ...scenario.variant_names import short_names
from ...timing.settings import Settings
from ...timing.settings.measure_names import MEAN_DISTANCE
from ..comparisons.caveats import UnresolvedPeak
from ..comparisons.coarse_probes import SUGGESTED_PROBES, CoarseProbes
from ..measures.run import MeasuredRun
from ..measures.sampled_distance import out_of_step_s


def probe_settings(scenario: Scenario, arm: Settings, changes: Mapping[str, float]) -> str:
    """Return a clause that names the `changes` to an arm's probes, by dotted key.

    A stated interval switches off the defaults that limit the scored samples, so these are repeated.
    """
    values = {**derived_values(arm), **changes}
    keys = ", ".join(f"{key}={values[key]:.10g}" for key in PROBE_KEYS if values.get(key))
    where = "" if arm.probe.grid == scenario.probe.grid else " in every arm"
    return f"use these settings{where}: {keys}"


def about_arms_in_step(scenario: Scenario, arms: Sequence[str]) -> str:
    """Return the remark for a figure whose probes are in step with these arms. Without arms, it is empty."""
    if not arms:
        return ""
    names = join_truncated(short_names(scenario, arms))
    interval_s = out_of_step_s(scenario, arms)
    return f"the probes are in step with the rounds of {names}; probe.every_s={interval_s:.10g} is not"


def in_step_warning(run: MeasuredRun, printed: Collection[str] = (), names_far: bool = False) -> str:
    """Warn of what was recorded in step with the rounds, and name better probes. Returns "" if there is nothing.

    `printed` has the arms whose distance at a disturbance is shown. `names_far` says that the answer would name a
    worker that is far out.
    """
    scenario = run.scenario
    recorded = {name: _recorded(arm, name in printed) for name, arm in scenario.arms.items()}

    # A worker may be far out between the probes, unless an arm with other probes shows that none is.
    far_workers = {name: diagnostics.far_worker for name, diagnostics in run.diagnostics.items()}
    apart = (
        set(run.tasks.loc[run.tasks[MEAN_DISTANCE] > 0, "arm"]) if names_far and MEAN_DISTANCE in run.tasks else set()
    )
    is_unexamined = bool(apart) and apart <= set(run.arms_in_step)
    for name, far in far_workers.items():
        if far is None and (is_unexamined or any(far_workers.values())):
            recorded[name].append("the distances of single workers")

    arms = [name for name, quantities in recorded.items() if quantities and name in run.arms_in_step]
    if not arms:
        return ""

    quantities = dict.fromkeys(quantity for arm in arms for quantity in recorded[arm])
    remedy = probe_settings(scenario, scenario.arms[arms[0]], {EVERY: out_of_step_s(scenario, arms)})
    return (
        f"The probes are in step with the rounds of {joined_names(short_names(scenario, arms))}, which distorts "
        f"{joined(list(quantities))}. To probe all phases of a round, {remedy}."
    )


def _recorded(arm: Settings, has_disturbance: bool) -> list[str]:
    """Name the optional quantities of an arm that only its probes measure."""
    quantities = {
        "the gradient gap": arm.probe.gradient_gap,
        "the scores of the own models": arm.probe.own_models,
        "the pairwise distances": arm.probe.pairwise,
        "the distances by layer": arm.probe.layers,
        "the modes": arm.probe.modes,
        "any custom measure of disagreement": arm.probe.measures,
        "the distances at the disturbance": has_disturbance,
    }
    return [words for words, is_recorded in quantities.items() if is_recorded]


def about_coarse_probes(scenario: Scenario, coarse: CoarseProbes) -> str:
    """Warn that the probes do not resolve what is spent until the target, and name finer ones."""
    remedy = probe_settings(scenario, coarse.arm, {EVERY: coarse.better_s, THIN_AFTER: SUGGESTED_PROBES})
    every = scenario.format_time(coarse.interval_s)
    return (
        f"The probes are {every} apart, and a score may meet the target long before one shows it. "
        f"This is too coarse, so {remedy}."
    )


def about_unresolved_peaks(names: str, peaks: Sequence[UnresolvedPeak]) -> str:
    """Warn that mean distances rest on few samples, and name probes that resolve a step until after the last peak."""
    every_s = round_significant(min(peak.step_s for peak in peaks), 2)
    even_probes = math.ceil(max(peak.time_s for peak in peaks) / every_s) + SUGGESTED_PROBES
    row = peaks[0].row
    scenario = row.block.scenario
    remedy = probe_settings(scenario, scenario.arms[row.name], {EVERY: every_s, THIN_AFTER: even_probes})

    return (
        f"The mean distance of {names} is unreliable, because most of it comes from a few samples between two "
        f"probes. To sample every step there, {remedy}."
    )
