"""The arms of a scenario, and the check that a measure is comparable between them."""

from __future__ import annotations

import itertools
from collections.abc import Iterable
from typing import Any

from pydantic import PrivateAttr

from ..base.files.trust import OWN, Trust, trusting
from ..base.validation.violations import truncated_yaml
from ..problems.scoring.metrics import SUBOPTIMALITY, of_mean_model, part_of
from ..timing.settings import Settings
from .arm import Arm
from .overrides import plain_copy
from .shared import Shared

Labelled = Iterable[tuple[object, Settings]]
"""Settings to compare, each with its label for messages."""

SPLIT_LOSSES = ("train_loss", "test_loss", "validation_loss")


class Compared(Shared):
    """The arms of a scenario together with its shared sections."""

    arms: dict[str, Arm]
    _trust: Trust = PrivateAttr(default=OWN)
    _written: dict[str, Any] = PrivateAttr(default_factory=dict)
    _assumed: dict[str, list[str]] = PrivateAttr(default_factory=dict)  # by arm; see `gossim.scenario.assumed`
    _defaults: dict[str, Any] = PrivateAttr(default_factory=dict)  # the result of `derived_defaults`

    def written(self) -> dict[str, Any]:
        """Return the mapping from which this scenario was parsed.

        Its only defaults are the cluster, the even probes of a small problem, and a batch size or hidden layers that
        all arms have omitted. Without its `probe.every_s`, a scenario with a target gets denser probes again.
        """
        return plain_copy(self._written)

    def unlike(self, measure: str, among: Iterable[str] | None = None) -> str:
        """Describe why `measure` is not comparable between arms, because they are scored on different objectives.

        Args:
            measure: A column of `probes`.
            among: The names of the arms to compare; by default all.

        Returns:
            A description of the first two consecutive arms that differ, or an empty string if the measure is
                comparable.
        """
        with trusting(self._trust):
            return unlike(measure, [(f"arm {name}", self.arms[name]) for name in among or self.arms])


def unlike(measure: str, labelled: Labelled) -> str:
    """Like `Compared.unlike`, for any settings. Those without the measure are skipped."""
    labelled = list(labelled)
    if measure == SUBOPTIMALITY:
        measured = [(label, settings) for label, settings in labelled if settings.probe.suboptimality]
        return unlike("train_loss", measured)
    return unlike_definitions(measure, labelled) or unlike_terms(measure, labelled)


def unlike_definitions(measure: str, labelled: Labelled) -> str:
    """Describe two settings that compute `measure` with different loss functions or data sets, or return ""."""
    measure = of_mean_model(measure)
    definitions = [
        (label, settings.problem.measure_definition(measure))
        for label, settings in labelled
        if settings.problem and measure in settings.problem.measures
    ]
    for (first, one), (second, other) in itertools.pairwise(definitions):
        if one != other:
            return f"{first}: {truncated_yaml(one)}; {second}: {truncated_yaml(other)}"
    return ""


def unlike_terms(measure: str, labelled: Labelled) -> str:
    """Describe two settings in which `measure` is a mean over different samples or local objectives, or return ""."""
    measure = of_mean_model(measure)
    measured = [
        (label, settings) for label, settings in labelled if settings.problem and measure in settings.problem.measures
    ]
    for (first, one), (second, other) in itertools.pairwise(measured):
        if _evaluated_samples(one, measure) != _evaluated_samples(other, measure):
            return f"{first}: {_evaluated_samples(one, measure)}; {second}: {_evaluated_samples(other, measure)}"
        if _scored_workers(one) != _scored_workers(other) and one.has_local_objectives:
            return (
                f"each worker has its own objective, and the loss is their mean; {first}: {_describe_workers(one)}; "
                f"{second}: {_describe_workers(other)}"
            )
    return ""


def _evaluated_samples(settings: Settings, measure: str) -> str:
    """Describe the samples on which probes evaluate a measure of the mean model."""
    assert settings.problem is not None
    split = part_of(measure)
    count = dict(settings.problem.evaluate).get(f"{split}_samples")
    if count is None:
        return f"all {split} samples"
    return f"evaluate.{split}_samples = {count}"


def _scored_workers(settings: Settings) -> tuple[int, list[Any]]:
    """Return the number of workers, and the selections of the Byzantine ones, which probes leave out."""
    selections = [(rule.workers, rule.fraction) for rule in settings.byzantine if rule.count(settings.workers)]
    return settings.workers, selections


def _describe_workers(settings: Settings) -> str:
    workers, selections = _scored_workers(settings)
    if selections:
        return f"workers = {workers}, without those that its `byzantine` section selects"
    return f"workers = {workers}"
