"""The arms of a scenario, and the check that a measure is comparable between them."""

from __future__ import annotations

import itertools
from collections.abc import Iterable

from ..problems.metrics import of_mean_model
from ..problems.settings import ProblemSettings
from ..schema.violations import short
from .arm import Arm
from .shared import Shared


class Compared(Shared):
    """The arms of a scenario together with its shared sections."""

    arms: dict[str, Arm]

    def unlike(self, measure: str, among: Iterable[str] | None = None) -> str:
        """Describe why `measure` is not comparable between arms: they use different loss functions or data sets.

        Args:
            measure: A column of `probes`.
            among: The names of the arms to compare; by default all.

        Returns:
            A description of the first two consecutive arms that differ, or an empty string if the measure is
                comparable.
        """
        return unlike(measure, ((f"arm {name}", self.arms[name].problem) for name in among or self.arms))


def unlike(measure: str, problems: Iterable[tuple[object, ProblemSettings | None]]) -> str:
    """Like `Compared.unlike`, for pairs of a label and a problem. Problems without the measure are skipped."""
    measure = of_mean_model(measure)
    definitions = (
        (label, problem.measure_definition(measure))
        for label, problem in problems
        if problem and measure in problem.measures
    )
    for (first, one), (second, other) in itertools.pairwise(definitions):
        if one != other:
            return f"{first}: {short(one)}; {second}: {short(other)}"
    return ""
