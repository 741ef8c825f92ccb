"""Find the errors that have fallen to the level of rounding errors, where they decide nothing.

This is the only definition of a floor. It applies to plain averaging, and to the problems with a known optimum. On
other problems, only the distance between the workers has a floor.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from statistics import fmean

import numpy as np
import pandas as pd

from ...problems.scoring.metrics import SUBOPTIMALITY
from ...scenario.arm import Arm
from ...tables.run_data import RunData
from ...timing.settings import AGREEMENT
from ...timing.settings.measure_names import MEAN_DISTANCE
from .averaging import BIAS, REMAINING
from .records import Floor
from .sharing import shared
from .solution import ROUNDING_STEPS, rounding_reach, stored_solution

SUBTRACTED_STEPS = 10
"""A difference of two losses, or of two models, is uncertain by this many spacings of their size."""

FALLING = 1.5
SLOWED = 0.25
"""A squared error still falls if the last tenth of its task has shrunk it by that factor, or at this share of its mean
rate."""


@shared
def floors_of(results: RunData) -> dict[str, dict[str, Floor]]:
    """Return the floors of each arm, by measure. What holds in most of its completed tasks holds for the arm."""
    arms = results.scenario.arms
    completed = [entry for entry in results.manifest["runs"] if entry["status"] == "complete"]
    solutions = {(entry["arm"], entry["seed"]): stored_solution(results, entry) for entry in completed}
    norms = {(entry["arm"], entry["seed"]): entry.get("final_norm") for entry in completed}
    exact = [name for name in (SUBOPTIMALITY, "mean_error") if name in results.scenario.measured]
    if not (exact or any(solutions.values()) or any(norms.values())):
        return {}

    columns = dict.fromkeys(["arm", "seed", "time_s", "train_loss", *AGREEMENT, "consensus_max", MEAN_DISTANCE, *exact])
    by_seed: dict[str, list[dict[str, Floor]]] = {}
    for (name, seed), probes in pd.concat(results.pieces("probes", list(columns))).groupby(["arm", "seed"]):
        if (name, seed) in solutions:
            of_task = _floors_of_task(arms[name], probes, solutions[name, seed], norms[name, seed])
            by_seed.setdefault(name, []).append(of_task)

    floors: dict[str, dict[str, Floor]] = {name: {} for name in by_seed}
    for name, tasks in by_seed.items():
        for measure in set(tasks[0]).intersection(*tasks) - set(results.scenario.custom_measures):
            reaches, stalls, are_reached = zip(*(task[measure] for task in tasks), strict=True)
            floors[name][measure] = Floor(max(reaches), fmean(stalls) > 0.5, fmean(are_reached) > 0.5)
    return floors


@np.errstate(all="ignore")  # the errors of a diverging task overflow
def _floors_of_task(
    arm: Arm, probes: pd.DataFrame, solution: Mapping[str, float], final_norm: float | None
) -> dict[str, Floor]:
    epsilon = np.float64(np.finfo(f"float{arm.precision_bits}").eps)
    times_s = probes["time_s"].to_numpy()
    losses = probes["train_loss"].to_numpy()

    floors = {}
    if arm.measures("mean_error"):
        errors = probes["mean_error"].to_numpy()
        variances = probes["consensus_variance"].to_numpy()
        reach = rounding_reach(arm, solution.get("magnitude", np.sqrt(errors[0])))
        floors["mean_error"] = _floor(times_s, errors, reach**2)
        floors["consensus_variance"] = _floor(times_s, variances, reach**2)
        floors["consensus_distance"] = floors["consensus_variance"]._replace(reach=reach)

        # The bias starts at 0, and has nowhere to fall. Subtracting the variance loses half of its digits.
        reach = max(reach, np.sqrt(SUBTRACTED_STEPS * np.spacing(errors[-1])))
        is_unbiased = bool(errors[-1] - variances[-1] <= min(reach**2, REMAINING**2 * errors[0]))
        floors[BIAS] = Floor(reach, False, is_unbiased)
    elif solution.get("distance"):  # the loss of a quadratic grows with the squared distance from the optimum
        reach = losses[0] * (rounding_reach(arm, solution.get("magnitude", 0)) / solution["distance"]) ** 2
        floors = dict.fromkeys(["train_loss", "test_loss", SUBOPTIMALITY], _floor(times_s, losses, reach))
        floors |= _floors_of_distances(probes, *_reaches_on_quadratic(losses, solution, epsilon))
    elif arm.probe.suboptimality:
        reach = SUBTRACTED_STEPS * epsilon * abs(losses[0])
        floors[SUBOPTIMALITY] = _floor(times_s, probes[SUBOPTIMALITY].clip(lower=0).to_numpy(), reach)

    # A wider reach would hide real distances in fine-tuning, where the steps are tiny beside the parameters.
    if final_norm and "consensus_distance" not in floors:
        floors |= _floors_of_distances(probes, epsilon * final_norm, epsilon * final_norm)
    return floors


def _reaches_on_quadratic(losses: np.ndarray, solution: Mapping[str, float], epsilon: float) -> tuple[float, float]:
    """Return how far rounding can move the workers apart at the start of a task, and at its end."""
    # The parameters are at most as large as the optimum and their distance from it together.
    remaining_share = np.fmin(1, np.sqrt(losses[-1] / losses[0]))
    magnitude = solution.get("magnitude", 0)
    initial_reach = SUBTRACTED_STEPS * epsilon * (magnitude + solution["distance"])
    final_reach = SUBTRACTED_STEPS * epsilon * (magnitude + solution["distance"] * remaining_share)
    return initial_reach, final_reach


def _floors_of_distances(probes: pd.DataFrame, initial_reach: float, final_reach: float) -> dict[str, Floor]:
    """Judge the distances between workers that train. They need not fall, because the workers may start equal."""
    agrees_at_end = bool(probes["consensus_max"].iloc[-1] <= final_reach)
    agrees_throughout = bool(probes[MEAN_DISTANCE].max() <= initial_reach)
    return {
        "consensus_distance": Floor(final_reach, stalls=agrees_at_end, is_reached=agrees_at_end),
        "consensus_variance": Floor(final_reach**2, stalls=agrees_at_end, is_reached=agrees_at_end),
        MEAN_DISTANCE: Floor(initial_reach, stalls=agrees_throughout, is_reached=agrees_throughout),
    }


def _floor(times_s: np.ndarray, errors: np.ndarray, reach: float) -> Floor:
    """Judge the squared errors of one task."""
    stalls = errors[-1] <= reach and _has_stopped_falling(times_s, errors, reach / ROUNDING_STEPS**2)
    return Floor(float(reach), bool(stalls), bool(stalls and errors[-1] <= REMAINING**2 * errors[0]))


def _has_stopped_falling(times_s: np.ndarray, errors: np.ndarray, one_spacing: float) -> bool:
    if errors[-1] <= one_spacing:
        return True
    lowest_before = errors[times_s <= 0.9 * times_s[-1]].min(initial=math.inf)
    at_mean_rate = max(1, errors[0] / errors[-1]) ** 0.1
    return bool(lowest_before <= errors[-1] * min(FALLING, at_mean_rate**SLOWED))
