"""A table is the same, in whatever pieces it is cut and written."""

from __future__ import annotations

from pathlib import Path

import pandas as pd
import pytest

import gossim
from gossim.tables import parquet
from gossim.tables.pieces import cut
from gossim.tables.stored_table import with_all_columns
from support.registry import TABLES
from support.scenarios import scenario


def test_a_cut_table_is_the_same_table() -> None:
    frame = pd.DataFrame({"number": range(10)})
    parts = [frame[:3], frame[3:3], frame[3:9], frame[9:]]
    for rows, lengths in ((4, [4, 4, 2]), (5, [5, 5]), (100, [10])):
        pieces = list(cut(parts, rows))
        assert [len(piece) for piece in pieces] == lengths
        pd.testing.assert_frame_equal(pd.concat(pieces, ignore_index=True), frame)
    assert [len(piece) for piece in cut([frame[:0], frame[:0]], 4)] == [0]


@pytest.mark.parametrize("rows", [0, 48])
def test_a_short_table_has_the_bytes_that_pandas_writes(rows: int, tmp_path: Path) -> None:
    run = gossim.run(scenario(probe={"every_s": 0.1, "layers": True, "gradient_gap": True}))
    for name in TABLES:
        frame = getattr(run, name).head(rows)
        parquet.write_table([frame], tmp_path / "ours", 3)
        frame.attrs = {parquet.MARK: 3}
        frame.to_parquet(tmp_path / "pandas", index=False)
        assert (tmp_path / "ours").read_bytes() == (tmp_path / "pandas").read_bytes()


@pytest.mark.parametrize("rows", [0, 3])
def test_strings_may_be_stored_as_objects_as_in_pandas_2(rows, tmp_path):
    probes = gossim.run(scenario()).probes.head(rows)
    parquet.write_table([with_all_columns("probes", probes.astype({"arm": object}))], tmp_path / "probes", 1)
    pd.testing.assert_frame_equal(parquet.read_table("probes", tmp_path / "probes")[0], probes)
