"""The length of a run that represents a log of step times."""

import numpy as np
import pytest

from gossim.decide.advice.run_length import rounds_for_log
from support.scenarios import scenario


def rounds(folder, logs, draws=False):
    file = folder / "log.csv"
    file.write_text("rank,seconds\n" + "".join(f"{n},{time}\n" for n, log in enumerate(logs) for time in log))
    source = {"distribution": "empirical", "file": str(file)} if draws else {"replay": str(file), "worker": "rank"}
    cluster = scenario(workers=len(logs), compute={"time_s": source | {"column": "seconds"}}).arms["arm"]
    return rounds_for_log(cluster, 321, seeds=3)


@pytest.mark.sample("0-50", "40-200", "-1-50", "-1-2000")
@pytest.mark.parametrize("length", [50, 200, 333, 2000])
@pytest.mark.parametrize("position", [0, 40, -1])
def test_a_stall_has_the_weight_that_it_has_in_the_log(tmp_path, length, position):
    logs = np.full((2, length), 0.2)
    logs[1, position] = 30
    count, notes = rounds(tmp_path, logs)
    assert np.resize(logs[1], count).mean() == pytest.approx(logs[1].mean())
    assert "may be off" not in str(notes)


def test_a_steady_log_needs_no_longer_run(tmp_path):
    assert rounds(tmp_path, [[0.2] * 1000, [0.3, 0.31] * 400]) == (321, [])


@pytest.mark.parametrize("draws", [False, True])
def test_a_remaining_error_is_reported(tmp_path, draws, monkeypatch):
    monkeypatch.setattr("gossim.decide.advice.run_length.MAX_STEPS", 2000)
    count, notes = rounds(tmp_path, [[0.2] * 1000, [0.2] * 999 + [90]], draws)
    assert count == 1000
    assert "may be off by about" in notes[-1]
