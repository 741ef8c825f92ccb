"""Split tables into pieces and write them piece by piece, so that a table may be larger than memory."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from functools import lru_cache
from io import BytesIO
from pathlib import Path
from typing import Any, BinaryIO

import pandas as pd
import pyarrow as pa

from .columns import BINARY
from .frames import concat_tables

PIECE_ROWS = 2**15
"""The number of rows in a piece, which is also the size of a Parquet row group."""


def cut(frames: Iterable[pd.DataFrame], rows: int | None = None) -> Iterator[pd.DataFrame]:
    """Regroup the rows of `frames` into pieces of `rows` rows (default: `PIECE_ROWS`).

    The last piece may be shorter. If there are no rows, one empty piece is yielded.
    """
    max_rows = rows or PIECE_ROWS
    pending: list[pd.DataFrame] = []
    count = 0
    pieces = 0

    for frame in frames:
        while count + len(frame) >= max_rows:
            yield concat_tables("", [*pending, frame.iloc[: max_rows - count]])
            frame = frame.iloc[max_rows - count :]
            pending = []
            count = 0
            pieces += 1
        pending.append(frame)
        count += len(frame)

    if count or not pieces:
        yield concat_tables("", pending)


def write_pieces(frames: Iterable[pd.DataFrame], path: Path | BinaryIO, attributes: dict[str, Any]) -> None:
    """Write the rows of `frames` to one Parquet file, in row groups of up to `PIECE_ROWS` rows.

    A file with a single row group is identical to the one that `pandas.DataFrame.to_parquet` writes.

    Args:
        frames: One or more DataFrames with the same columns.
        path: The file to write.
        attributes: The `DataFrame.attrs` to store with the table.
    """
    import pyarrow.parquet as pq

    writer: pq.ParquetWriter | None = None
    try:
        for piece in cut(frames):
            if piece.empty:
                content = _without_rows(tuple(piece.dtypes.items()), json.dumps(attributes))
                path.write_bytes(content) if isinstance(path, Path) else path.write(content)
                return
            table = _to_arrow(piece, attributes)
            writer = writer or pq.ParquetWriter(path, table.schema, compression="snappy")
            writer.write_table(table)
    finally:
        if writer:
            writer.close()


def _to_arrow(frame: pd.DataFrame, attributes: dict[str, Any]) -> pa.Table:
    import pyarrow as pa

    schema = _arrow_schema(tuple(frame.dtypes.items()), json.dumps(attributes))
    columns = [pa.array(column.values, schema.field(name).type, from_pandas=True) for name, column in frame.items()]
    return pa.Table.from_arrays(columns, schema=schema)


@lru_cache(maxsize=64)
def _arrow_schema(dtypes: tuple[tuple[Any, Any], ...], attributes: str) -> pa.Schema:
    """Return the Arrow schema that pandas derives from these dtypes.

    It is cached, because deriving it takes longer than writing a small table.
    """
    import pyarrow as pa

    empty = pd.DataFrame({name: pd.Series(dtype=dtype) for name, dtype in dtypes})
    empty.attrs = json.loads(attributes)
    schema = pa.Schema.from_pandas(empty, preserve_index=False)
    if pa.null() in schema.types:  # an empty column of objects does not reveal its type: bytes, or strings in pandas 2
        of_objects = {field.name: pa.large_binary() if field.name in BINARY else pa.large_string() for field in schema}
        fields = [field.with_type(of_objects[field.name]) if field.type == pa.null() else field for field in schema]
        schema = pa.Table.from_pandas(empty, pa.schema(fields), preserve_index=False).schema
    return schema.with_metadata({**schema.metadata, "PANDAS_ATTRS": attributes})


@lru_cache(maxsize=64)
def _without_rows(dtypes: tuple[tuple[Any, Any], ...], attributes: str) -> bytes:
    """Return the bytes of a Parquet file with these columns and no rows."""
    import pyarrow.parquet as pq

    content = BytesIO()
    schema = _arrow_schema(dtypes, attributes)
    with pq.ParquetWriter(content, schema, compression="snappy") as writer:
        writer.write_table(schema.empty_table())
    return content.getvalue()
