"""The tables of a paper, with a row for each arm and a column for each cell: results, and chosen hyperparameters."""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from ..analysis.cells import Cell, Outcome, View, outcomes
from ..analysis.export.latex import escape_text, format_number, format_row
from ..analysis.significance import median
from ..formatting import byte_unit, counted, round_significant
from ..scenario.key_labels import key_words, value_label
from ..scenario.scenario import Scenario
from ..tables.frames import escape_formulas

MAX_DECIMALS = 6
"""A number that needs more decimals or trailing zeros than this is written with a power of ten."""


class Entry(NamedTuple):
    """A field of a table: its `value` for programs, its plain `text` and its `latex`. It is bold if it `is_best`."""

    value: Any
    text: str
    latex: str
    is_best: bool = False

    @classmethod
    def of_words(cls, value: Any, text: str) -> Entry:
        return cls(value, text, escape_text(text))


ABSENT = Entry.of_words(math.nan, "–")
"""The entry of an arm that a cell does not have, or of a value that is not tuned there."""


class Table(NamedTuple):
    """A table with a `caption`. Its `rows` are keyed by their labels, whose `headings` are the first columns."""

    caption: str
    cells: Sequence[Cell]
    headings: tuple[str, ...]
    rows: dict[tuple[str, ...], list[Entry]]

    def frame(self) -> pd.DataFrame:
        names = [cell.label or "value" for cell in self.cells]
        rows = [[*labels, *(entry.value for entry in entries)] for labels, entries in self.rows.items()]
        return pd.DataFrame(rows, columns=[*self.headings, *names]).set_index(list(self.headings))

    def csv(self) -> str:
        return str(escape_formulas(self.frame().reset_index()).to_csv(index=False, lineterminator="\n"))

    def latex(self) -> str:
        """Return a booktabs `tabular`, with a row of headings for each swept key, and the caption as a comment."""
        lines = [
            f"% {' '.join(self.caption.split())}",
            rf"\begin{{tabular}}{{{'l' * len(self.headings)}{'r' * len(self.cells)}}}",
            r"\toprule",
            *self._latex_headings(),
            r"\midrule",
        ]
        for names, entries in self.rows.items():
            lines.append(format_row([*map(escape_text, names), *(entry.latex for entry in entries)]))
        return "\n".join([*lines, r"\bottomrule", r"\end{tabular}"]) + "\n"

    def _latex_headings(self) -> list[str]:
        keys = list(self.cells[0].values)
        labels = len(self.headings)
        if not keys:
            return [format_row([*self.headings, "value"])]
        lines = []
        for depth, key in enumerate(keys, 1):
            texts = [tuple(value_label(each, cell.values[each]) for each in keys[:depth]) for cell in self.cells]
            spans = [(text[-1], len(list(group))) for text, group in itertools.groupby(texts)]
            fields = [_spanning(labels, "l", key_words(key)), *(_spanning(count, "c", text) for text, count in spans)]
            lines.append(format_row(fields))
            if depth < len(keys):
                ends = list(itertools.accumulate((count for _, count in spans), initial=labels))
                lines.append(
                    "".join(rf"\cmidrule(lr){{{first + 1}-{last}}}" for first, last in itertools.pairwise(ends))
                )
        return lines


def _spanning(columns: int, alignment: str, text: str) -> str:
    return rf"\multicolumn{{{columns}}}{{{alignment}}}{{{escape_text(text)}}}"


def arms_of(cells: Sequence[Cell]) -> list[str]:
    """Return the arms of all cells. Controls may differ between cells."""
    return list(dict.fromkeys(arm for cell in cells if cell.results for arm in cell.results.scenario.arms))


def result_table(cells: Sequence[Cell], view: View) -> Table:
    """Return the budget with which each arm reaches the target, or its final metric. Some cell must have results."""
    scenarios = [cell.results.scenario for cell in cells if cell.results]
    found = [outcomes(cell.results, view) if cell.results else ({}, True) for cell in cells]
    is_to_target = view.is_to_target(scenarios[0])
    unit = ""
    factor = 1.0
    if is_to_target and view.x == "bytes":
        medians = [median(outcome.values) for by_arm, _ in found for outcome in by_arm.values()]
        unit, factor = byte_unit(max(filter(math.isfinite, medians), default=0))
    rows: dict[tuple[str, ...], list[Entry]] = {}
    for arm in arms_of(cells):
        rows[arm,] = []
        for cell, (by_arm, _) in zip(cells, found, strict=True):
            if arm not in by_arm:
                rows[arm,].append(ABSENT if cell.results else Entry.of_words(math.nan, "failed"))
            else:
                rows[arm,].append(_to_target(by_arm[arm], factor) if is_to_target else _final(by_arm[arm]))
    seeds = counted(scenarios[0].repeats, "seed")
    if is_to_target:
        averages = {has_average for (by_arm, has_average) in found if by_arm}
        caption = f"{_subject(scenarios, view.x, unit, averages)}: median and quartiles of {seeds}."
    else:
        caption = f"Final {view.metric(scenarios[0]).replace('_', ' ')}: mean ± standard error of {seeds}."
    if any(outcome.is_best for by_arm, _ in found for outcome in by_arm.values()):
        caption += " Bold: the best median of a column, and those that are not significantly worse."
    return Table(caption, cells, ("arm",), rows)


def _subject(scenarios: Sequence[Scenario], x: str, unit: str, averages: set[bool]) -> str:
    targets = {scenario.target.words for scenario in scenarios if scenario.target}
    target = targets.pop() if len(targets) == 1 else "the target"
    budget = {"time": "Seconds", "steps": "Gradient steps", "samples": "Training samples", "bytes": f"{unit} sent"}[x]
    if True not in averages:
        return f"{budget} to {target}"
    return f"{budget} to {target}, with the final average{' where it is known' if False in averages else ''}"


def _to_target(outcome: Outcome, factor: float) -> Entry:
    """Return the median with its quartiles. The texts show them multiplied by `factor`."""
    if outcome.unfinished:
        return Entry.of_words(math.nan, "unfinished")
    values = np.sort(np.nan_to_num(outcome.values, nan=math.inf, posinf=math.inf))
    missed = int(np.isinf(values).sum())
    misses = f"not reached {missed}/{len(values)}"
    middle = median(values)
    if middle == math.inf:
        return Entry(math.inf, misses, rf"\textbf{{{misses}}}" if outcome.is_best else misses, outcome.is_best)
    low = float(np.quantile(values, 0.25, method="lower"))
    high = float(np.quantile(values, 0.75, method="higher"))
    decimals = _decimals(middle * factor)
    text = _rounded(middle * factor, decimals)
    latex = _bold(text, outcome.is_best)
    if low < high:
        above = r"\infty" if high == math.inf else _rounded((high - middle) * factor, decimals)
        below = _rounded((middle - low) * factor, decimals)
        latex += f"^{{+{format_number(above)}}}_{{-{format_number(below)}}}"
    suffix = f" ({misses})" if missed else ""
    return Entry(middle, f"{text}{suffix}", f"${latex}${suffix}", outcome.is_best)


def _final(outcome: Outcome) -> Entry:
    values = outcome.values
    if outcome.unfinished:
        return Entry.of_words(math.nan, "unfinished")
    if lacking := int((~np.isfinite(values)).sum()):
        return Entry.of_words(math.nan, f"no value in {lacking}/{len(values)}")
    mean = float(values.mean())
    decimals = _decimals(mean)
    text = _rounded(mean, decimals)
    latex = _bold(text, outcome.is_best)
    if np.ptp(values):
        error = _rounded(float(values.std(ddof=1)) / math.sqrt(len(values)), decimals)
        return Entry(mean, f"{text} ± {error}", rf"${latex} \pm {format_number(error)}$", outcome.is_best)
    return Entry(mean, text, f"${latex}$", outcome.is_best)


def _bold(number: str, is_bold: bool) -> str:
    return rf"\mathbf{{{format_number(number)}}}" if is_bold else f"{{{format_number(number)}}}"


def _decimals(number: float) -> int:
    """Return the decimal place of the third significant digit. It is negative from 1,000 on."""
    exponent = f"{number:.2e}".partition("e")[2]
    return 2 - int(exponent)


def _rounded(number: float, decimals: int) -> str:
    """Format a number to a decimal place, but with one digit if that would give zero."""
    rounded = round(number, decimals)
    if number and not rounded:
        return f"{round_significant(number, 1):,g}"
    if abs(decimals) > MAX_DECIMALS:
        digits = max(0, decimals + 2 - _decimals(rounded))
        return f"{rounded:.{digits}e}" if rounded else "0"
    return f"{rounded:,.{max(0, decimals)}f}"


def hyperparameter_table(cells: Sequence[Cell]) -> Table:
    """Return the values that tuning chose."""
    rows: dict[tuple[str, ...], list[Entry]] = {}
    for arm in arms_of(cells):
        for key in dict.fromkeys(key for cell in cells for key in cell.chosen.get(arm, ())):
            values = [cell.chosen.get(arm, {}).get(key) for cell in cells]
            rows[arm, key_words(key)] = [ABSENT if value is None else _chosen(key, value) for value in values]
    return Table("The values that tuning chose, on separate seeds.", cells, ("arm", "hyperparameter"), rows)


def _chosen(key: str, value: Any) -> Entry:
    if isinstance(value, float) and value.is_integer():  # a column with empty fields has turned integers into floats
        value = int(value)
    text = value_label(key, value)
    return Entry.of_words(text if isinstance(value, list | dict) else value, text)
