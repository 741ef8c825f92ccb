"""Durations: constants and probability distributions."""

from __future__ import annotations

import math
import warnings
from collections.abc import Iterator
from typing import Annotated, Any, Literal

import numpy as np
from pydantic import AfterValidator, ConfigDict, PrivateAttr, model_validator

from ..base.errors import RunError, did_you_mean
from ..base.formatting import counted
from ..base.rng import Purpose, in_blocks
from ..base.validation.chosen import ChosenBy
from ..base.validation.fields import LARGEST_NUMBER, FileName, Frozen, PositiveQuantity, Quantity
from ..base.validation.unit_names import RATE, TIME, UNITS
from ..base.validation.violations import broken_at, one_line, rule_error
from ..readers.from_file import Reading, cache_by_file, try_reading
from ..readers.step_logs.checks import mixed_batch_sizes, step_log_warnings
from ..readers.text.column_units import stated_units, unit_validator
from ..readers.text.numerals import POSITIVE
from ..readers.text.table import Table
from .scipy_distributions import SIMPLE_DRAWS, SIMPLE_QUANTILES, SIMPLE_SHAPES, continuous_distributions, known_valid

NON_NEGATIVE_EXAMPLES = "lognorm, gamma, expon, weibull_min or truncnorm"

ROUNDING = 1e-12
"""A support that is meant to begin at 0 may begin this share of `loc` below it."""


class Distribution(Frozen):
    """A probability distribution of durations in seconds."""

    distribution: str

    def draw(self, generator: np.random.Generator, count: int) -> np.ndarray:
        """Draw `count` durations, in seconds, as one array."""
        raise NotImplementedError

    def quantile(self, share: float) -> float:
        """Return the quantile in seconds for the probability `share`, which must be in (0, 1)."""
        raise NotImplementedError

    def draws(self, seed: int, purpose: Purpose, *index: int) -> Iterator[float]:
        """Yield an infinite sequence of samples, in seconds, from the random stream `(seed, purpose, *index)`.

        Raises RunError if a sample is not positive and finite. Heavy-tailed distributions can overflow, and simulated
        time would never advance if all durations were 0.
        """
        for seconds in in_blocks(self.draw, seed, purpose, *index):
            yield self.duration(seconds)

    def duration(self, seconds: float) -> float:
        """Return `seconds` if it is a valid duration. Raises RunError otherwise."""
        if not 0 < seconds < math.inf:
            raise RunError(f"{self.distribution} drew {seconds}, which is not a duration in seconds")
        return seconds


class ScipyDistribution(Distribution):
    """Any continuous distribution of `scipy.stats` with non-negative support, in seconds.

    Give scipy's name of the distribution, its shape parameters, and optionally `loc` and `scale`, as in
    `{distribution: lognorm, s: 0.25, scale: 0.1}`.
    """

    model_config = ConfigDict(extra="allow")
    __pydantic_extra__: dict[str, float]

    @model_validator(mode="before")
    @classmethod
    def _with_finite_cutoff(cls, data: Any) -> Any:
        """Accept SciPy's way to cut a normal distribution off on one side. The stored formats have no infinity."""
        if isinstance(data, dict) and data.get("distribution") == "truncnorm" and data.get("b") == math.inf:
            return data | {"b": LARGEST_NUMBER}
        return data

    @model_validator(mode="after")
    def _check_parameters(self) -> ScipyDistribution:
        if known_valid(self.distribution, self.__pydantic_extra__):
            return self

        known = continuous_distributions()
        if self.distribution not in known:
            raise rule_error(
                f"unknown distribution '{self.distribution}'{did_you_mean(self.distribution, [*DISTRIBUTIONS, *known])}"
            )

        family = known[self.distribution]
        given = self.__pydantic_extra__
        shapes = [shape.strip() for shape in (family.shapes or "").split(",") if shape.strip()]
        for parameter in given:
            if parameter not in (*shapes, "loc", "scale"):
                hint = did_you_mean(parameter, [*shapes, "loc", "scale"])
                raise rule_error(f"{self.distribution} has no parameter '{parameter}'{hint}")
        missing = [shape for shape in shapes if shape not in given]
        if missing:
            raise rule_error(f"{self.distribution} needs {' and '.join(missing)}")

        try:
            with warnings.catch_warnings():
                warnings.simplefilter("error")
                low, _ = family.support(**given)
        except (Warning, ValueError) as error:
            raise rule_error(f"scipy rejects these parameters of {self.distribution}: {error}") from None
        if math.isnan(low) or given.get("scale", 1.0) <= 0:
            raise rule_error(f"scipy rejects these parameters of {self.distribution}")
        if low < -ROUNDING * abs(given.get("loc", 0.0)):
            reach = "-infinity" if math.isinf(low) else f"{low:g}"
            advice = f"use {NON_NEGATIVE_EXAMPLES}, or shift it with loc"
            if self.distribution == "norm":
                advice = f"to cut it off at 0, write `{_truncated_normal(given)}`"
            raise rule_error(f"{self.distribution} has values down to {reach}, but a time cannot be negative; {advice}")
        return self

    def quantile(self, share: float) -> float:
        given = self.__pydantic_extra__
        shapes = SIMPLE_SHAPES.get(self.distribution, ())
        simple = SIMPLE_QUANTILES.get(self.distribution)
        if simple is None:
            return float(continuous_distributions()[self.distribution].ppf(share, **given))
        try:
            standard = simple(share, *(given[shape] for shape in shapes))
        except OverflowError:
            standard = math.inf
        return standard * given.get("scale", 1.0) + given.get("loc", 0.0)

    def draw(self, generator: np.random.Generator, count: int) -> np.ndarray:
        given = self.__pydantic_extra__
        shapes = SIMPLE_SHAPES.get(self.distribution)
        if shapes is None:
            return continuous_distributions()[self.distribution].rvs(**given, size=count, random_state=generator)
        values = [given[shape] for shape in shapes]
        if simple := SIMPLE_DRAWS.get(self.distribution):
            standard = simple(generator, count, *values)
        else:
            # Equivalent to scipy's rvs without its parameter check, which would take ten times as long as drawing
            # these few samples. The parameters were validated when the scenario was read.
            family = continuous_distributions()[self.distribution]
            standard = family._rvs(*values, size=(count,), random_state=generator)
        return standard * given.get("scale", 1.0) + given.get("loc", 0.0)


def _truncated_normal(given: dict[str, float]) -> str:
    """Return the section of a normal distribution without its negative values."""
    loc = given.get("loc", 0.0)
    scale = given.get("scale", 1.0)
    cutoff = math.ceil(-1000 * loc / scale) / 1000
    return one_line({"distribution": "truncnorm", "a": cutoff, "b": math.inf, "loc": loc, "scale": scale})


class ShiftedExponential(Distribution):
    """X = Δ + Exp(μ): a minimum time `shift_s` plus an exponentially distributed time with rate `rate_per_s`.

    The mean is Δ + 1/μ. This is the usual model of a worker with a fixed amount of work and a random delay.
    Source: Lee et al. 2018, "Speeding up distributed machine learning using codes", arXiv:1512.02673.

    Attributes:
        shift_s: The minimum time Δ, in seconds.
        rate_per_s: The rate μ of the exponential part, per second. That part has a mean of 1/μ seconds.
    """

    distribution: Literal["shifted_exponential"] = "shifted_exponential"
    shift_s: Quantity
    rate_per_s: PositiveQuantity

    def quantile(self, share: float) -> float:
        return self.shift_s - math.log1p(-share) / self.rate_per_s

    def draw(self, generator: np.random.Generator, count: int) -> np.ndarray:
        return self.shift_s + generator.exponential(1 / self.rate_per_s, size=count)


class Empirical(Distribution):
    """Measured durations, sampled with replacement from one column of a CSV file.

    The default unit is seconds, or bytes per second if you use this distribution for a bandwidth. For another unit,
    include it in the column's name, or set `unit`.

    Attributes:
        file: The path of the CSV file with the measurements.
        column: The name of the column from which values are sampled.
        unit: The unit of the values, such as `ms` or `Mbit/s`, if the column name does not state it.
    """

    distribution: Literal["empirical"] = "empirical"
    file: FileName
    column: str
    unit: Annotated[str, unit_validator(TIME, RATE)] | None = None
    _usual: str | None = PrivateAttr("s")  # the unit of the scenario key, set by `measured_in`

    def read(self) -> Reading[tuple[float, ...]]:
        """Return the values in the unit of the scenario key. Raises InputError with the file and line of an error."""
        return _read_column(self.file, self.column, self._usual, self.unit)

    def quantile(self, share: float) -> float:
        ordered = _sorted_column(self.file, self.column, self._usual, self.unit)
        return ordered[int(share * len(ordered))]

    def draw(self, generator: np.random.Generator, count: int) -> np.ndarray:
        return generator.choice(self.read().content, size=count)


@cache_by_file
def _read_column(file: str, column: str, usual: str | None, unit: str | None) -> Reading[tuple[float, ...]]:
    table = Table(file, column)
    given = [*map(bool, table.strings(column))]
    if usual == "s" and len(table.names) > 2 and any(given) and not all(given):  # other metrics have their own rows
        table = table.rows_where(given)
        table.notes.append(f"{file}: dropped: {counted(given.count(False), 'row')} without a value in {column}")
    factor = table.factor(column, usual, unit, assume=True) if usual else 1.0
    numbers = tuple(number * factor for number in table.numbers(column, POSITIVE))
    warnings = [*step_log_warnings(table, column), *mixed_batch_sizes(table)] if usual == "s" else []
    return Reading(numbers, [*table.notes, *warnings])


@cache_by_file
def _sorted_column(file: str, column: str, usual: str | None, unit: str | None) -> list[float]:
    return sorted(_read_column(file, column, usual, unit).content)


DISTRIBUTIONS: dict[str, type[Distribution]] = {"shifted_exponential": ShiftedExponential, "empirical": Empirical}
"""Distributions that scipy does not have. Any other name is looked up in `scipy.stats`."""


def measured_in(wanted: str | None) -> AfterValidator:
    """Return a validator that makes an empirical distribution convert its file to the unit `wanted`.

    If `wanted` is None, the values are dimensionless, and a stated unit is an error.
    """

    def check(distribution: Distribution) -> Distribution:
        if not isinstance(distribution, Empirical):
            return distribution

        if wanted is None and (
            stated := distribution.unit or next(iter(stated_units(distribution.column).units), None)
        ):
            raise broken_at(
                ("unit" if distribution.unit else "column",),
                distribution.column,
                f"states the unit {stated} for {distribution.file}, but a factor has no unit",
            )
        if wanted and distribution.unit and UNITS[distribution.unit].quantity != UNITS[wanted].quantity:
            raise broken_at(("unit",), distribution.unit, f"is not a unit of {UNITS[wanted].quantity}")

        distribution._usual = wanted
        try_reading(distribution, distribution.read)
        return distribution

    return AfterValidator(check)


_CHOSEN = ChosenBy("distribution", DISTRIBUTIONS, ScipyDistribution.model_validate, listed=continuous_distributions)
DurationDistribution = Annotated[Distribution, _CHOSEN, measured_in("s")]
RateDistribution = Annotated[Distribution, _CHOSEN, measured_in("B/s")]
NumberDistribution = Annotated[Distribution, _CHOSEN, measured_in(None)]
