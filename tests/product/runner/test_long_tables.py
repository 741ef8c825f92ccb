"""Tables that are longer than what is kept in memory have the same bytes and values, also after interruptions."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pandas as pd
import pytest

import gossim
from gossim import InputError, Results, Scenario
from support.interrupted import Stopped, table_bytes
from support.registry import TABLES
from support.runs import is_on_the_disk
from support.scenarios import scenario

ROWS = 48
"""In a piece, in place of some thousand: some five probes of four workers, with their gaps and layers."""


@pytest.fixture(autouse=True)
def short_pieces(pretend):
    pretend.checkpoints_after(gradients=16)
    pretend.limits(rows_of_a_piece=ROWS, rows_in_memory=2 * ROWS, steps_to_share=10**9)
    pretend.processes_are_forked()


def asked(**sections: Any) -> Scenario:
    probe = {"every_s": 0.1, "layers": True, "gradient_gap": True}
    return scenario(**{"until": {"gradient_steps": 100}, "probe": probe, "repeats": 2, **sections})


def require_the_same(results: gossim.Results, other: gossim.Results) -> None:
    for name in TABLES:
        pd.testing.assert_frame_equal(getattr(results, name), getattr(other, name), check_exact=True)


@pytest.mark.system
def test_long_tables_stay_on_disk_with_the_same_content(tmp_path: Path, pretend) -> None:
    run = gossim.run(asked(), out=tmp_path / "run")
    assert is_on_the_disk(run, "workers")
    opened = Results.open(tmp_path / "run")
    assert is_on_the_disk(opened, "workers")
    pd.testing.assert_frame_equal(run.summary(), opened.summary())
    for name in ("probes", "workers"):
        assert is_on_the_disk(opened, name), "the summary reads it piece by piece"
    gossim.run(asked(), out=tmp_path / "jobs", jobs=2)
    assert table_bytes(tmp_path / "run") == table_bytes(tmp_path / "jobs")
    in_memory = gossim.run(asked())
    pretend.undo()
    whole = gossim.run(asked(), out=tmp_path / "whole")
    assert not is_on_the_disk(whole, "workers")
    pd.testing.assert_frame_equal(run.summary(), whole.summary(), check_exact=True)
    for same in (run, opened, in_memory, Results.open(tmp_path / "run")):
        require_the_same(same, whole)


@pytest.mark.system
def test_an_interrupted_run_resumes_to_identical_tables(tmp_path: Path) -> None:
    gossim.run(asked(), out=tmp_path / "whole")
    out, found = tmp_path / "cut", []
    for ended, time_s in ((0, 0.5), (0, 1.1), (0, 2.0), (1, 1.5)):  # ended: since it was begun again
        with pytest.raises(KeyboardInterrupt):
            gossim.run(asked(), out=out, progress=Stopped(ended, time_s), checkpoint_every_s=0.0)
        found.append(len(list(out.glob("unfinished/*rows*"))))
        assert not Results.open(out).workers.duplicated(["arm", "seed", "time_s", "worker"]).any()
    assert found[-1] > found[1] > 0
    gossim.run(asked(), out=out, checkpoint_every_s=0.0)
    assert table_bytes(out) == table_bytes(tmp_path / "whole")
    assert not (out / "unfinished").exists()


@pytest.mark.system
@pytest.mark.sample("under way")
@pytest.mark.parametrize("of", ["under way", "ended"])
def test_a_missing_piece_is_recomputed(of: str, tmp_path: Path) -> None:
    gossim.run(asked(), out=tmp_path / "whole")
    out = tmp_path / "cut"
    with pytest.raises(KeyboardInterrupt):
        gossim.run(asked(), out=out, progress=Stopped(int(of == "ended"), 2.0), checkpoint_every_s=0.0)
    pieces = sorted(out.glob("unfinished/0-0-rows-*"))
    pieces[0].write_bytes(pieces[0].read_bytes()[:-100])
    gossim.run(asked(), out=out)
    assert table_bytes(out) == table_bytes(tmp_path / "whole")


@pytest.mark.system
def test_results_belong_to_the_run_that_was_opened(tmp_path: Path) -> None:
    gossim.run(asked(), out=tmp_path)
    opened, before = Results.open(tmp_path), Results.open(tmp_path).workers
    gossim.run(asked(seed=7), out=tmp_path, force=True)
    pd.testing.assert_frame_equal(opened.workers, before)
    assert set(opened.workers["seed"]) == {0, 1}


@pytest.mark.system
def test_a_long_table_with_a_row_twice_is_rejected(tmp_path: Path) -> None:
    gossim.run(asked(), out=tmp_path)
    path = tmp_path / "workers.parquet"
    workers = pd.read_parquet(path)
    workers.iloc[::-1].to_parquet(path, index=False)  # in whatever order
    assert len(Results.open(tmp_path).workers) == len(workers)
    workers.loc[ROWS] = workers.loc[ROWS - 1]
    workers.to_parquet(path, index=False)
    with pytest.raises(InputError, match="two rows for the same worker at the same time"):
        Results.open(tmp_path)
