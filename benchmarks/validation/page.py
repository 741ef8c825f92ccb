"""Writes the summary in docs/validation.md, and every comparison in docs/validation.csv."""

from __future__ import annotations

import csv
import math
import os
import platform
from collections.abc import Sequence
from pathlib import Path

from gossim.files.atomic import write_text

from .row import Row

PAGE = Path(__file__).parents[2] / "docs" / "validation.md"
COLUMNS = ("part", "case", "quantity", "measured", "simulated", "ratio", "goal", "met")
BEGIN, END = "<!-- table: make validation writes what follows -->\n", "<!-- end of the table -->\n"


def written(rows: Sequence[Row]) -> None:
    """Write the summary between the page's two markers, and all rows beside the page."""
    before, _, rest = PAGE.read_text(encoding="utf-8").partition(BEGIN)
    _, _, after = rest.partition(END)
    load = f"load {os.getloadavg()[1]:.1f} in the last 5 minutes"
    machine = f"Python {platform.python_version()}, {os.cpu_count()} cores, {load}"
    text = f"{before}{BEGIN}\nMade by `make validation` on {machine}.\n\n{summary(rows)}\n{END}{after}"
    write_text(PAGE, text)
    with PAGE.with_suffix(".csv").open("w", encoding="utf-8", newline="") as file:
        csv.writer(file, lineterminator="\n").writerows([COLUMNS, *map(cells, rows)])


def summary(rows: Sequence[Row]) -> str:
    """Return a table with the number of comparisons in each part, and how many meet their goal."""
    lines = ["| part | comparisons | with a goal | met | worst ratio |", "|---|---|---|---|---|"]
    for part in dict.fromkeys(row.part for row in rows):
        own = [row for row in rows if row.part == part]
        judged = [row for row in own if row.met is not None]
        met = sum(row.met is True for row in judged)
        lines.append(f"| {part} | {len(own)} | {len(judged)} | {met} | {_shown(_worst(own))} |")
    return "\n".join(lines) + "\n"


def cells(row: Row) -> tuple[str, ...]:
    """Return one comparison as a line of the CSV file."""
    met = {True: "yes", False: "no", None: ""}[row.met]
    goal = "" if row.within is None else f"{row.within:.2g}"
    simulated = row.note if row.simulated is None else f"{row.simulated:.4g}"
    return (row.part, row.case, row.quantity, f"{row.measured:.4g}", simulated, _shown(row.ratio), goal, met)


def _shown(ratio: float | None) -> str:
    return "" if ratio is None else f"{ratio:.3f}"


def _worst(rows: Sequence[Row]) -> float | None:
    ratios = [row.ratio for row in rows if row.ratio is not None]
    return max(ratios, key=lambda ratio: abs(math.log(ratio)) if 0 < ratio < math.inf else math.inf, default=None)
