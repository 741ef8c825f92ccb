"""Lay out the answer of a run, for a terminal and for a notebook."""

from __future__ import annotations

import html
import io
import re
import textwrap

from ...errors import printable
from ...process.console import new_console, show_table
from ...tables.run_data import RunData
from ..sampled_distance import in_step_warning
from ..shown_table import ShownTable, html_table, terminal_table
from .disturbed import Effects, first_effects
from .lead import lead
from .scores import Scores
from .table import table_of

WIDTH = 80

UNBREAKABLE = re.compile(r"\d s\b|\b(?:[Ww]orker|seed) \d|‖x_m − x̄‖")
"""The phrases in which a line must not break: a time such as `4 s`, a name such as `worker 7`, and a formula."""


def answer_text(results: RunData, width: int = WIDTH, details: bool = False, errors_follow: bool = False) -> str:
    """Return who wins and why, the table of the arms, and its notes, in lines of at most `width` characters.

    With `details`, the notes also have the further definitions, and repeat settings of the scenario. With
    `errors_follow`, the caller prints the errors of failed tasks.
    """
    if results.is_empty:
        return results.scenario.shown_title
    scores = Scores(results)
    blocks = ["\n".join(wrapped(paragraph, width) for paragraph in lead(scores, errors_follow))]
    if scores.arms and (table := table_of(scores, width, details)).headings:
        heading = [wrapped(results.scenario.shown_title, width)] if results.scenario.shown_title else []
        blocks += ["\n".join([*heading, table_text(table, width)]), wrapped(table.caption, width)]
    if effects := first_effects(scores):
        parts = [wrapped(effects.sentence, width), table_text(effects.table, width)]
        block = "\n".join([*parts, wrapped(effects.table.caption, width)]).rstrip()
        # Without a target, the disturbance is what the run is about.
        blocks = [*blocks, block] if results.scenario.target else [block, *blocks]
    if warning := _about_phases(results, effects):
        blocks.append(wrapped(warning, width))
    return "\n\n".join(blocks)


def _about_phases(results: RunData, effects: Effects | None) -> str:
    return in_step_warning(results, [arm for arm, _ in effects.table.rows] if effects else [])


def answer_html(results: RunData, details: bool = False) -> str:
    """Return the same answer as an HTML fragment."""
    title = f"<p>{html.escape(results.scenario.shown_title)}</p>"
    if results.is_empty:
        return title
    scores = Scores(results)
    text = f"<p>{'<br>'.join(map(html.escape, lead(scores)))}</p>"
    if not scores.arms:
        return text
    text += title + html_table(table_of(scores, 2 * WIDTH, details))
    if effects := first_effects(scores):
        block = f"<p>{html.escape(effects.sentence)}</p>{html_table(effects.table)}"
        text = text + block if results.scenario.target else block + text
    if warning := _about_phases(results, effects):
        text += f"<p>{html.escape(warning)}</p>"
    return text


def wrapped(text: str, width: int) -> str:
    protected = UNBREAKABLE.sub(lambda phrase: phrase[0].replace(" ", "\0"), printable(text))
    filled = [textwrap.fill(line, width, break_on_hyphens=False) for line in protected.splitlines()]
    return "\n".join(filled).replace("\0", " ")


def table_text(table: ShownTable, width: int, label: str = "arm") -> str:
    """Return a table without rules and without its caption."""
    text = io.StringIO()
    console = new_console(file=text, width=width, color_system=None, force_jupyter=False)
    shown = terminal_table(table._replace(caption=""), has_rules=False)
    shown.columns[0].header = label
    show_table(console, shown)
    return "\n".join(line.rstrip() for line in text.getvalue().splitlines())
