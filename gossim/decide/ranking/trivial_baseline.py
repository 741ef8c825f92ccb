"""Say what the target of a benchmark means, by the score of a trivial predictor."""

from __future__ import annotations

from ...analysis.measures.target import is_higher_better
from ...analysis.measures.trivial_predictor import held_out_scores, scorable_data
from ...base.formatting import format_3_digits
from ...problems.scoring.metrics import of_mean_model
from ...scenario.scenario import Scenario


def trivial_baseline(scenario: Scenario) -> str:
    """Say what a trivial predictor scores on the target's measure and samples, or nothing if none is known.

    None is known for a custom loss or metric, for a target on training data, and for data that are read on demand.
    """
    arm = next(iter(scenario.arms.values()))
    target = scenario.target
    if target is None:
        return ""
    data = scorable_data(arm)
    if data is None:
        return ""

    part, _, metric = of_mean_model(target.measure).partition("_")
    if part == "train" or part not in data.splits:
        return ""
    predictor, scores = held_out_scores(arm, data, part)
    if metric not in scores:
        return ""

    if metric == "accuracy" and data.task == "classification":
        predictor = "Always predicting the most frequent class"
    value = scores[metric]
    text = f"{predictor} gives {format_3_digits(value)}"
    is_beaten = target.goal > value if is_higher_better(scenario, target.measure) else target.goal < value
    return f"{text}." if is_beaten else f"{text}, so this target does not need a trained model."
