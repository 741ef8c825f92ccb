"""Reader for edge lists, as written by networkx, KONECT, SNAP, pandas and spreadsheets."""

from __future__ import annotations

import re
from typing import NamedTuple

from ..errors import InputError
from .cells import Line, TableText
from .from_file import Reading, cache_by_file
from .numerals import RANK, number_or_nan, readings

ENDS = (("source", "src", "from", "sender", "u"), ("target", "dst", "destination", "to", "receiver", "v"))
"""Accepted column names for the two endpoints of a link."""

NUMBERING = ("", "id", "index", "edge", "edge_id", "unnamed: 0")
"""Accepted names for a first column that only numbers the links."""


class Edge(NamedTuple):
    line: int
    i: int
    j: int


@cache_by_file
def read_edges(file: str) -> Reading[tuple[Edge, ...]]:
    """Read the links in a file. Unlike networkx, this does not silently skip lines that it cannot parse.

    Raises:
        InputError: If a line is not a link. The message names file and line.
    """
    text, notes = TableText(file), list[str]()
    lines = list(text.lines(text.likely_separator()))
    rows, header = [_split_line(line) for line in lines if not line.is_comment], list[str]()
    while len(rows) > 1 and _is_heading(rows[0].cells, header):
        number, cells = rows.pop(0)
        header = [cell.lower() for cell in cells]
        if len(cells) == len(rows[-1].cells) and cells[0] and readings(cells[-1]):
            notes.append(f"{file}, line {number}: is read as a title, not as a link")
    if not rows:
        raise InputError(f"{file}: lists no links")
    ends = _endpoint_columns(header, len(rows[0].cells))
    edges = tuple(_parse_edge(file, row, ends) for row in rows)
    if longer := [row for row in rows if any(cell not in ("", "{}") for cell in row.cells[max(ends) + 1 :])]:
        announced = any("weight" in " ".join(line.cells).lower() for line in lines if line.is_comment)
        if not announced and len(header) < len(longer[0].cells):
            _reject_adjacency_list(file, rows, longer)
        notes.append(
            f"{file}, line {longer[0].number}: columns after the two workers are not used; `mixing` sets the weights"
        )
    return Reading(edges, notes)


def _split_line(line: Line) -> Line:
    """Strip a trailing comment from a line. A line of two numbers may use a different separator than the file."""
    text = re.split(r"(?<=.)#", "\n".join(line.cells), flags=re.DOTALL)[0].rstrip()
    pair = re.fullmatch(r"(\d+)[,;\s]+(\d+)[,;]*", text)
    return Line(line.number, list(pair.groups()) if pair else text.split("\n"))


def _is_heading(cells: list[str], header: list[str]) -> bool:
    """Return whether a line is a title or header, given the line above. pandas writes `,0,1` for unnamed columns."""
    if all(set(names) & set(header) for names in ENDS):
        return False
    return cells[:3] == ["", "0", "1"] or not readings(next(filter(None, cells), ""))


def _endpoint_columns(header: list[str], width: int) -> tuple[int, int]:
    """Return the column indices of the two endpoints."""
    first, second = (next((at for at, name in enumerate(header) if name in names), None) for names in ENDS)
    if first is not None and second is not None and len(header) >= width > max(first, second):
        return first, second
    return (1, 2) if len(header) == width > 2 and header[0] in NUMBERING else (0, 1)


def _parse_edge(file: str, row: Line, ends: tuple[int, int]) -> Edge:
    numbers = [number_or_nan(row.cells[at]) for at in ends if at < len(row.cells)]
    if len(numbers) < 2 or not all(map(RANK.holds, numbers)):
        raise InputError(
            f"{file}, line {row.number}: {' '.join(row.cells)!r}: must be the numbers of two workers, as in 0,1"
        )
    i, j = map(int, numbers)
    if i == j:
        raise InputError(f"{file}, line {row.number}: links worker {i} to itself")
    return Edge(row.number, i, j)


def _reject_adjacency_list(file: str, rows: list[Line], longer: list[Line]) -> None:
    """Raise InputError if the file could be an adjacency list, in which the third column also holds workers.

    In an adjacency list, no two lines begin with the same worker.
    """
    thirds = {row.cells[2] for row in longer}
    are_weights = len(longer) == len(rows) > 1 and (len(thirds) == 1 or len({row.cells[0] for row in rows}) < len(rows))
    if all(map(str.isdecimal, thirds)) and not are_weights:
        number, cells = longer[0]
        raise InputError(
            f"{file}, line {number}: {' '.join(cells)!r}: may be a link and its weight, or a worker and its "
            "neighbours; write one link in each line, or the header source,target,weight"
        )
