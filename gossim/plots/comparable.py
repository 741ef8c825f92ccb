"""Determine which figures can compare two runs."""

from __future__ import annotations

from ..analysis.measures.sampled_distance import arms_in_step
from ..analysis.measures.side_by_side import SideBySide
from ..base.files.trust import Trust, trusting
from ..base.validation.violations import truncated_yaml
from ..scenario.compared import unlike_terms
from ..scenario.scenario import Scenario
from .losses import shown_loss
from .metrics import requested_metrics

COMPARED = ("loss", "loss_by_steps", "metrics", "consensus_distance", "gradient_gap", "time_shares")
"""The figures that can show two runs. The other figures show a single seed and are in each run's directory."""


def left_out(pair: SideBySide) -> dict[str, str]:
    """Return the figures in which the two runs cannot be compared, mapped to the reason.

    A figure is omitted if one run lacks its data, or if the values of the two runs are not comparable.
    """
    first, second = (run.scenario for run in pair.runs)
    reasons: dict[str, str] = {}

    loss_reason = _describe_mismatch("losses", first, second, "train_loss")
    if shown_loss(pair) is None:
        loss_reason = "neither the test loss nor the train loss is available in both runs"
    if loss_reason:
        reasons["loss"] = reasons["loss_by_steps"] = loss_reason

    metrics = requested_metrics(pair)
    if metrics:
        mismatch = _describe_mismatch("metrics", first, second, metrics[0])  # all are measured on the same data
        if mismatch:
            reasons["metrics"] = mismatch

    first_models = _describe_models(first)
    second_models = _describe_models(second)
    if first_models != second_models:
        models = f"{_join_descriptions(first_models)}; {_join_descriptions(second_models)}"
        distance_reason = f"distances between parameters of different models ({models}) are not comparable"
        reasons["consensus_distance"] = reasons["gradient_gap"] = distance_reason
    elif not (pair.probes["consensus_distance"] > 0).any() and not arms_in_step(pair):
        reasons["consensus_distance"] = "in both runs it is 0 at every probe, or was not measured"

    for figure, table, cause in (
        ("gradient_gap", "gaps", "ran without probe.gradient_gap"),
        ("time_shares", "activities", "did not record it"),
    ):
        lacking = [name for name, run in zip(pair.names, pair.runs, strict=True) if getattr(run, table).empty]
        if lacking:
            reasons[figure] = ", ".join(f"{name} {cause}" for name in lacking)
    return reasons


def _describe_mismatch(what: str, first: Scenario, second: Scenario, measure: str) -> str | None:
    """Return a message if the runs compute `measure` on different objectives; otherwise None."""
    one = _definitions(first, measure)
    other = _definitions(second, measure)
    if one != other:
        mismatch = f"{_join_descriptions(one)}; {_join_descriptions(other)}"
    else:
        labelled = [(f"arm {name}", arm) for run in (first, second) for name, arm in run.arms.items()]
        with trusting(Trust(first.imports and second.imports, first.trust.files and second.trust.files)):
            mismatch = unlike_terms(measure, labelled)
    return f"{what} of different problems ({mismatch}) are not comparable" if mismatch else None


def _definitions(scenario: Scenario, measure: str) -> dict[str, str]:
    """Return the arms' definitions of a measure: the full one, which serves as a key, and a one-line description."""
    definitions = [arm.problem.measure_definition(measure) for arm in scenario.arms.values() if arm.problem]
    return {str(definition): truncated_yaml(definition) for definition in definitions}


def _describe_models(scenario: Scenario) -> dict[str, str]:
    """Map the full configuration of each arm's model to a one-line description.

    Both include the dataset, because it determines the size of the model.
    """
    problems = [arm.problem for arm in scenario.arms.values() if arm.problem]
    descriptions = {}
    for problem in problems:
        dataset = f" on {problem.data.name}" if problem.data else ""
        model = problem.model.model_dump(mode="json")
        descriptions[f"{model}{dataset}"] = f"{truncated_yaml(model)}{dataset}"
    return descriptions


def _join_descriptions(descriptions: dict[str, str]) -> str:
    return ", ".join(descriptions.values()) or "none"
