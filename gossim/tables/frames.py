"""Build the result tables as pandas DataFrames with the correct types, and export them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from ..base.files.atomic import atomic_path
from ..base.files.guards import path_errors
from .columns import DERIVED, SCORED, TABLES, Column, columns_of
from .probe_rows import Columns

STRING_DTYPE = pd.Series([""]).dtype
"""The dtype of string columns: `str` in pandas 3, `object` in pandas 2."""


def table(name: str, rows: Iterable[Mapping[str, Any]]) -> pd.DataFrame:
    """Build the table `name` from rows, with the columns that `columns_of` returns."""
    listed = list(rows)
    if not listed:
        return _empty_frame(name).copy()
    present = dict.fromkeys(key for row in listed for key in row) if name in SCORED else ()
    columns = columns_of(name, present)
    return _typed_frame(columns, {column.name: [row.get(column.name) for row in listed] for column in columns})


def from_columns(name: str, columns: Mapping[str, list[Any]], constants: Mapping[str, Any]) -> pd.DataFrame:
    """Build the table `name` from `columns`, plus `constants`, which have the same value in every row."""
    count = len(next(iter(columns.values())))
    return (
        _typed_frame(TABLES[name], {**columns, **{key: [value] * count for key, value in constants.items()}})
        if count
        else table(name, [])
    )


@cache
def _empty_frame(name: str) -> pd.DataFrame:
    return _typed_frame(TABLES[name], {column.name: [] for column in TABLES[name]})


def column_names(name: str, metrics: Sequence[str]) -> list[str]:
    """Return the fixed columns of a table, followed by those of the `metrics` that are not among them."""
    return list(dict.fromkeys([*(column.name for column in TABLES[name]), *metrics]))


def with_metrics(probes: pd.DataFrame, metrics: Sequence[str], name: str = "probes") -> pd.DataFrame:
    """Return a table with its fixed columns followed by exactly these `metrics`. Those that it lacks are empty."""
    columns = column_names(name, metrics)
    return probes if list(probes) == columns else probes.reindex(columns=columns)


def stack_columns(name: str, parts: Sequence[Columns]) -> pd.DataFrame:
    """Build the table `name` by concatenating `parts`, each of which is stored by column."""
    if not parts:
        return table(name, [])
    sizes = [max(len(column) for column in part.values() if isinstance(column, np.ndarray)) for part in parts]

    def stacked(column: Column) -> np.ndarray:
        # A NumPy string array would take four bytes per character in every row.
        dtype = object if column.dtype == "str" else None
        values = [part[column.name] for part in parts]
        if np.ndim(values[0]) == 0:  # one value for all rows of a part
            return np.repeat(np.array(values, dtype=dtype), sizes)
        return np.concatenate(values)

    return _typed_frame(TABLES[name], {column.name: stacked(column) for column in TABLES[name]})


def concat_tables(name: str, parts: Sequence[pd.DataFrame]) -> pd.DataFrame:
    """Concatenate several parts of the table `name`."""
    filled = [part for part in parts if len(part)] or parts[:1]
    if len(filled) < 2:
        return filled[0] if filled else table(name, [])
    return pd.concat(filled, ignore_index=True)


def with_types(name: str, frame: pd.DataFrame) -> pd.DataFrame:
    """Return `frame` with its columns in the order and with the types of `columns_of` or `DERIVED`."""
    columns = DERIVED[name] if name in DERIVED else columns_of(name, frame.columns)
    return _typed_frame(columns, frame)


def _typed_frame(columns: Sequence[Column], values: Mapping[str, Any] | pd.DataFrame) -> pd.DataFrame:
    """Build a DataFrame with these columns, each converted to its dtype.

    On small tables, `DataFrame.astype` would take ten times as long.
    """

    def typed(column: Column) -> Any:
        data = values[column.name]
        if column.dtype == "float64":
            return np.asarray(data, dtype=np.float64)  # None becomes NaN
        if column.dtype == "Int64" and isinstance(data, list):  # five times as fast as pandas
            missing = np.array([value is None for value in data], dtype=bool)
            return pd.arrays.IntegerArray(np.array([value or 0 for value in data], dtype=np.int64), missing)
        if column.dtype == "str":
            return pd.array(data, dtype=STRING_DTYPE)
        if column.dtype == "bytes":
            return np.asarray(data, dtype=object)
        if column.dtype != "int64":
            return pd.array(data, dtype=column.dtype)
        numbers = np.asarray(data)
        return numbers if numbers.dtype == np.int64 else pd.Series(data, dtype="int64").array

    return pd.DataFrame({column.name: typed(column) for column in columns})


def write_frames(frames: Iterable[pd.DataFrame], path: Path) -> None:
    """Concatenate `frames` and write them to a .csv or .parquet file.

    In a .csv file, a string that a spreadsheet would interpret as a formula is prefixed with ', because a formula can
    run a program.
    """
    combined = pd.concat(list(frames), ignore_index=True)
    with path_errors(path, "written"), atomic_path(path) as temporary:
        if path.suffix == ".csv":
            escape_formulas(combined).to_csv(temporary, index=False, lineterminator="\n")
        else:
            combined.to_parquet(temporary, engine="pyarrow", index=False)


FORMULA_PREFIXES = ("=", "+", "-", "@", "\t", "\r")
"""The characters that start a formula in a spreadsheet."""


def escaped(cell: Any) -> Any:
    """Return a cell of a CSV file, with ' prefixed if it is a string that starts like a formula."""
    return f"'{cell}" if isinstance(cell, str) and cell.startswith(FORMULA_PREFIXES) else cell


def escape_formulas(frame: pd.DataFrame) -> pd.DataFrame:
    """Return `frame` with its strings and headings `escaped`. Numbers are unchanged."""
    strings = frame.select_dtypes(exclude=["number", "bool"])
    quoted = strings.map(escaped)
    return frame.assign(**{str(name): quoted[name] for name in strings}).rename(columns=escaped)
