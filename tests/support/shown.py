"""The cells of the tables that commands print, column by column, whatever the width of the terminal."""

from __future__ import annotations

from gossim.cli import catalogue, list_, tables
from gossim.schema.describe import parameters

TOPICS = [str(topic) for topic in list_.Topic if topic != "scenarios"]


def _columns(table):
    return [[str(cell) for cell in column.cells] for column in table.columns]


def listed_columns(topic, *workers):
    """Return what `gossim list` shows of a topic."""
    return _columns(catalogue.catalogue(topic, *workers))


def listed_needs():
    """Return the family and name of each algorithm, whom it waits for, and what it needs."""
    return _columns(catalogue.needs())


def listed_parameters(kind):
    """Return a line for each parameter of something in a registry."""
    return parameters(kind)


def printed_weights(weights_by_arm):
    return _columns(tables.weights_table(weights_by_arm))


def printed_comparison(results):
    return _columns(tables.comparison(results))
