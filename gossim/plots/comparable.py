"""Determine which figures can compare two runs."""

from __future__ import annotations

from ..analysis.measures.sampled_distance import arms_in_step
from ..analysis.measures.side_by_side import SideBySide
from ..files.trust import Trust, trusting
from ..problems.models import ModelSpec
from ..scenario.compared import unlike_terms
from ..scenario.scenario import Scenario
from ..schema.violations import truncated_yaml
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
    loss = _describe_mismatch("losses", first, second, "train_loss")
    if shown_loss(pair) is None:
        loss = "neither the test loss nor the train loss is available in both runs"
    if loss:
        reasons["loss"] = reasons["loss_by_steps"] = loss
    for metric in requested_metrics(pair)[:1]:  # all are measured on the same data
        if mismatch := _describe_mismatch("metrics", first, second, metric):
            reasons["metrics"] = mismatch
    if _describe_models(first) != _describe_models(second):
        models = f"{_join_descriptions(_describe_models(first))}; {_join_descriptions(_describe_models(second))}"
        distance = f"distances between parameters of different models ({models}) are not comparable"
        reasons["consensus_distance"] = reasons["gradient_gap"] = distance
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
    """Describe the arms' models, including the datasets that determine their size."""
    problems = [arm.problem for arm in scenario.arms.values() if arm.problem]
    return dict(_model_key_and_description(p.model, f" on {p.data.name}" if p.data else "") for p in problems)


def _model_key_and_description(model: ModelSpec, suffix: str) -> tuple[str, str]:
    """Return the full model configuration, which serves as a key, and a one-line description."""
    data = model.model_dump(mode="json")
    return f"{data}{suffix}", f"{truncated_yaml(data)}{suffix}"


def _join_descriptions(named: dict[str, str]) -> str:
    return ", ".join(named.values()) or "none"
