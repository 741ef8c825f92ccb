"""Format the outcomes of an advice as tables."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence

import numpy as np

from ...analysis.comparisons.significance import fewest_seeds
from ...analysis.measures.censored import median
from ...analysis.text.rendering import ShownTable
from ...base.formatting import format_3_digits
from .candidates import Change
from .outcome import AdviceResults

Columns = dict[str, Callable[[str], str]]
"""For each heading, the function that gives the cell of an arm."""

EMPTY = "–"


def step_table(
    outcome: AdviceResults, what_if: AdviceResults | None = None, with_16_bits: AdviceResults | None = None
) -> ShownTable:
    """Return the step times. Only synchronous methods have a rank, because the others may need more steps."""

    def rank(arm: str) -> str:
        if arm not in outcome.synchronous:
            return EMPTY
        ahead = sum(outcome.is_faster(other, arm) for other in outcome.synchronous)
        return str(1 + ahead)

    def break_even(arm: str) -> str:
        return EMPTY if arm in outcome.synchronous else format_3_digits(outcome.break_even(arm))

    def staleness(arm: str) -> str:
        if outcome.candidates[arm].change != Change.GOSSIP:
            return EMPTY
        age_s = outcome.staleness_s(arm)
        return "nothing\narrived" if math.isnan(age_s) else format_3_digits(age_s)

    columns: Columns = {"rank": rank, **_spent(outcome)}
    columns["break-even\n[× samples]"] = break_even
    columns |= _what_if_columns(outcome, what_if)
    columns |= {"staleness\n[s]": staleness, **_16_bit_column(with_16_bits)}

    caption = (
        f"for one step, in which each method processes the same number of samples; {_over_seeds(outcome)}; only "
        "synchronous methods with at most today's batch are ranked; any other finishes together with "
        f"{outcome.reference} if it needs the break-even multiple of its samples"
    )
    return _table(outcome, [*outcome.synchronous, *outcome.others], columns, caption)


def training_table(
    outcome: AdviceResults,
    what_if: AdviceResults | None = None,
    with_16_bits: AdviceResults | None = None,
    is_stand_in: bool = False,
) -> ShownTable:
    """Return the times to a model at the target, in the order of their medians. A stand-in gives no ranks."""

    def rank(arm: str) -> str:
        ahead = sum(outcome.time_s(other) < outcome.time_s(arm) for other in outcome.order)
        return EMPTY if is_stand_in or math.isinf(outcome.time_s(arm)) else str(1 + ahead)

    def against_reference(arm: str) -> str:
        if arm == outcome.reference:
            return EMPTY
        verdict = outcome.versus(arm, outcome.reference)
        word = {"lower": "faster", "higher": "slower"}.get(verdict.outcome, verdict.outcome)
        return f"{format_3_digits(verdict.estimate)}\n{word}" if 0 < verdict.estimate < math.inf else word

    def final_average(arm: str) -> str:
        seconds = outcome.final_average_s[arm]
        return EMPTY if math.isnan(seconds) else format_3_digits(seconds)

    columns: Columns = {"rank": rank, **_spent(outcome), "learning\nrate": lambda arm: f"{outcome.rates[arm]:g}"}
    columns |= _what_if_columns(outcome, what_if)
    columns |= {"final\naverage [s]": final_average, f"time against\n{outcome.reference} [×]": against_reference}

    target = outcome.results.scenario.target
    assert target is not None
    model = "the stand-in, whose order may not hold for your model," if is_stand_in else "a model"
    caption = f"until a worker holds {model} with {target.words}, including the final average; {_over_seeds(outcome)}"
    fewest = fewest_seeds(len(outcome.times) - 1)
    if outcome.results.scenario.repeats < fewest:
        caption += f"; fewer than {fewest} seeds cannot show a significant difference"
    return _table(outcome, outcome.order, columns | _16_bit_column(with_16_bits), caption)


def percent(factor: float) -> str:
    """Format a factor as a change in percent."""
    return f"{100 * (factor - 1):+z.0f}%"


def _table(outcome: AdviceResults, arms: Sequence[str], columns: Columns, caption: str) -> ShownTable:
    rows = [(f"{arm}\n{outcome.label(arm)}", [cell(arm) for cell in columns.values()]) for arm in arms]
    return ShownTable(caption, list(columns), rows)


def _over_seeds(outcome: AdviceResults) -> str:
    seeds = outcome.results.scenario.repeats
    return f"medians and ranges over {seeds} seeds" if seeds > 1 else "one seed"


def _headings(outcome: AdviceResults) -> dict[str, str]:
    cost = f"cost [{outcome.results.scenario.currency}]".removesuffix(" []")
    headings = {"time_s": "time [s]", "cost": cost, "energy_kwh": "energy [kWh]"}
    return {key: headings[key] for key in outcome.spent}


def _spent(outcome: AdviceResults) -> Columns:
    def column(key: str) -> Callable[[str], str]:
        return lambda arm: _cell(outcome.spent[key][arm])

    return {heading: column(key) for key, heading in _headings(outcome).items()}


def _16_bit_column(with_16_bits: AdviceResults | None) -> Columns:
    if with_16_bits is None:
        return {}
    return {"time with\n16 bits [s]": lambda arm: _cell(with_16_bits.times[arm])}


def _what_if_columns(outcome: AdviceResults, what_if: AdviceResults | None) -> Columns:
    if what_if is None:
        return {}

    def column(key: str) -> Callable[[str], str]:
        def cell(arm: str) -> str:
            after = what_if.spent.get(key, {}).get(arm)
            if after is None:
                return EMPTY
            new = median(after)
            old = median(outcome.spent[key][arm])
            return percent(new / old) if new < math.inf and 0 < old < math.inf else _cell(after)

        return cell

    return {f"what if:\n{heading.split()[0]}": column(key) for key, heading in _headings(outcome).items()}


def _cell(values: Sequence[float]) -> str:
    """Format the median of some seeds with their range, or with the number that have a value."""
    reached = int(np.isfinite(values).sum())
    middle = median(values)
    if reached < len(values):
        text = format_3_digits(middle) if middle < math.inf else "not reached"
        return f"{text}\n({reached} of {len(values)} reach)"

    low = format_3_digits(min(values))
    high = format_3_digits(max(values))
    if low == high:
        return format_3_digits(middle)
    return f"{format_3_digits(middle)}\n({low}–{high})"
