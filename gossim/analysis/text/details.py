"""The sentences about consensus in `--details`: that Σα stayed 1, the staleness, and what the distance is."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping

from ...base.formatting import join_truncated, joined
from ...scenario.scenario import Scenario
from ..comparisons.caveats import is_only_rounding
from ..comparisons.ranked_arms import RankedArms, rows_of
from ..measures.censored import median
from ..measures.optional_measures import GRADIENT_STALENESS
from ..measures.run import MeasuredRun
from ..measures.sampled_distance import DISTANCE


def weight_note(run: MeasuredRun) -> str | None:
    """Say in which arms Σα stayed 1 at every probe. The diagnosis names the arms in which it did not."""
    errors = {
        arm: each.weights.error for arm, each in run.diagnostics.items() if each.weights and each.weights.stayed_one
    }
    if not errors:
        return None
    return (
        f"Σα, the sum of the mixing weights including those in flight, stayed 1 at every probe of "
        f"{join_truncated(list(errors))} (largest error {max(errors.values()):.2g})."
    )


def gap_note(scenario: Scenario, spectral_gaps: Mapping[str, float]) -> str | None:
    """Give the spectral gap of each arm that mixes with a fixed matrix."""
    gaps = [f"{gap:.3g} in {arm}" for arm, gap in spectral_gaps.items()]
    if not gaps:
        return None
    is_random = any(arm.topology.is_random for arm in scenario.arms.values())
    seed = f" of seed {scenario.seed}" if is_random else ""
    return f"The spectral gap 1 − |λ₂| of the mixing matrix{seed} is {joined(gaps)}."


def staleness_notes(run: MeasuredRun) -> Iterator[str]:
    """Give the median age of the gradients in each arm with a server."""
    for arm, diagnostics in run.diagnostics.items():
        ages = [age for age in diagnostics.optional.get(GRADIENT_STALENESS, {}).values() if math.isfinite(age)]
        if ages:
            yield f"Staleness in {arm}: the server used gradients that were {median(ages):.3g} updates old on average."


def distance_note(run: MeasuredRun, block: RankedArms) -> str | None:
    """Define the consensus distance. Returns None unless it was measured for several workers."""
    rows = {row.name: row for row in rows_of([block]) if math.isfinite(row.median(DISTANCE))}
    arms = {name: run.scenario.arms[name] for name in rows}
    clusters = [arm for arm in arms.values() if arm.workers > 1]
    if not clusters:
        return None

    mean = "their mean"
    if by_samples := [name for name, arm in arms.items() if arm.problem and arm.problem.weighting != "equal"]:
        where = "" if len(by_samples) == len(arms) else f" in {join_truncated(by_samples)}"
        mean = f"their mean, weighted by samples{where}"

    exclusions = {
        "are down": run.is_real or any(arm.faults for arm in clusters),
        "are faulty": any(arm.byzantine for arm in clusters),
        "sit out": any(arm.algorithm.training_at_once(arm.workers) < arm.workers for arm in clusters),
    }
    excluded = " or ".join(words for words, applies in exclusions.items() if applies)
    workers = f"the workers, except those that {excluded}" if excluded else "the workers"
    definition = (
        f"The consensus distance is the mean of ‖x_m − x̄‖₂ over {workers}, "
        f"where x_m are a worker's parameters and x̄ is {mean}"
    )

    apart = (name for name, row in rows.items() if row.median(DISTANCE) and not is_only_rounding(row, DISTANCE))
    first = next(apart, None)
    problem = arms[first].problem if first else None
    parameters = problem.parameters() if problem else None
    if first is None or parameters is None or parameters == 1:
        return f"{definition}."
    distance = rows[first].median(DISTANCE)
    each = distance / math.sqrt(parameters)
    return f"{definition}; {distance:.3g} in {first} is about {each:.2g} per parameter (RMS over {parameters:,})."
