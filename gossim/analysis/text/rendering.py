"""Lay out formatted text and tables for a terminal or as HTML."""

from __future__ import annotations

import html
import io
import re
import textwrap
from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

import pandas as pd

from ...base.errors import printable
from ...base.process.console import new_console, show_table

if TYPE_CHECKING:
    from rich.table import Table


UNBREAKABLE = re.compile(r"\d (?:[mµ]?s|[kMGT]?B)\b|\b(?:[Ww]orker|seed) \d|‖x_m − x̄‖")
"""The phrases in which a line must not break: a quantity such as `4 s`, a name such as `worker 7`, and a formula."""


WORDS = {"accur.": "accuracy", "consens.": "consensus"}
"""The full forms of the words that table headings abbreviate to fit a terminal."""


class ShownTable(NamedTuple):
    """A table of formatted strings.

    Line breaks separate the parts of a heading or cell: a quantity and its unit, or a mean and its standard error.

    Attributes:
        caption: How the values were measured.
        headings: The column headings, excluding the column of arm names.
        rows: The label and the cells of each arm.
    """

    caption: str
    headings: list[str]
    rows: list[tuple[str, list[str]]]

    def without_empty_columns(self) -> ShownTable:
        kept = [index for index in range(len(self.headings)) if any(cells[index] != "–" for _, cells in self.rows)]
        rows = [(label, [cells[index] for index in kept]) for label, cells in self.rows]
        return ShownTable(self.caption, [self.headings[index] for index in kept], rows)

    def frame(self) -> pd.DataFrame:
        """Return the cells as a DataFrame, one row per arm, without line breaks."""
        names, cells = zip(*self.rows, strict=True)
        shown = pd.DataFrame(list(cells), index=pd.Index(names, name="arm"), columns=self.headings)
        return shown.map(_in_one_line).rename(index=_in_one_line, columns=heading_in_one_line)


def terminal_table(
    table: ShownTable, name: str = "", has_rules: bool = True, labels: Sequence[str] = ("arm",)
) -> Table:
    """Convert a formatted table to a rich table with the title `name`. `labels` head the columns that name a row."""
    from rich import box
    from rich.markup import escape
    from rich.table import Table

    caption, headings, rows = table
    rendered = Table(title=escape(printable(name)) or None, caption=escape(caption) or None, pad_edge=False)
    rendered.box = box.HORIZONTALS if has_rules else None
    rendered.padding = (0, 1 if has_rules else 2, 0, 0)
    for index, heading in enumerate([labels[0], *headings]):
        rendered.add_column(escape(printable(heading)), justify="left" if index < len(labels) else "right")
    for label, cells in rows:
        rendered.add_row(*(escape(printable(text)) for text in (label, *cells)))
    return rendered


def heading_in_one_line(heading: str) -> str:
    """Undo the line breaks of a heading, and the hyphen before one that splits a word."""
    return _in_one_line(heading.replace("-\n", ""))


def _in_one_line(text: str) -> str:
    return text.replace("\n", " ")


def html_table(table: ShownTable, labels: Sequence[str] = ("arm",)) -> str:
    """Render a formatted table as an HTML `<table>`, escaping all text. `labels` head the columns that name a row."""
    headings = ["\n".join(WORDS.get(line, line) for line in heading.split("\n")) for heading in table.headings]
    heads = "".join(f'<th scope="col">{_escape_multiline(heading)}</th>' for heading in [labels[0], *headings])
    rows = ""
    for label, cells in table.rows:
        texts = [_escape_multiline(text) for text in (label, *cells)]
        names = [f'<th scope="row">{text}</th>' if text else "<td></td>" for text in texts[: len(labels)]]
        values = [f"<td>{text}</td>" for text in texts[len(labels) :]]
        rows += f"<tr>{''.join([*names, *values])}</tr>"
    caption = html.escape(table.caption)
    return f"<table><caption>{caption}</caption><thead><tr>{heads}</tr></thead><tbody>{rows}</tbody></table>"


def _escape_multiline(text: str) -> str:
    return html.escape(text).replace("\n", "<br>")


def wrapped(text: str, width: int) -> str:
    protected = UNBREAKABLE.sub(lambda phrase: phrase[0].replace(" ", "\0"), printable(text))
    filled = [textwrap.fill(line, width, break_on_hyphens=False) for line in protected.splitlines()]
    return "\n".join(filled).replace("\0", " ")


def table_text(table: ShownTable, width: int, labels: Sequence[str] = ("arm",)) -> str:
    """Return a table without rules and without its caption. `labels` head the columns that name a row."""
    text = io.StringIO()
    console = new_console(file=text, width=width, color_system=None, force_jupyter=False)
    shown = terminal_table(table._replace(caption=""), has_rules=False, labels=labels)
    show_table(console, shown, keys=len(labels))
    return "\n".join(line.rstrip() for line in text.getvalue().splitlines())
