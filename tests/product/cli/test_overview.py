"""One command from end to end: `gossim run` prints its table, stores it, and draws the figure to open first."""

from __future__ import annotations

import matplotlib.image
import pytest

import gossim
from support.commands import gossim_command
from support.drawing import only


@pytest.mark.draws
def test_a_run_trains_prints_its_table_and_draws_its_overview(tmp_path):
    with only("overview"):
        done = gossim_command(
            "run", "straggler", "--set=until.time_s=10", "--set=repeats=1", "--jobs=1", "--out", tmp_path
        )
    assert done.returncode == 0, done.stderr
    summary = gossim.Results.open(tmp_path).summary()
    assert all(f"\n{arm} " in done.stdout for arm in summary.index)
    assert summary.loc["gosgd_push", "test_accuracy"] > 0.7  # guessing gives 0.1
    assert f"Figure: {tmp_path / 'figures' / 'overview.png'}" in done.stdout
    assert matplotlib.image.imread(tmp_path / "figures" / "overview.png")[..., :3].std() > 0.05
