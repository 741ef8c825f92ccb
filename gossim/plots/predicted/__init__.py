"""Theoretical predictions of the consensus distance, for the arms to which a formula applies."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from ... import theory
from ...algorithms import Algorithm, NoCompression
from ...algorithms._base import samples_clients
from ...algorithms._by_path import Unimported
from ...algorithms.adpsgd import ADPSGD
from ...algorithms.dpsgd import DPSGD
from ...algorithms.gosgd_pull import GoSGDPull
from ...algorithms.gosgd_push import GoSGDPush
from ...algorithms.local_sgd import LocalSGD
from ...base.errors import InputError
from ...cluster.durations import ScipyDistribution
from ...optimizers.schedules import Constant
from ...optimizers.sgd import SGDSettings
from ...problems.models.noise import Noise
from ...scenario.arm import Arm
from ...tables.run_data import RunData
from .adpsgd import ADPSGDFormula
from .base import Formula, mean_compute_s
from .dpsgd import DPSGDFormula
from .gosgd import GoSGDFormula
from .local_sgd import LocalSGDFormula

POINTS = 200
"""The number of times at which a prediction is computed."""


FORMULAS: dict[type[Algorithm], Formula] = {
    GoSGDPush: GoSGDFormula("push_probability", theory.push_event, theory.push_consensus_paths),
    GoSGDPull: GoSGDFormula("pull_probability", theory.pull_event, theory.pull_consensus_paths),
    ADPSGD: ADPSGDFormula(),
    LocalSGD: LocalSGDFormula(),
    DPSGD: DPSGDFormula(),
}
"""The formula for each algorithm. Only the exact class matches, because a subclass may behave differently."""


class Prediction(NamedTuple):
    """The predicted consensus distance of one arm.

    Attributes:
        time_s: Simulated times, in seconds.
        distance: √E‖x_m − x̄‖² at these times, an upper bound on the expected distance.
        assumed: The assumptions of the formula that this arm violates.
        average: How the squares are averaged, in addition to the mean over workers and seeds.
    """

    time_s: np.ndarray
    distance: np.ndarray
    assumed: str
    average: str


def predictions(results: RunData) -> tuple[dict[str, Prediction], dict[str, str]]:
    """Return two dictionaries by arm name: the predictions, and the reasons why the other arms have none.

    Raises:
        InputError: If a custom algorithm was not imported.
    """
    predicted = {}
    reasons = {}
    for name, arm in results.scenario.arms.items():
        if isinstance(arm.algorithm, Unimported):
            raise InputError(f"arm '{name}': {arm.algorithm.refused()}")
        probed = results.probes[results.probes["arm"] == name]
        reason = why_inapplicable(arm)
        if reason or probed.empty:
            reasons[name] = reason or "nothing was recorded"
        else:
            time_s = np.linspace(0.0, float(probed["time_s"].max()), POINTS)
            predicted[name] = predict(arm, time_s, sorted(set(probed["seed"])))
    return predicted, reasons


def why_inapplicable(arm: Arm) -> str | None:
    """Return the reason why no formula applies to the arm, or None if one applies."""
    optimizer = arm.optimizer
    network = arm.network
    compute_time = arm.compute.time_s
    formula = FORMULAS.get(type(arm.algorithm))

    checks = [
        (arm.problem is not None and isinstance(arm.problem.model, Noise), "the problem is not 'noise'"),
        (formula is not None, f"no formula for '{arm.algorithm.name}'"),
        (arm.workers > 1, "there is only one worker"),
        (not samples_clients(arm.algorithm, arm.workers), "clients are sampled"),
        (_exchanges_exactly(arm), "it has local steps or compression"),
        (not arm.byzantine, "some workers send wrong vectors"),
        (not arm.link_noise, "the links add noise"),
        (not (arm.problem and arm.problem.starts_differ), "the workers start apart"),
        (not arm.compute.stragglers and not arm.uses_trace, "the workers are not identical"),
        (
            isinstance(optimizer, SGDSettings) and not (optimizer.momentum or optimizer.weight_decay),
            "the optimizer is not plain SGD",
        ),
        (
            not (optimizer and (optimizer.clip_norm or optimizer.groups or optimizer.accumulate > 1)),
            "gradients are clipped, accumulated or divided into groups",
        ),
        (optimizer is not None and optimizer.one_rate, "the learning rates differ"),
        (optimizer is not None and isinstance(optimizer.schedule, Constant), "the learning rate is not constant"),
        (not arm.faults and not (network and network.has_jitter_or_loss), "workers fail, or messages are lost or late"),
        (isinstance(compute_time, float | int | ScipyDistribution), "the mean compute time is not known"),
    ]
    for holds, reason in checks:
        if not holds:
            return reason

    if not math.isfinite(mean_compute_s(arm)):
        return "the mean compute time is not finite"
    assert formula is not None
    return formula.why_inapplicable(arm)


def _exchanges_exactly(arm: Arm) -> bool:
    """Return whether an algorithm may communicate after every step, and sends its vectors unchanged."""
    is_compressed = not isinstance(getattr(arm.algorithm, "compression", None), NoCompression | None)
    return getattr(arm.algorithm, "local_steps", 1) == 1 and not is_compressed


def predict(arm: Arm, time_s: np.ndarray, seeds: Sequence[int] = (0,)) -> Prediction:
    """Return the prediction at the given times. `why_inapplicable(arm)` must be None.

    For a random topology, the prediction is averaged over the graphs of the `seeds`.
    """
    assert arm.problem is not None
    assert isinstance(arm.problem.model, Noise)
    assert arm.optimizer is not None

    variance = arm.optimizer.of_worker(0).learning_rate ** 2 * arm.problem.model.dim
    formula = FORMULAS[type(arm.algorithm)]
    squared = variance * formula.squared(arm, time_s, seeds)
    return Prediction(time_s, np.sqrt(squared), ", ".join(formula.assumed(arm)), formula.average)
