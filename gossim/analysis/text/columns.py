"""The columns of the answer's table. They have one cell per row, in a run and in a sweep alike."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Sequence

from ...columns import MEAN_DISTANCE
from ...formatting import byte_unit, format_ratio, format_score
from ..comparisons.pair import Outcome, Pair
from ..measures.final_measures import RATES
from ..measures.logged import logged_name
from ..measures.throughput import THROUGHPUT, USEFUL_THROUGHPUT
from .paragraph import format_speedup
from .scores import Row, Scores, words

Columns = dict[str, list[str]]
"""The cells of each column, by heading."""

TIME = "time to\ntarget"
DISTANCE = "consensus\ndistance"
MEAN = "distance\nmean"
FINAL = "\nfinal"
OWN = "own\nmodels"
IDLE = "idle\n[%]"
SHARE = "share\nof slow"
WEIGHT = "Σα"

BASELINE = "baseline"
OWN_BASELINE = "its baseline"
LONGEST_REFERENCE = 18


def width_of(columns: Columns) -> int:
    return sum(2 + max(map(len, [*heading.splitlines(), *cells])) for heading, cells in columns.items()) - 2


def add_while_fitting(columns: Columns, further: Columns, width: int) -> None:
    """Add those of some further columns that tell the rows apart, as long as all fit into `width` characters."""
    for heading, cells in further.items():
        if heading in columns or (heading == FINAL and MEAN not in columns):  # the two distances share a heading
            continue
        is_informative = len(set(cells)) > 1 or (len(cells) == 1 and cells != ["–"])
        if is_informative and width_of({**columns, heading: cells}) <= width:
            columns[heading] = cells


def medians(rows: Sequence[Row], column: str, scale: float = 1) -> list[str]:
    return [format_score(scale * row.median(column)) for row in rows]


def heading_of(column: str) -> str:
    """Break the name of a column before its last word."""
    short_headings = {THROUGHPUT: "steps\nper s", USEFUL_THROUGHPUT: "useful\nsteps/s", MEAN_DISTANCE: MEAN}
    return short_headings.get(column) or "\n".join(words(column).rsplit(" ", 1))


def versus_heading(baselines: Iterable[str], pairs: Sequence[Pair], with_interval: bool = True) -> str:
    """Return the heading of the comparisons. It names the baseline if that is always the same, and short."""
    names = set(baselines)
    name = next((name for name in names if len(names) == 1 and len(name) <= LONGEST_REFERENCE), OWN_BASELINE)
    if not with_interval:
        return f"\nvs {name}"
    return f"vs {name}\n({'95% CI' if all(pair.compares_speeds for pair in pairs) else 'difference, 95% CI'})"


def duration_column(rows: Sequence[Row]) -> Columns:
    unit = "steps" if all(row.scores.scenario.time_unit == "steps" for row in rows) else "s"
    return {f"time\n[{unit}]": [format_score(row.scores.comparison.duration_s(row.name)) for row in rows]}


def weight_column(rows: Sequence[Row]) -> Columns:
    """Return the column of Σα if weight was lost, and otherwise none."""
    weights = [row.conduct.weights for row in rows]
    if not any(each.is_lost for each in weights if each):
        return {}
    return {WEIGHT: [format_score(each.total) if each else "–" for each in weights]}


def further_columns(rows: Sequence[Row]) -> Columns:
    """Return the columns that are shown if there is room, the most important first."""
    scores = rows[0].scores
    scenario = scores.scenario
    columns = duration_column(rows)
    for column in ("cost_to_model", "cost"):
        currency = f" [{scenario.currency}]" if scenario.currency else ""
        columns[heading_of(column) + currency] = medians(rows, column)
    for column in ("goodput", "energy_kwh", *scenario.custom_measures):
        columns[heading_of(column)] = medians(rows, column)

    unit, scale = byte_unit(max(row.scores.rows(row.name)["bytes_sent"].fillna(0).max() for row in rows))
    columns[f"sent\n[{unit}]"] = medians(rows, "bytes_sent", scale)
    if "test_accuracy" not in (scores.final, scenario.target and scenario.target.measure):
        columns["acc.\n[%]"] = medians(rows, "test_accuracy", 100)
    if scores.final in RATES:
        columns[IDLE] = medians(rows, "idle_share", 100)

    for column in map(str, scores.runs):
        if (name := logged_name(column)) is not None:
            columns[f"last\n{name}"] = medians(rows, column)
        elif column in scenario.metric_columns and column.startswith("test_"):
            columns[heading_of(column)] = medians(rows, column)
    return columns


def counted_seeds(row: Row) -> tuple[int, int] | None:
    """Count the seeds that have reached the target or, without a median, have not. None if all or none count."""
    times_s = row.scores.rows(row.name)[row.scores.measure]
    count = times_s.count() if math.isfinite(row.median(row.scores.measure)) else times_s.isna().sum()
    return (int(count), len(times_s)) if 0 < count < len(times_s) else None


def time_cell(row: Row) -> str:
    """Format the median time to the target, or say why it is missing, with the `counted_seeds`."""
    median_s = row.median(row.scores.measure)
    if math.isfinite(median_s):
        time = row.scores.scenario.format_time(median_s)
    else:
        time = row.scores.why_no_median(row.name) or "–"
    seeds = counted_seeds(row)
    return f"{time} {seeds[0]}/{seeds[1]}" if seeds else time


def versus_cell(row: Row, describe: Callable[[Scores, Pair, str], str]) -> str:
    """Say how an arm compares with its baseline. `describe` formats a pair for one of its arms."""
    baseline = row.scores.baselines.of(row.name)
    if baseline is None:
        return "–"
    if baseline == row.name:
        return BASELINE
    return describe(row.scores, row.pair, row.name) if row.pair else "not comparable"


def verdict_cell(scores: Scores, pair: Pair, arm: str, with_interval: bool = True) -> str:
    """Describe the result of a test for one arm of a pair, or return a dash if there was none."""
    if pair.outcome is Outcome.TOO_SHORT:
        return "runs too short"
    if pair.outcome is Outcome.CONVERGED:
        return "both converge"
    if pair.outcome is Outcome.SAME:
        return "same"
    low, high = pair.interval_for(arm) if with_interval else (math.nan, math.nan)

    if pair.outcome is Outcome.NOT_SIGNIFICANT:
        return "n.s." + _interval(low, high, format_ratio if pair.compares_speeds else _two_digits)
    if pair.outcome not in (Outcome.AHEAD, Outcome.MISSED) or not pair.is_significant:
        return "–"

    side = side_of(scores, pair, arm)
    if pair.compares_speeds:
        factor = format_speedup(pair, "≥")
        low, high = pair.interval if with_interval else (low, high)
        return f"{factor}× {side}{_interval(low, high, _ratio)}" if factor else side
    if 0 in (low, high):  # the test has cut the interval off at 0
        return f"{side} (by up to {_two_digits(high - low)})"
    return side + _interval(low, high, _two_digits)


def side_of(scores: Scores, pair: Pair, arm: str) -> str:
    """Describe an arm's result beside its rival's. The scores of unequally long runs do not show who is better."""
    if pair.compares_speeds:
        return "faster" if arm == pair.winner else "slower"
    if scores.has_unequal_durations or pair.durations:
        return "lower" if pair.median(arm) < pair.median(pair.rival(arm)) else "higher"
    return "better" if arm == pair.winner else "worse"


def _ratio(ratio: float) -> str:
    return "1.00" if format_ratio(ratio) == "1" else format_ratio(ratio)


def _two_digits(value: float) -> str:
    return format_score(value) if abs(value) >= 100 else f"{value:z.2g}"


def _interval(low: float, high: float, formatter: Callable[[float], str]) -> str:
    if not (math.isfinite(low) and math.isfinite(high)):
        return ""
    return f" ({formatter(low)}{'–' if low >= 0 else ' to '}{formatter(high)})"
