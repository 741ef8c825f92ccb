"""A finished sweep is repeated from the stored analysis of its points, and gives the same answer."""

from __future__ import annotations

from pathlib import Path

import pytest

import gossim

SCENARIO = {
    "workers": 4,
    "repeats": 2,
    "until": {"time_s": 2},
    "target": {"test_accuracy": 0.5},
    "problem": {"model": "logistic", "data": {"name": "digits", "partition": {"name": "classes", "per_worker": 3}}},
    "optimizer": {"learning_rate": 0.3},
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [3], "factor": 10}]},
    "faults": [{"name": "crash", "workers": [0], "at_s": 1}],
    "arms": ["gosgd_push"],
}


def sweep(**changes):
    return gossim.sweep(SCENARIO | changes, {"optimizer.learning_rate": [1e-9, 0.3]}, "out", jobs=1, quiet=True)


def test_no_point_is_analysed_again(folder, monkeypatch):
    first = sweep()
    monkeypatch.setattr("gossim.runner.stored.point_analysis.measure_run", None)
    again = sweep()
    assert str(again) == str(first)
    assert again.table.equals(first.table)
    assert repr(again.diagnostics) == repr(first.diagnostics)
    assert any(arms["gosgd_push"].findings for arms in first.diagnostics.values())


@pytest.mark.system
@pytest.mark.parametrize("content", ["", "[]", '{"of": 1}'])
def test_a_damaged_analysis_is_found_again(content, folder):
    first = sweep()
    for file in Path("out/analysed").iterdir():
        file.write_text(content)
    assert str(sweep()) == str(first)


def test_the_second_argument_is_not_the_directory():
    with pytest.raises(gossim.InputError, match="over = folder: .* write out="):
        gossim.sweep(SCENARIO, "folder")


@pytest.mark.system
@pytest.mark.parametrize("values", [None, True])
def test_the_tables_of_a_point_do_not_depend_on_the_other_points(folder, values):
    scenario = {key: SCENARIO[key] for key in ("workers", "optimizer")} | {
        "until": {"time_s": 5},
        "problem": {"model": "logistic", "data": "digits"},
        "compute": {"time_s": 0.1},
        "probe": {"values": values},
        "arms": ["allreduce", "adpsgd"],
    }

    def points_with_values(*latencies_s):
        gossim.sweep(scenario, {"network.latency_s": list(latencies_s)}, "out", jobs=1, quiet=True, figures=False)
        return len(list(Path("out").glob("points/*/parameters.parquet")))

    assert points_with_values(0.01) == (1 if values else 0)
    assert points_with_values(0.01, 0.02, 0.03, 0.04) == (4 if values else 0)
