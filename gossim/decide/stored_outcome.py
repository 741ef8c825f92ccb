"""Show a finished map, ranking or advice from its stored files, without the rules that made it."""

from __future__ import annotations

import math
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pandas as pd

from ..analysis.measures.censored import median
from ..base.errors import InputError, printable
from ..base.files.json_files import damaged, read_mapping
from ..base.formatting import format_3_digits
from ..base.process.call_cache import log_warnings
from ..runner.stored.other_version import other_version
from ..tables.layouts import ADVICE, MAP, RANKING, benchmark_folders
from ..tables.run_directory import RunDirectory
from .advice.inputs.request import ADVICE_FILE, REPORT_FILE
from .map.cells import TABLE
from .map.decision import NO_FAMILY, column_of
from .map.entrants import FAMILIES
from .map.words import NO_GAIN
from .ranking.findings import format_screening, format_time
from .ranking.page import PAGE
from .study.score import SCORE, SCREENING, Score

STUDIES = {"map": MAP, "ranking": RANKING, "advice": ADVICE}


def stored_outcome(path: Path, kind: str) -> str:
    """Return the outcome of the finished work in a directory, which is of one of the kinds in `STUDIES`.

    Raises:
        InputError: If the work is unfinished or damaged.
    """
    layout = STUDIES[kind]
    version = other_version(path, layout)
    if not layout.is_finished(path):
        remedy = f"repeat its command with gossim {version}" if version else "repeat its command"
        raise InputError(f"{path}: this {kind} is unfinished; to finish it, {remedy}")
    if version:
        hint = "the manual's page on compatibility lists the results that have been corrected since"
        log_warnings([f"{path}: this {kind} is shown as gossim {version} decided it; {hint}"])

    read = {"map": _map_lines, "ranking": _ranking_lines, "advice": _advice_lines}[kind]
    lines = list(read(RunDirectory(path)))
    for name in ("figures/map.png", PAGE, REPORT_FILE):
        if (path / name).is_file():
            lines.append(f"More: {path / name}")
    return printable("\n".join(lines))


def _map_lines(directory: RunDirectory) -> Iterator[str]:
    file = directory.checked_path(TABLE)
    try:
        table = pd.read_csv(file)
        keys = table.columns[: table.columns.get_loc("soonest")]
        for row in table.to_dict("records"):
            place = ", ".join(f"{key} = {row[key]}" for key in keys)
            yield f"{place}: {_verdict(row)}"
            yield from _family_lines(row)
        if not table["beats_controls"].all():
            yield NO_GAIN
    except (ValueError, KeyError, TypeError, OSError):
        raise damaged(file, "it is not the table of a map") from None


def _verdict(row: dict[str, Any]) -> str:
    if row["soonest"] == NO_FAMILY:
        return "no family reaches the target"
    verdict = (
        f"{row['soonest']} is fastest" if row["resolved"] else "no family is significantly faster than both others"
    )
    return verdict if row["beats_controls"] else f"{verdict} *"


def _family_lines(row: dict[str, Any]) -> Iterator[str]:
    """Yield the time of each family, with its finalist, and that of each control."""
    for name in (*FAMILIES, "no_communication", "one_worker"):
        column = column_of(name)
        time_s = row.get(f"{column}_s", math.nan)
        if math.isnan(time_s):
            continue
        time = f"{format_3_digits(time_s)} s" if time_s < math.inf else "not reached"
        yield f"  {name}: {time}, with {row[column]}" if name in FAMILIES else f"  {name}: {time}"


def _ranking_lines(directory: RunDirectory) -> Iterator[str]:
    yield "Median times to the target. The order alone does not show that a difference is significant."
    for folder in benchmark_folders(directory.path):
        yield f"{folder.name}:"
        files = [directory.checked_path(f"{folder.name}/{file.name}") for file in folder.glob("[!.]*.json")]
        yield from (line for *_, line in sorted(map(_entrant_line, files)))


def _entrant_line(file: Path) -> tuple[float, str]:
    """Return the median time of an entrant, by which its line is sorted, and that line."""
    entry = read_mapping(file)
    try:
        if SCORE not in entry:
            return math.inf, f"  {file.stem}: only screened ({format_screening(Score(**entry[SCREENING]))})"
        score = Score(**entry[SCORE])
        return median(score.times_s) if score.spent else math.inf, f"  {file.stem}: {format_time(score)}"
    except (KeyError, TypeError, ValueError, AttributeError):
        raise damaged(file, "its score is invalid") from None


def _advice_lines(directory: RunDirectory) -> list[str]:
    return directory.checked_path(ADVICE_FILE).read_text(encoding="utf-8", errors="replace").splitlines()
