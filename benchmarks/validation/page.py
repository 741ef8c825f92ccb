"""Writes the summary in docs/findings/validation.md, and every comparison in docs/findings/validation.csv."""

from __future__ import annotations

import csv
import os
import platform
from collections.abc import Sequence
from pathlib import Path
from statistics import median

from gossim.base.files.atomic import write_text

from .row import TOTAL, WAITING, Row

PAGE = Path(__file__).parents[2] / "docs" / "findings" / "validation.md"
REAL_PROCESSES = ("recorded processes", "local processes")
COLUMNS = ("part", "case", "quantity", "measured", "simulated", "ratio", "goal", "met")
BEGIN, END = "<!-- table: make validation writes what follows -->\n", "<!-- end of the table -->\n"


def written(rows: Sequence[Row]) -> None:
    """Write the summary between the page's two markers, and all rows beside the page."""
    before, _, rest = PAGE.read_text(encoding="utf-8").partition(BEGIN)
    _, _, after = rest.partition(END)
    machine = f"Python {platform.python_version()} and {os.cpu_count()} cores"
    text = f"{before}{BEGIN}\n{headline(rows)}\n\n{summary(rows)}\nMeasured with {machine}.\n\n{END}{after}"
    write_text(PAGE, text)
    with PAGE.with_suffix(".csv").open("w", encoding="utf-8", newline="") as file:
        csv.writer(file, lineterminator="\n").writerows([COLUMNS, *map(cells, rows)])


def headline(rows: Sequence[Row]) -> str:
    """Return the sentences that say how well the runs of real processes are predicted."""
    real = [row for row in rows if row.part in REAL_PROCESSES and row.ratio is not None]
    totals = [row for row in real if row.within == TOTAL]
    waits = [row for row in real if row.within == WAITING]
    return (
        f"**gossim predicts totals, such as step counts and run times, to within {max(_errors(totals)):.1%}.**\n"
        f"We compared {len(totals)} totals from runs on real processes, and {_met(totals)} of them are within "
        f"{TOTAL:.0%}.\n"
        f"Waiting times and staleness are less accurate: {_met(waits)} of {len(waits)} are within {WAITING:.0%}."
    )


def summary(rows: Sequence[Row]) -> str:
    """Return a table with the errors of the comparisons that have the same part and goal."""
    lines = ["| part | goal | comparisons | met | median error | largest error |", "|---|--:|--:|--:|--:|--:|"]
    for part, within in dict.fromkeys((row.part, row.within) for row in rows):
        own = [row for row in rows if (row.part, row.within) == (part, within)]
        errors = _errors(own)
        goal = "–" if within is None else f"{100 * within:g}%"
        met = "–" if within is None else _met(own)
        spread = f"{median(errors):.1%} | {max(errors):.1%}" if errors else "– | –"
        lines.append(f"| {part} | {goal} | {len(own)} | {met} | {spread} |")
    return "\n".join(lines) + "\n"


def cells(row: Row) -> tuple[str, ...]:
    """Return one comparison as a line of the CSV file."""
    met = {True: "yes", False: "no", None: ""}[row.met]
    goal = "" if row.within is None else f"{row.within:.2g}"
    simulated = row.note if row.simulated is None else f"{row.simulated:.4g}"
    return (row.part, row.case, row.quantity, f"{row.measured:.4g}", simulated, _shown(row.ratio), goal, met)


def _shown(ratio: float | None) -> str:
    return "" if ratio is None else f"{ratio:.3f}"


def _errors(rows: Sequence[Row]) -> list[float]:
    return [abs(row.ratio - 1) for row in rows if row.ratio is not None]


def _met(rows: Sequence[Row]) -> int:
    return sum(row.met is True for row in rows)
