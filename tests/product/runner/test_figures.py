"""Figures that several processes draw are those of one, and failures are reported."""

from __future__ import annotations

import pytest

import gossim
from gossim import Results
from support.commands import GOSSIM
from support.processes import ran
from support.scenarios import scenario


@pytest.mark.slow
def test_parallel_drawing_gives_the_same_pixels_or_a_clear_error(tmp_path):
    (tmp_path / "s.yaml").write_text(scenario().to_yaml())
    gossim.run(tmp_path / "s.yaml", tmp_path / "2", figures=False)
    in_the_way = tmp_path / "2" / "figures" / "loss.png"
    in_the_way.mkdir()
    assert (
        "no figures could be written" in ran([*GOSSIM, "run", "s.yaml", "--out", "2", "--jobs", "2"], tmp_path).stderr
    )
    assert Results.open(tmp_path / "2").manifest["failed_in"] == "figures"
    in_the_way.rmdir()
    for jobs in "12":
        assert ran([*GOSSIM, "run", "s.yaml", "--out", jobs, "--jobs", jobs], tmp_path).returncode == 0
    one, two = ({path.name: path.read_bytes() for path in (tmp_path / jobs).glob("figures/*.png")} for jobs in "12")
    assert one == two != {}
    assert Results.open(tmp_path / "2").manifest["status"] == "complete"
