"""A published result, and its comparison with a run."""

from __future__ import annotations

import math
import statistics
from collections.abc import Iterator, Sequence
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from .measures import Measure

if TYPE_CHECKING:
    from ..results import Results
    from ..scenario.arm import Arm

Kind = Literal["paper", "authors' output", "replication", "formula"]

STANDARD_ERRORS = 3

MAX_NOISE = 0.2
"""A value agrees only if the margin for sampling error is at most this fraction of it, or within its own tolerance."""

AGREES = "agrees"
TOO_NOISY = "too noisy to tell"

LEGEND = (
    "gossim's value is the mean ± its standard error over seeds. It differs if it is further from the source's than "
    f"{STANDARD_ERRORS} standard errors of the difference (more with under five seeds), plus the source's ± or else "
    f"half of its last digit. Otherwise it agrees, but is {TOO_NOISY} if these standard errors exceed both that "
    f"tolerance and {MAX_NOISE:.0%} of the source's value."
)

HEADINGS = ("arm", "measure", "source", "kind of source", "gossim", "difference", "verdict")


class Value(NamedTuple):
    """A number in a source.

    Attributes:
        arm: The arm that has the source's settings.
        measure: What the number is.
        printed: The number, with the digits of the source.
        kind: The kind of source.
        within: Its uncertainty, if that is more than the rounding of its last digit.
        seeds: The number of random runs that it summarizes, or 0 if its sampling error is negligible or in `within`.
        cause: The cause of a difference, if it is known.
    """

    arm: str
    measure: Measure
    printed: str
    kind: Kind
    within: float = 0.0
    seeds: int = 0
    cause: str = "unexplained"

    @property
    def text(self) -> str:
        """The number with its uncertainty, if it has one."""
        return f"{self.printed} ± {self.within:g}" if self.within else self.printed

    @property
    def tolerance(self) -> float:
        """Its uncertainty, or else half of its last digit."""
        return self.within or 10.0 ** int(Decimal(self.printed).as_tuple().exponent) / 2

    def margin(self, samples: Sequence[float]) -> float:
        """Return the difference from gossim's finite values, one per seed, that sampling error can explain.

        This is `STANDARD_ERRORS` standard errors, or Student's 95% margin if that is wider, and 0 for one seed.
        """
        if len(samples) == 1:
            return 0.0
        from scipy.special import stdtrit  # slow to import

        error = statistics.stdev(samples) * math.sqrt(1 / len(samples) + (1 / self.seeds if self.seeds else 0))
        return max(STANDARD_ERRORS, float(stdtrit(len(samples) - 1, 0.975))) * error

    def is_compatible_with(self, samples: Sequence[float]) -> bool:
        """Return whether the margin and the tolerance explain the difference from gossim's values."""
        if not all(map(math.isfinite, samples)):
            return False
        return abs(statistics.fmean(samples) - float(self.printed)) <= self.margin(samples) + self.tolerance


class Published(NamedTuple):
    """A published experiment. Its scenario has the same name as its entry in `RESULTS`.

    Attributes:
        title: What it measures.
        source: The publication, and the document from which the values were read.
        values: The source's numbers.
        caveats: How the scenario differs from the source, and what is doubtful in the source.
        slow: How long it takes, if it is not one of the quick results.
        exact: Whether the scenario's seed draws the source's own problem, and nothing else is random.
    """

    title: str
    source: str
    values: tuple[Value, ...]
    caveats: tuple[str, ...]
    slow: str = ""
    exact: bool = False

    @property
    def kinds(self) -> str:
        """The kinds of source of its values."""
        return ", ".join(dict.fromkeys(value.kind for value in self.values))


class Row(NamedTuple):
    """One measure of one arm, with gossim's value in each seed, and the source's if it has one for these settings."""

    arm: str
    measure: Measure
    samples: list[float]
    value: Value | None
    exact: bool = False

    @property
    def verdict(self) -> str:
        """What the comparison with the source shows."""
        value = self.value
        if value is None:
            return "other settings"
        if value.is_compatible_with(self.samples):
            is_precise = value.margin(self.samples) <= max(MAX_NOISE * abs(float(value.printed)), value.tolerance)
            return AGREES if is_precise else TOO_NOISY
        is_decided = self.exact or value.within or len(self.samples) > 1
        return f"differs: {value.cause}" if is_decided else "needs more seeds"

    @property
    def agrees(self) -> bool:
        """Whether the source has a value, and gossim's confirms it."""
        return self.verdict == AGREES

    def cells(self) -> tuple[str, ...]:
        """Return the text under each of `HEADINGS`."""
        measured = _mean_and_error(self.samples)
        value = self.value
        if value is None:
            return self.arm, self.measure.label, "–", "–", measured, "–", self.verdict
        share = sum(self.samples) / len(self.samples) / float(value.printed) - 1
        if not math.isfinite(share):
            difference = "–"
        elif abs(share) >= 5e-5:
            difference = f"{share:+.2%}"
        else:
            difference = "0%"
        return self.arm, self.measure.label, value.text, value.kind, measured, difference, self.verdict


def compare(name: str, published: Published, results: Results) -> list[Row]:
    """Measure each arm of a run, and pair it with the source's values if it has the settings of the shipped scenario.

    The seeds may differ, unless the result is exact. Any other arm gets the measures without a source's value.
    """
    from ..base.files.shipped import named_scenarios
    from ..scenario.sources import load

    scenario = load(named_scenarios()[name])
    is_comparable = not published.exact or scenario.seeds == results.scenario.seeds
    shipped = {key: _experiment(arm) for key, arm in scenario.arms.items() if is_comparable}
    return [row for arm in results.scenario.arms for row in _rows(arm, published, results, shipped)]


def _rows(name: str, published: Published, results: Results, shipped: dict[str, object]) -> Iterator[Row]:
    arm = results.scenario.arms[name]
    experiment = _experiment(arm)
    values = [value for value in published.values if shipped.get(value.arm) == experiment]
    namesakes = [value for value in published.values if value.arm == name] or published.values
    unpaired = [(measure, None) for measure in dict.fromkeys(value.measure for value in namesakes)]
    for measure, value in [(value.measure, value) for value in values] or unpaired:
        table = getattr(results, measure.table)
        by_seed = [table[(table["arm"] == name) & (table["seed"] == seed)] for seed in results.scenario.seeds]
        yield Row(name, measure, [measure.of(rows, arm) for rows in by_seed], value, published.exact)


def _experiment(arm: Arm) -> object:
    """Return the settings that decide an arm's measures."""
    ignored: dict[str, Any] = {"probe": True, "device": True, "save_models": True, "problem": {"data": {"directory"}}}
    return arm.model_dump(mode="json", exclude=ignored), arm.probe.grid


def _mean_and_error(samples: Sequence[float]) -> str:
    if missing := sum(not math.isfinite(sample) for sample in samples):
        return "not reached" + (f" in {missing} of {len(samples)} seeds" if missing < len(samples) else "")
    mean = statistics.fmean(samples)
    if len(samples) == 1:
        return f"{mean:.5g} (one seed)"
    error = statistics.stdev(samples) / math.sqrt(len(samples))
    if error <= 1e-5 * abs(mean):
        return f"{mean:.5g} ± {error:.0e}" if error else f"{mean:.5g} ± 0"
    if not 1e-3 <= abs(mean) < 1e6:
        return f"{mean:.2e} ± {error:.1e}"
    decimals = max(0, 1 - math.floor(math.log10(error)))
    return f"{mean:.{decimals}f} ± {error:.{decimals}f}"
