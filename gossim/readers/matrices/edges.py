"""Reader for edge lists, as written by networkx, decentralizepy, KONECT, SNAP, pandas and spreadsheets."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from ...base.errors import InputError
from ...base.limits import EDGE_LIST_CELLS
from ..from_file import Reading, cache_by_file
from ..text.cells import Line, TableText, require_table_size
from ..text.header import HEADER_SEARCH_LINES, fold_name
from ..text.numerals import RANK, number_or_nan, readings
from .graph_files import is_graph_file, numbered_links, read_graph, worker_numbers
from .labels import Labelled, as_integer, as_integers, have_same_labels, is_numbering, named_ends, order_note
from .mixing import is_weight, weight_of, weights_in

NUMBERING = ("", "id", "index", "edge", "edge id", "unnamed: 0")
"""Accepted names for a first column that only numbers the links."""

WEIGHTS = ("weight", "weights", "w", "value")
"""Accepted column names for the weight of a link."""

UNUSED_WEIGHTS = "are not used; `mixing` sets the weights, unless you write `weighted: true`"

DIRECTION = re.compile(r"\b(?:(?P<directed>directed|asym)|undirected|sym)\b", re.IGNORECASE)
"""Matches the words with which SNAP, KONECT and Gephi state whether links have a direction."""

NODE_NAME = re.compile(r"(?![(\[{])(?=.*\w).*(?<![:,\]}])")
"""Matches the name of a node, but no fragment of another notation, such as `(0`, `1:` or `->`."""


class Edge(NamedTuple):
    """A link from worker i to worker j, with its `location` for messages. It has a weight only if weights are used."""

    location: str
    i: int
    j: int
    weight: float | None = None


class Edges(NamedTuple):
    """The links in a file.

    Attributes:
        links: The links, including those from a worker to itself.
        labels: The name of each worker's node; empty if the file numbers the workers.
        directed: Whether the file says that its links have a direction, or None if it does not say.
    """

    links: tuple[Edge, ...]
    labels: tuple[str, ...] = ()
    directed: bool | None = None


@cache_by_file
def read_edges(file: str, weighted: bool = False) -> Reading[Edges]:
    """Read the links in a file. Unlike networkx, this does not silently skip lines that it cannot parse.

    Raises:
        InputError: If a line is not a link. The message names file and line.
    """
    read = _read_graph_file if is_graph_file(file) else _read_table
    edges, notes = read(file, weighted)
    if any(label not in (str(worker), f"n{worker}") for worker, label in enumerate(edges.labels)):
        notes = [*notes, order_note(file, edges.labels, "nodes")]
    return Reading(edges, notes)


def edges_of(links: Iterable[tuple[int, int, Any]], source: str, weighted: bool) -> Reading[tuple[Edge, ...]]:
    """Return the links `(i, j, weight or None)` of a graph that is not a table. Raises InputError."""
    edges: list[Edge] = []
    has_weights = False
    for i, j, weight in links:
        location = f"{source}, link {len(edges)}"
        has_weights |= weight is not None
        if weighted and weight is None:
            raise InputError(f"{location}: links {i} and {j}, but has no weight")
        edges.append(Edge(location, i, j, weight_of(weight, f"{location}: ") if weighted else None))
    if not edges:
        raise InputError(f"{source}: lists no links")

    notes = _loop_notes(edges)
    if has_weights and not weighted:
        notes.append(f"{source}: its weights {UNUSED_WEIGHTS}")
    return Reading(tuple(edges), notes)


def _loop_notes(edges: Sequence[Edge]) -> list[str]:
    """Return a note if a link without a weight joins a worker to itself. With a weight, it states the diagonal."""
    loops = [edge for edge in edges if edge.i == edge.j and edge.weight is None]
    if not loops:
        return []
    others = f", as are {len(loops) - 1:,} more such links" if len(loops) > 1 else ""
    return [f"{loops[0].location}: links worker {loops[0].i} to itself, and is ignored{others}"]


def _read_graph_file(file: str, weighted: bool) -> Reading[Edges]:
    graph = read_graph(file)
    links, labels = numbered_links(graph, file)
    edges, notes = edges_of(links, file, weighted)
    return Reading(Edges(edges, labels, graph.is_directed()), notes)


def _read_table(file: str, weighted: bool) -> Reading[Edges]:
    require_table_size(file, EDGE_LIST_CELLS)
    text = TableText(file)
    separator = text.likely_separator()
    lines = list(text.lines(separator))
    rows = [_split_line(line) for line in lines if not line.is_comment]
    if not rows:
        raise InputError(f"{file}: lists no links")
    if lines[0].cells[0].lower().startswith("%%matrixmarket"):  # its first row is the size, and not a link
        raise InputError(
            f"{file}: is a matrix in the Matrix Market format; give it the suffix .mtx, and use the topology "
            "`mixing_matrix`, with `weighted: false` if it only marks the links"
        )

    notes: list[str] = []
    start = _first_link(rows)
    header, stated_workers = _read_heading(file, rows[:start], rows[-1], notes)
    if named_ends(header) is None:
        for first in {0, max(0, start - 1), start}:  # the labels of a matrix may have been taken for titles
            reject_adjacency_matrix(file, [row.cells for row in rows[first:]])

    rows = rows[start:]
    ends = endpoint_columns(header, len(rows[0].cells))
    pairs, labels = _pairs(file, rows, ends)
    highest = max(map(max, pairs))
    if stated_workers is not None and stated_workers != highest + 1:
        raise InputError(
            f"{file}: begins with the number of workers, {stated_workers}, but links workers 0 to {highest}"
        )

    weights: Sequence[float | None] = [None] * len(rows)
    if weighted:
        cells = [_weight_cell(file, row, header, ends, separator) for row in rows]
        weights = weights_in(cells, separator, lambda index: f"{file}, line {rows[index].number}: ", notes)
    edges = tuple(
        Edge(f"{file}, line {row.number}", *pair, weight)
        for row, pair, weight in zip(rows, pairs, weights, strict=True)
    )
    if not weighted:
        notes += _check_unused_columns(file, lines, header, rows, ends, has_names=bool(labels))

    statements = [line.cells for line in lines[:HEADER_SEARCH_LINES] if line.number < rows[0].number]
    if "type" in header:
        statements.append(rows[0].cells[header.index("type") :][:1])
    return Reading(Edges(edges, labels, _stated_direction(statements)), [*notes, *_loop_notes(edges)])


def _check_unused_columns(
    file: str, lines: list[Line], header: list[str], rows: list[Line], ends: tuple[int, int], has_names: bool
) -> list[str]:
    """Return a note if unweighted links have further columns. Raises InputError if these may list neighbours."""
    first_extra = max(ends) + 1
    longer = [row for row in rows if any(cell not in ("", "{}") for cell in row.cells[first_extra:])]
    if longer:
        mentions_weights = any("weight" in " ".join(line.cells).lower() for line in lines if line.is_comment)
        if not mentions_weights and len(header) < len(longer[0].cells):
            _reject_adjacency_list(file, rows, longer, has_names)
        return [f"{file}, line {longer[0].number}: columns after the two workers {UNUSED_WEIGHTS}"]

    if weight_column(header, ends) is not None:
        return [f"{file}: its weights {UNUSED_WEIGHTS}"]
    return []


def _stated_direction(lines: list[list[str]]) -> bool | None:
    """Return whether the first of these lines that mentions a direction says that links have one."""
    for cells in lines:
        if match := DIRECTION.search(" ".join(cells)):
            return match["directed"] is not None
    return None


def _first_link(rows: list[Line]) -> int:
    """Return the index of the first line below the titles, the header and the number of workers."""
    has_names = not any(_begins_with_numbers(row.cells) for row in rows)
    has_count = False
    for index, row in enumerate(rows[:-1]):
        if _is_count(row.cells) and not has_count:
            has_count = True
        elif _is_link(index, rows, has_names):
            return index
        elif named_ends(row.cells):
            return index + 1
    return len(rows) - 1


def _begins_with_numbers(cells: list[str]) -> bool:
    """Return whether the first two cells that are not empty are numbers. pandas writes `,0,1` for unnamed columns."""
    first = [cell for cell in cells if cell][:2]
    return cells[:3] != ["", "0", "1"] and len(first) == 2 and not any(math.isnan(number_or_nan(c)) for c in first)


def _is_link(index: int, rows: list[Line], has_names: bool) -> bool:
    """Return whether the row at `index` is a link, given that no row above it is.

    A line of names is a link if a later line has one of them, because the graph is otherwise not connected.
    """
    cells = [cell for cell in rows[index].cells if cell]
    if rows[index].cells[:3] == ["", "0", "1"] or not cells:
        return False
    if readings(cells[0]):
        return True
    if not has_names or len(cells) < 2 or _is_header(cells):
        return False
    if index > HEADER_SEARCH_LINES or not NODE_NAME.fullmatch(cells[0]):
        return True
    names = {cell for cell in cells if NODE_NAME.fullmatch(cell) and not readings(cell)}
    return any(names.intersection(row.cells[:3]) for row in rows[index + 1 :] if not _is_header(row.cells))


def _is_header(cells: list[str]) -> bool:
    """Return whether a line names the two ends of a link. `u` and `v` may be the names of nodes instead."""
    return named_ends([cell for cell in cells if len(cell) > 1]) is not None


def _read_heading(file: str, lines: list[Line], last_link: Line, notes: list[str]) -> tuple[list[str], int | None]:
    """Return the folded names in the last line of text above the links, and the stated number of workers, if any."""
    header: list[str] = []
    stated_workers = None
    for number, cells in lines:
        if _is_count(cells):
            stated_workers = int(cells[0])
            continue
        header = [fold_name(cell) for cell in cells]
        if _begins_with_numbers(last_link.cells):
            could_be_link = len(cells) == len(last_link.cells) and bool(readings(cells[-1]))
        else:
            could_be_link = any(cells[1:])
        if could_be_link and cells[0] and not named_ends(header):
            notes.append(f"{file}, line {number}: is read as a title, not as a link")
    return header, stated_workers


def _is_count(cells: list[str]) -> bool:
    """Return whether a line is a single integer: decentralizepy's files begin with the number of nodes."""
    return re.fullmatch(r"[0-9]{1,18}", cells[0]) is not None and not any(cells[1:])


def _weight_cell(file: str, row: Line, header: list[str], ends: tuple[int, int], separator: str) -> str:
    """Return the weight of a link: in networkx's `{'weight': 0.5}`, a named column, or the one after the workers."""
    rest = row.cells[max(ends) + 1 :]
    if stated := re.search(r"""weight['"]?\s*:\s*(?:np\.\w+\()?([^,\s)}]+)""", " ".join(rest)):
        return stated[1]
    column = weight_column(header, ends)
    if column is not None and any(row.cells[len(header) :]):  # the header does not describe this line
        column = None

    location = _quoted(file, row)
    if column is None and any(rest[1:]) and (header or separator == ","):
        raise InputError(f"{location}: has several columns that may be the weight; name one `weight` in a header")
    candidates = rest if column is None else row.cells[column:]
    if not candidates or not candidates[0]:
        raise InputError(f"{location}: has no weight after the two workers")
    return candidates[0]


def weight_column(header: list[str], ends: tuple[int, int]) -> int | None:
    """Return the index of the column whose folded name says that it has the weights, or None."""
    return next((column for column, name in enumerate(header) if name in WEIGHTS and column not in ends), None)


def _split_line(line: Line) -> Line:
    """Strip a trailing comment from a line. A line of two numbers may use a different separator than the file."""
    text = re.split(r"(?<=.)#", "\n".join(line.cells), flags=re.DOTALL)[0].rstrip()
    pair = re.fullmatch(r"(\d+)[,;\s]+(\d+)[,;]*", text)
    return Line(line.number, list(pair.groups()) if pair else text.split("\n"))


def endpoint_columns(header: list[str], width: int) -> tuple[int, int]:
    """Return the column indices of the two endpoints, given the folded names of the columns."""
    ends = named_ends(header)
    if ends is not None and len(header) >= width > max(ends):
        return ends

    if len(header) != width or width <= 2:
        return 0, 1
    first = 1 if header[0] in NUMBERING else 0
    candidates = [column for column in range(first, width) if header[column] not in ("weight", "weights")]
    if len(candidates) < 2:
        return first, first + 1
    return candidates[0], candidates[1]


def _pairs(file: str, rows: list[Line], ends: tuple[int, int]) -> Labelled[list[tuple[int, int]]]:
    """Return the two workers of each row. If no row has two numbers there, the nodes have names."""
    nodes = [[row.cells[column] for column in ends if column < len(row.cells)] for row in rows]
    if any(map(_begins_with_numbers, nodes)):
        return Labelled([_parse_pair(file, row, pair) for row, pair in zip(rows, nodes, strict=True)])

    for row, pair in zip(rows, nodes, strict=True):
        if len(pair) < 2 or not all(map(NODE_NAME.fullmatch, pair)) or _is_header(pair):
            raise InputError(f"{_quoted(file, row)}: must be the numbers or the names of two workers, as in 0,1")
    workers, labels = worker_numbers(node for pair in nodes for node in pair)
    return Labelled([(workers[i], workers[j]) for i, j in nodes], labels)


def _parse_pair(file: str, row: Line, pair: list[str]) -> tuple[int, int]:
    numbers = [number_or_nan(cell) for cell in pair]
    if len(numbers) < 2 or not all(map(RANK.holds, numbers)):
        raise InputError(f"{_quoted(file, row)}: must be the numbers of two workers, as in 0,1")
    return int(numbers[0]), int(numbers[1])


def _quoted(file: str, row: Line) -> str:
    return f"{file}, line {row.number}: {' '.join(row.cells)!r}"


def reject_adjacency_matrix(source: str, rows: Sequence[Sequence[str]]) -> None:
    """Raise InputError if the rows are those of a matrix, with or without labels, and not one link each."""
    if len(rows) < 3 or not len(rows) - 1 <= len(rows[-1]) <= len(rows) + 1:
        return

    side = [row[0] for row in rows]
    top = [cell for cell in rows[0] if cell][1 - len(rows) :]
    is_labelled = not readings(side[0]) and len(set(top)) == len(rows) - 1 and have_same_labels(top, side[1:])
    squares = [rows]
    if is_labelled:
        squares.append([row[1:] for row in rows[1:]])
    if is_numbering(rows[0]):
        squares.append(rows[1:])
    if is_numbering(side) or not any(map(readings, side)):
        squares.append([row[1:] for row in rows])

    has_fractions = _is_square(rows) and not as_integers(cell for row in rows for cell in row[:2])
    has_names = is_labelled and not as_integers(top) and all(map(is_weight, rows[-1][1:]))
    if has_fractions or has_names or any(map(_is_adjacency_matrix, squares)):
        raise InputError(
            f"{source}: looks like a matrix, not like a list of links; give it to the topology `mixing_matrix`, with "
            "`weighted: false` if it only marks the links, or else name the columns source and target in a header"
        )


def _is_square(rows: Sequence[Sequence[str]]) -> bool:
    """Return whether the rows are a square of numbers. Two rows of two numbers are taken for two links."""
    if len(rows) < 3 or any(len(row) != len(rows) for row in rows):
        return False
    return all(map(is_weight, {cell for row in rows for cell in row}))


def _is_adjacency_matrix(rows: Sequence[Sequence[str]]) -> bool:
    """Return whether the rows are a square that has only zeros and ones, or a diagonal of zeros."""
    if not _is_square(rows):
        return False
    is_binary = all(as_integer(cell) in (0, 1) for cell in {cell for row in rows for cell in row})
    return is_binary or all(as_integer(row[index]) == 0 for index, row in enumerate(rows))


def _reject_adjacency_list(file: str, rows: list[Line], longer: list[Line], has_names: bool) -> None:
    """Raise InputError if the file could be an adjacency list, in which the third column also holds workers.

    In an adjacency list, no two lines begin with the same worker.
    """
    thirds = {row.cells[2] for row in longer}
    are_weights = False
    if len(longer) == len(rows) > 1:
        sources_repeat = len({row.cells[0] for row in rows}) < len(rows)
        are_weights = len(thirds) == 1 or sources_repeat

    if has_names:
        is_doubtful = any(not readings(third) and not third.startswith("{") for third in thirds)
    else:
        is_doubtful = all(map(str.isdecimal, thirds)) and not are_weights
    if is_doubtful:
        raise InputError(
            f"{_quoted(file, longer[0])}: may be a link and its weight, or a worker and its neighbours; write one "
            "link in each line, or the header source,target,weight"
        )
