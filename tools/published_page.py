"""Write the results in docs/reference/api/published.md from run directories.

    gossim reproduce all --out runs/published
    python -m tools.published_page runs/published/*

An argument is a directory that is named after its result, or NAME=DIRECTORY. Other results keep their tables. The
sources and notes of all results are rewritten from the catalogue, also without an argument.
"""

from __future__ import annotations

import re
import sys
import textwrap
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from gossim.base.errors import InputError
from gossim.base.formatting import counted
from gossim.cli.reproduce import open_finished
from gossim.published.catalogue import RESULTS
from gossim.published.comparison import HEADINGS, Row, compare

PAGE = Path(__file__).resolve().parents[1] / "docs" / "reference" / "api" / "published.md"
MARK = "<!-- tools/published_page.py writes the rest of this page -->\n"


class Measured(NamedTuple):
    """The part of a section that comes from a run."""

    table: str
    seeds: int


def table_of(name: str, rows: list[Row]) -> str:
    """Return the table of one result. Without rows, it has only the source's values."""
    unrun = [(v.arm, v.measure.label, v.text, v.kind, "–", "–", "not run") for v in RESULTS[name].values]
    lines = [HEADINGS, ["---"] * len(HEADINGS), *([row.cells() for row in rows] or unrun)]
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)


def on_page(written: str) -> dict[str, Measured]:
    """Return the table and the number of seeds of each section that the page has."""
    found = {}
    for name, text in re.findall(r"(?ms)^## (\w+)\n(.*?)(?=^## |\Z)", written):
        seeds = re.search(r"We ran gossim with (\d+)", " ".join(text.split()))
        table = "\n".join(line for line in text.splitlines() if line.startswith("|"))
        found[name] = Measured(table, int(seeds[1]) if seeds else 0)
    return found


def section(name: str, measured: Measured) -> str:
    """Return the section of one result."""
    result = RESULTS[name]
    facts = [f"{result.title}."]
    if measured.seeds:
        facts.append(f"We ran gossim with {counted(measured.seeds, 'seed')}.")
    if result.slow:
        facts.append(f"The experiment takes {result.slow}.")
    about = textwrap.fill(" ".join(facts), 140, break_on_hyphens=False)
    source = textwrap.fill(f"Source: {result.source}", 140, break_on_hyphens=False)
    caveats = [
        textwrap.fill(f"- {text}", 140, subsequent_indent="  ", break_on_hyphens=False) for text in result.caveats
    ]
    return "\n\n".join([f"## {name}", about, source, measured.table, "\n".join(caveats)]) + "\n"


def tally(page: str) -> str:
    """Return a list with the number of values that have each verdict."""
    cells = re.findall(r"(?m)^\|.*\| ([^|:]+?)(?::[^|]*)? \|$", page)
    counts = Counter(cell for cell in cells if cell not in (HEADINGS[-1], "---"))
    listed = [f"- {verdict}: {count}\n" for verdict, count in counts.most_common()]
    return f"The {counts.total()} values below have these verdicts:\n\n{''.join(listed)}"


def main(arguments: list[str]) -> None:
    introduction, _, written = PAGE.read_text(encoding="utf-8").partition(MARK)
    measured = on_page(written)
    for argument in arguments:
        name, _, directory = argument.partition("=")
        name, directory = (name, directory) if name in RESULTS and directory else (Path(argument).name, argument)
        if name not in RESULTS:
            raise InputError(f"{argument}: is not named after a result; write NAME=DIRECTORY")
        results = open_finished(Path(directory))
        rows = compare(name, RESULTS[name], results)
        if tuple(row.value for row in rows) != RESULTS[name].values:
            raise InputError(f"{directory}: is not a run of the shipped scenario {name}")
        measured[name] = Measured(table_of(name, rows), results.scenario.repeats)
    ordered = [section(name, measured.get(name) or Measured(table_of(name, []), 0)) for name in RESULTS]
    PAGE.write_text("\n".join([introduction + MARK, tally("".join(ordered)), *ordered]), encoding="utf-8")


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except InputError as error:
        sys.exit(f"error: {error}")
