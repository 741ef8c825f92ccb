"""Put together the answer of a run or a sweep, and lay it out for a terminal or for a notebook."""

from __future__ import annotations

import html
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ...tables.run_data import RunData
from ..comparisons.paired_tasks import RunComparison
from ..comparisons.varied import VariedRun, as_sweep
from ..measures.records import SweepData
from ..measures.sampled_distance import in_step_warning
from .by_value import ValueAnswer
from .columns import Columns
from .disturbances import first_effects
from .lead import lead
from .notes import run_notes
from .rendering import ShownTable, html_table, table_text, wrapped
from .scores import RunScores
from .table import run_columns

WIDTH = 80


class Part(NamedTuple):
    """Some `lines` of an answer, and the `table` below them, if any. Its first columns, the `labels`, name the rows."""

    lines: Sequence[str]
    table: ShownTable | None = None
    labels: Sequence[str] = ("arm",)


def answer_text(
    results: RunData | SweepData, width: int = WIDTH, details: bool = False, errors_follow: bool = False
) -> str:
    """Return who wins and why, the table of the arms, and its notes, in lines of at most `width` characters.

    With `details`, the notes also have the further definitions, and repeat settings of the scenario. With
    `errors_follow`, the caller prints the errors of failed tasks.
    """
    paragraphs = []
    for lines, table, labels in answer_parts(results, width, details, errors_follow):
        texts = [wrapped(line, width) for line in lines]
        if table:
            texts.append(table_text(table, width, labels))
        paragraphs.append("\n".join(filter(None, texts)))
        if table:
            paragraphs.append(wrapped(table.caption, width))
    return "\n\n".join(filter(None, paragraphs))


def answer_html(results: RunData | SweepData, details: bool = False) -> str:
    """Return the same answer as an HTML fragment."""
    fragments = []
    for lines, table, labels in answer_parts(results, 2 * WIDTH, details):
        if any(lines):
            fragments.append(f"<p>{'<br>'.join(map(html.escape, lines))}</p>")
        if table:
            fragments.append(html_table(table, labels))
    return "".join(fragments)


def answer_parts(
    results: RunData | SweepData, width: int, details: bool = False, errors_follow: bool = False
) -> list[Part]:
    """Return the parts of the answer, with tables that fit into `width` characters if possible."""
    if isinstance(results, SweepData):
        return _value_parts(results, None, width, errors_follow)
    title = Part([results.scenario.shown_title])
    if results.is_empty:
        return [title]

    if varied := as_sweep(results):
        scores = RunScores(varied.comparison)
        parts = _value_parts(varied.sweep, varied, width, errors_follow)
    else:
        scores = RunScores(RunComparison(results))
        parts = [Part(lead(scores, errors_follow))]
        if scores.arms and len(columns := run_columns(scores, width)) > 1:
            parts.append(_table_part(title.lines, columns, 1, run_notes(scores, columns, details)))

    # Without a target, the disturbance is what a run is about.
    effects = first_effects(scores)
    if effects:
        place = len(parts) if results.scenario.target or varied else 0
        parts.insert(place, Part([effects.sentence], effects.table))
    return [*parts, Part([in_step_warning(results, [arm for arm, _ in effects.table.rows] if effects else [])])]


def _value_parts(results: SweepData, run: VariedRun | None, width: int, errors_follow: bool) -> list[Part]:
    answer = ValueAnswer(results, run)
    if not answer.blocks:
        return [Part(["No task has finished."])]
    table = answer.table(width)
    return [
        Part(answer.headline()),
        Part(list(answer.remarks(errors_follow))),
        _table_part([results.scenario.shown_title], table.columns, table.labels, answer.notes(table)),
    ]


def _table_part(lines: Sequence[str], columns: Columns, labels: int, notes: Iterable[str]) -> Part:
    headings = list(columns)
    rows = [(first, cells) for first, *cells in zip(*columns.values(), strict=True)]
    return Part(lines, ShownTable("\n".join(filter(None, notes)), headings[1:], rows), headings[:labels])
