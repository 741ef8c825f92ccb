"""What nodes log reaches the table `logs`, summaries, sweeps, figures and the report."""

from __future__ import annotations

import dataclasses
import math
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest

import gossim
from gossim import Results, Scenario
from support.drawing import figure_of
from support.interrupted import Stopped, table_bytes
from support.scenarios import scenario

pytestmark = pytest.mark.system

TEXT = "=cmd $x^$ <b>"


class Logging(gossim.Algorithm):
    """Take local steps, and log the norm of the parameters and a count after each."""

    def worker(self, w):
        count = 0
        while True:
            w.step((yield from w.compute_gradient()))
            count += 1
            w.log("norm", w.x.norm())
            w.log(TEXT, count * (w.index + 1))


def logging(**sections: Any) -> Scenario:
    """Return ten steps of each worker, with a probe after each."""
    timing = {"compute": {"time_s": 1}, "probe": {"every_s": 1}, "until": {"time_s": 10}}
    return scenario(algorithm=Logging, **timing | sections)


def with_logs(*rows: tuple[float, int, str, float]) -> Results:
    """Return a run of 4 s with these rows of `time_s`, `worker`, `name` and `value`."""
    results = gossim.run(scenario(until={"time_s": 4}, probe={"every_s": 4}), gradients=False)
    logs = pd.DataFrame(rows, columns=["time_s", "worker", "name", "value"]).assign(arm="arm", seed=0)
    return dataclasses.replace(results, logs=logs)


def test_means_are_over_the_latest_value_of_each_node() -> None:
    server = 4
    results = with_logs(
        (1.0, 0, "a", 10.0),
        (1.0, 0, "a", 2.0),
        (1.5, 1, "a_se", 1.0),
        (2.0, server, "a", 6.0),
        (2.5, 2, "a_se", math.nan),
        (3.0, 0, "a", -8.0),
        (3.0, 0, "unknown", math.nan),
    )
    summary = results.summary().loc["arm"]
    assert summary["logged_a_last"] == -1
    assert math.isnan(summary["logged_a_se_last"])
    figure = figure_of(results, "logs")
    assert [axes.get_ylabel() for axes in figure.axes] == ["a", "a_se"]
    assert figure.axes[0].get_lines()[0].get_xydata().tolist() == [[1, 2], [2, 4], [3, -1], [4, -1]]


def test_logs_are_stored_and_agree_with_the_values(tmp_path: Path) -> None:
    logs = gossim.run(logging(), out=tmp_path).logs
    results = Results.open(tmp_path)
    assert list(logs) == ["arm", "seed", "time_s", "worker", "name", "value"]
    pd.testing.assert_frame_equal(results.logs, logs)
    norms = logs[logs["name"] == "norm"].pivot(index="time_s", columns="worker", values="value")
    np.testing.assert_allclose(norms, np.linalg.norm(results.values()[1:], axis=2), rtol=1e-12)
    assert results.summary().loc["arm", f"logged_{TEXT}_last"] == 10 * 2.5


def test_a_run_that_logs_nothing_has_no_file_and_no_figure(tmp_path: Path) -> None:
    results = gossim.run(scenario(), out=tmp_path)
    assert list(results.logs) == ["arm", "seed", "time_s", "worker", "name", "value"]
    assert not (tmp_path / "logs.parquet").exists()
    for name in ("logs", "measures", "values"):
        with pytest.raises(KeyError):
            figure_of(results, name)


@pytest.mark.slow
def test_logs_survive_an_interruption(tmp_path: Path, pretend: Any) -> None:
    pretend.limits(rows_of_a_piece=32)
    pretend.checkpoints_after(gradients=8)
    whole = gossim.run(logging(repeats=2), out=tmp_path / "whole")
    with pytest.raises(KeyboardInterrupt):
        gossim.run(logging(repeats=2), out=tmp_path / "cut", progress=Stopped(1, 6.0), checkpoint_every_s=0.0)
    resumed = gossim.run(logging(repeats=2), out=tmp_path / "cut")
    assert table_bytes(tmp_path / "cut") == table_bytes(tmp_path / "whole")
    pd.testing.assert_frame_equal(resumed.summary(), whole.summary())
    assert len(resumed.logs) == 2 * 10 * 4 * 2


@pytest.mark.slow
def test_a_sweep_summarizes_the_logs_of_each_point(tmp_path: Path) -> None:
    for _ in ("computed", "read from the directory"):
        swept = gossim.sweep(logging(), {"workers": [2, 3]}, tmp_path, jobs=1)
        assert swept.table[f"logged_{TEXT}_last"].tolist() == [10 * 1.5, 10 * 2]
    assert swept.plot()["log_1"].axes[0].get_lines()[0].get_ydata().tolist() == [15, 20]
    assert Results.open(tmp_path / "points" / swept.sweep.points[1].name).logs["worker"].max() == 2


@pytest.mark.slow
def test_a_name_stays_text_in_figures_and_pages(tmp_path: Path) -> None:
    results = gossim.run(logging(), gradients=False)
    figure = figure_of(results, "logs")
    figure.savefig(tmp_path / "figure.png")
    assert [axes.get_ylabel() for axes in figure.axes] == [TEXT.replace("$", r"\$")]  # the norm is unknown
    results.report(tmp_path / "report.html")
    page = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert TEXT not in page
    assert "=cmd $x^$ &lt;b&gt; vs simulated time" in page
