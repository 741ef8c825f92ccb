"""Figures drawn by other processes have the same pixels, and failures are reported."""

from __future__ import annotations

import shutil
from typing import Any

import pytest

import gossim
from gossim import Results, RunError
from support.background import drawn_early, drawn_in_the_background
from support.drawing import drawn, no_figures
from support.scenarios import scenario

ARMS = {name: {"algorithm": {"name": name}} for name in ("allreduce", "dpsgd")}


def pixels(run):
    return {path.name: path.read_bytes() for path in run.glob("figures/*.png")}


@pytest.fixture
def undrawn_run(tmp_path):
    with no_figures():
        gossim.run(scenario(arms=ARMS), out=tmp_path / "run")
    return tmp_path / "run"


@pytest.mark.slow
@pytest.mark.usefixtures("laid_out")
def test_the_same_pixels_as_in_this_process(undrawn_run, tmp_path):
    other = tmp_path / "other"
    with drawn():
        gossim.run(scenario(arms=ARMS), out=other)
    written = drawn_in_the_background(undrawn_run)
    assert pixels(undrawn_run) == pixels(other)
    assert len(list((undrawn_run / "figures").iterdir())) == len(written)
    assert Results.open(undrawn_run).manifest["figures_drawn"]


@pytest.mark.system
def test_figures_that_cannot_be_written_are_recorded_in_the_manifest(undrawn_run):
    shutil.rmtree(undrawn_run / "figures")
    (undrawn_run / "figures").write_text("in the way")
    with pytest.raises(RunError, match="no figures could be written"):
        drawn_in_the_background(undrawn_run)
    assert Results.open(undrawn_run).manifest["failed_in"] == "figures"
    (undrawn_run / "figures").unlink()
    (undrawn_run / "figures").mkdir()
    drawn_in_the_background(undrawn_run)
    assert Results.open(undrawn_run).manifest["status"] == "complete"
    assert Results.open(undrawn_run).manifest["error"] is None


@pytest.mark.slow
@pytest.mark.draws
def test_figures_are_drawn_here_if_the_drawing_process_dies(undrawn_run):
    assert drawn_in_the_background(undrawn_run, 1, killed=True)
    assert Results.open(undrawn_run).manifest["figures_drawn"]


@pytest.mark.parametrize(("near_s", "reported"), [(0.0, True), (1e9, False)])
def test_the_first_seed_of_all_arms_is_reported_unless_the_end_is_near(near_s, reported, tmp_path, pretend):
    pretend.limits(near_the_end_s=near_s)
    seen = drawn_early(scenario(arms=ARMS, repeats=3), tmp_path / "run")
    assert len(seen) == reported
    for results in seen:
        ended: list[Any] = [(entry["arm"], entry["seed"]) for entry in results.manifest["runs"]]
        assert ended == [(arm, 0) for arm in ARMS]
        assert set(results.probes["arm"]) == set(ARMS)
        assert not results.manifest["figures_drawn"]
