"""The cells of the tables that commands print, column by column, whatever the width of the terminal."""

from __future__ import annotations

from matplotlib.text import Text

from gossim.base.validation.describe import parameters
from gossim.cli import catalogue, list_, tables
from gossim.plots.names import from_label

TOPICS = [str(topic) for topic in list_.Topic if topic not in ("scenarios", "algorithms")]


def _columns(table):
    return [[str(cell) for cell in column.cells] for column in table.columns]


def listed_columns(topic, *workers):
    """Return what `gossim list` shows of a topic."""
    return _columns(catalogue.catalogue(topic, *workers))


def listed_parameters(kind):
    """Return a line for each parameter of something in a registry."""
    return parameters(kind)


def printed_weights(weights_by_arm):
    return _columns(tables.weights_table(weights_by_arm))


def printed_comparison(results):
    return _columns(tables.comparison(results))


def printed_column(results, heading):
    """Return the numbers below the last line of a heading in the printed table, by arm."""
    lines = str(results).splitlines()
    place = next(n for n, line in enumerate(lines) if line.startswith("arm  ") and f" {heading} " in f"{line} ")
    end = f"{lines[place]} ".index(f" {heading} ") + 1 + len(heading)
    rows = lines[place + 1 : place + 1 + len(results.scenario.arms)]
    return {row.split("  ")[0]: float(row[:end].split()[-1].replace(",", "").lstrip("≈")) for row in rows}


def drawn_curves(results, name):
    """Return the values of each line in a figure, by its label."""
    lines = [line for axes in results.plot(name).axes for line in axes.get_lines()]
    return {from_label(line.get_label()): line.get_ydata() for line in lines if len(line.get_ydata())}


def drawn_text(figure):
    """Return all text of a figure, on one line."""
    return " ".join(" | ".join(text.get_text() for text in figure.findobj(Text)).split())


def screen(results):
    """Return the printed answer, on one line."""
    return " ".join(str(results).split())
