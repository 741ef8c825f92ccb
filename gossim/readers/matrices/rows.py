"""A matrix of latencies or bandwidths that a scenario writes out as a list of rows."""

from __future__ import annotations

from functools import cached_property
from typing import Annotated, Any

from pydantic import AfterValidator, Discriminator, Tag

from ...base.errors import InputError
from ...base.limits import LINK_MATRIX_CELLS
from ...base.validation.fields import AS_TUPLE, FileName, Quantity
from ...base.validation.quantities import in_unit
from ...base.validation.unit_names import UNITS, unit_key
from ..from_file import Reading
from ..text.numerals import POSITIVE, SECONDS, require
from .matrix import Matrix, MatrixChoices, assumed_unit, matrix_name, mirrors_zeros, read_matrix
from .triangles import mirrored, zero_half


class Rows(tuple[tuple[float | str | None, ...], ...]):
    """The cells, as they are written."""

    @cached_property
    def readings(self) -> dict[tuple[str, MatrixChoices], Reading[Matrix]]:
        """What `read_source` has returned. It is called for every link."""
        return {}


Cell = Annotated[
    Annotated[Quantity | None, Tag("a number")] | Annotated[str, Tag("a quantity")],
    Discriminator(lambda value: "a quantity" if isinstance(value, str) else "a number"),
]
Row = Annotated[tuple[Cell, ...], AS_TUPLE]
MatrixSource = Annotated[
    Annotated[FileName, Tag("a file")] | Annotated[tuple[Row, ...], AS_TUPLE, AfterValidator(Rows), Tag("some rows")],
    Discriminator(lambda value: "some rows" if isinstance(value, list | tuple) else "a file"),
]


def source_name(source: Any, base_unit: str) -> str:
    """Return what messages call a `MatrixSource`."""
    if isinstance(source, str):
        return matrix_name(source, base_unit)
    return "the matrix of latencies" if base_unit == "s" else "the matrix of bandwidths"


def read_source(source: Any, base_unit: str, choices: MatrixChoices) -> Reading[Matrix]:
    """Read a `MatrixSource`, and convert it to the base unit. Raises InputError."""
    if isinstance(source, str):
        return read_matrix(source, base_unit, choices)
    if (base_unit, choices) not in source.readings:
        source.readings[base_unit, choices] = _read_rows(source, base_unit, choices)
    reading: Reading[Matrix] = source.readings[base_unit, choices]
    return reading


def _read_rows(rows: Rows, base_unit: str, choices: MatrixChoices) -> Reading[Matrix]:
    name = source_name(rows, base_unit)
    size = len(rows)
    LINK_MATRIX_CELLS.require(size * size, name)
    if not rows or any(len(row) != size for row in rows):
        raise InputError(f"{name}: must be square, with one row and one column for each worker")

    links = [(sender, receiver) for sender in range(size) for receiver in range(size) if sender != receiver]
    cells = [rows[sender][receiver] for sender, receiver in links]

    def where(index: int) -> str:
        return f"{name}, from worker {links[index][0]} to worker {links[index][1]}: "

    notes: list[str] = []
    plain = [cell for cell in cells if isinstance(cell, float)]
    unit = unit_key(choices.unit) if choices.unit else None
    unit = unit or assumed_unit(name, "", [], plain, base_unit, notes, choices.format_hint)

    numbers = []
    for index, cell in enumerate(cells):
        try:
            numbers.append(_in_base_unit(cell, unit, base_unit))
        except InputError as error:
            raise InputError(f"{where(index)}{error}") from None

    half = zero_half(numbers, size)
    if half and mirrors_zeros(name, half, base_unit, choices, notes):
        numbers = mirrored(numbers, size)
    require(SECONDS if base_unit == "s" else POSITIVE, numbers, list(map(str, cells)), where)

    by_link = dict(zip(links, numbers, strict=True))
    values = tuple(tuple(by_link.get((i, j), 0.0) for j in range(size)) for i in range(size))
    return Reading(Matrix(values, lines=list(range(1, size + 1)), is_triangle=bool(half)), notes)


def _in_base_unit(cell: float | str | None, unit: str, base_unit: str) -> float:
    """Convert a number in the `unit` of its matrix, or a text with its own unit."""
    if isinstance(cell, float):
        return cell * UNITS[unit].factor
    number = in_unit(cell, base_unit)
    if not isinstance(number, float):
        raise InputError("must be a number, with or without a unit")
    return number
