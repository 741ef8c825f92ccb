"""Warnings about measures that do not mean the same in all arms."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...base.validation.violations import Violation
from ...problems.data.csv import CSV
from ...problems.scoring.metrics import MaskedMetric
from ..compared import SPLIT_LOSSES, Compared
from .by_arm import arms_phrase


def partition_inputs(scenarios: Sequence[Compared]) -> Iterator[Violation]:
    """Name the columns of a CSV file that partition the data of some compared arms, and are inputs in others."""
    specs = [arm.problem.data for scenario in scenarios for arm in scenario.arms.values() if arm.problem]
    uses = dict.fromkeys((data.file, data.partition.groups) for data in specs if isinstance(data, CSV))
    for file, column in uses:
        if column and sum(other == file for other, _ in uses) > 1:
            rule = (
                f"the column '{column}' of {file} is an input wherever it is not the partition, so those models know "
                "more; for a fair comparison, give them a file without it"
            )
            yield Violation(("problem", "data"), None, rule)


def token_metrics(scenario: Compared) -> Iterator[Violation]:
    """Warn if arms with different losses may compute a token metric over different positions."""
    problems = [arm.problem for arm in scenario.arms.values() if arm.problem]
    masked = [metric for problem in problems for metric in problem.measured_metrics if isinstance(metric, MaskedMetric)]
    for metric in masked:
        if any(problem.loss != metric.loss and metric.column in problem.measures for problem in problems):
            rule = (
                f"differs between arms, so {metric.column} is comparable only if the losses ignore the same positions"
            )
            yield Violation(("problem", "loss"), None, rule)


def target_warnings(scenario: Compared) -> Iterator[Violation]:
    """Warn if some arms do not measure the target."""
    if not scenario.target:
        return
    for measure, goal in scenario.target.goals.items():
        without = [name for name, arm in scenario.arms.items() if not arm.measures(measure)]
        if without:
            yield Violation(("target", measure), goal, f"is not measured in {arms_phrase(without)}")


def loss_warnings(scenario: Compared) -> Iterator[Violation]:
    """Warn if the loss on some split is not comparable between arms."""
    for measure in SPLIT_LOSSES:
        mismatch = scenario.unlike(measure)
        if mismatch:
            rule = f"the loss does not mean the same in all arms ({mismatch}), and is not compared"
            yield Violation(("problem",), None, rule)
            return
