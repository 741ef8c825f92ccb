"""The functions of `probe.measures` see the workers' parameters, reach every table, and change nothing else."""

from __future__ import annotations

import inspect
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest
import torch

import gossim
from gossim import InputError, Results, RunError, Scenario, ScenarioError
from support import measures
from support.drawing import figure_of
from support.runs import hashes_of, tune
from support.scenarios import scenario

SPREAD = "support.measures:spread"
TEXT = "=cmd $x^$ <b>"


def measuring(functions: Any, **sections: Any) -> Scenario:
    return scenario(probe={"every_s": 0.25, "measures": functions}, **sections)


def test_measures_are_functions_of_the_values_and_change_no_other_number(tmp_path: Path) -> None:
    faults = [{"name": "crash", "workers": [1], "at_s": 0.6}]
    functions = {"spread": measures.spread, "worker": measures.active_sum, "alpha": measures.noisy}
    state = torch.get_rng_state()
    gossim.run(measuring(functions, faults=faults), out=tmp_path)
    assert torch.equal(state, torch.get_rng_state())
    results = Results.open(tmp_path)
    probes = results.probes
    values = results.values()
    is_active = results.workers["distance"].notna().to_numpy().reshape(-1, 4)
    assert not is_active.all()
    np.testing.assert_array_equal(probes["spread"], np.ptp(values[:, :, 0], axis=1))
    np.testing.assert_allclose(probes["worker"], (values.sum(axis=2) * is_active).sum(axis=1))
    assert (probes["alpha"] - values.sum(axis=(1, 2))).round(9).is_unique
    assert results.summary().loc["arm", "spread"] == probes["spread"].iloc[-1]
    plain = gossim.run(scenario(faults=faults))
    pd.testing.assert_frame_equal(probes.drop(columns=list(functions)), plain.probes, check_exact=True)
    np.testing.assert_array_equal(values, plain.values())


def test_all_forms_give_the_same_scenario() -> None:
    expected = measuring({"spread": SPREAD})
    for form in (SPREAD, measures.spread, [SPREAD], [measures.spread], {"spread": measures.spread}):
        assert measuring(form) == expected
    assert scenario().override({"probe.measures.spread": measures.spread}) == expected
    assert expected.own_code() == [SPREAD]
    assert "support/measures.py" in hashes_of(expected)
    arms = {"none": {"algorithm": {"name": "sgd"}, "probe": {"measures": []}}, "one": {"algorithm": {"name": "sgd"}}}
    resolved = gossim.load(measuring({"spread": SPREAD}, arms=arms).to_data())
    assert [len(arm.probe.measures) for arm in resolved.arms.values()] == [0, 1]


@pytest.mark.parametrize(
    ("functions", "message"),
    [
        ({"a.b": SPREAD}, "no dot"),
        ({"workers": SPREAD}, "is a key of the scenario"),
        ([SPREAD, "other:spread"], "two measures named 'spread'"),
        ({"a": "spread"}, "must be package.module:function"),
        (3, "must be a mapping such as"),
        ([lambda x: 0], "a lambda needs a name"),
    ],
)
def test_invalid_measures_are_rejected(functions: Any, message: str) -> None:
    with pytest.raises(InputError, match=message):
        measuring(functions)


def projection(direction: list[float]) -> Scenario:
    vector = torch.tensor(direction, dtype=torch.float64)

    def along(x: torch.Tensor) -> torch.Tensor:
        return (x @ vector).max()

    return measuring({"along": along, "deviation": lambda x: x.numpy().std()})


@pytest.mark.parametrize("jobs", [1, pytest.param(2, marks=pytest.mark.slow)])
def test_local_functions_are_identified_by_the_values_that_they_use(tmp_path: Path, jobs: int) -> None:
    direction = [1.0, 2.0, 0.0, 0.0, -1.0]
    results = gossim.run(projection(direction).override({"repeats": jobs}), tmp_path, jobs=jobs)
    probes = Results.open(tmp_path).probes.query("seed == 0")
    np.testing.assert_allclose(probes["along"], (results.values(seed=0) @ direction).max(axis=1))
    np.testing.assert_allclose(probes["deviation"], results.values(seed=0).std(axis=(1, 2)))
    assert gossim.run(projection(direction).override({"repeats": jobs}), tmp_path).manifest == results.manifest
    other = gossim.run(projection([1.0] * 5).override({"repeats": jobs}), tmp_path, figures=False)
    np.testing.assert_allclose(other.probes.query("seed == 0")["along"], other.values(seed=0).sum(axis=2).max(axis=1))
    with pytest.raises(InputError, match="only the process that defined it"):
        gossim.run(measuring({"lost": f"__main__:lambda__{'0' * 16}"}))
    with pytest.raises(InputError, match="give each number its own entry"):
        gossim.run(measuring({"both": lambda x: {"low": x.min(), "high": x.max()}}))


def test_a_name_means_one_function_in_all_arms() -> None:
    other = {"algorithm": {"name": "sgd"}, "probe": {"measures": {"spread": measures.noisy}}}
    with pytest.raises(ScenarioError, match="in another arm; give them different names"):
        measuring([SPREAD], arms={"one": {"algorithm": {"name": "sgd"}}, "other": other})


def test_no_column_of_a_table_can_name_a_measure() -> None:
    accounts = {"prices": {"worker_per_hour": 1}, "watts": 100, "target": {"train_loss": 5}}
    tuned = tune(scenario(**accounts), {"optimizer.learning_rate": [0.01, 0.05]}, prune=False)
    columns = {*tuned.results.probes, *tuned.results.summary(), *tuned.trials}
    newer = {"mean_consensus_distance", "largest_alpha", "smallest_alpha", "mean_alpha_in_flight"}
    for name in columns - newer:  # released versions allowed these names
        with pytest.raises(ScenarioError, match=r"probe\.measures"):
            measuring({name: SPREAD})


MISTAKE = inspect.getsourcelines(measures.misspelt)[1] + 1


@pytest.mark.parametrize(
    ("function", "message"),
    [
        ("misspelt", rf"measures\.py, line {MISTAKE}: IndexError"),
        ("per_worker", r"returned the shape \(4,\), not one number"),
        ("nothing", "NoneType, not a real number"),
        ("two_arguments", r"it is called as f\(x\)"),
        ("absent", "cannot be imported"),
    ],
)
def test_a_mistake_is_reported_before_anything_is_written(tmp_path: Path, function: str, message: str) -> None:
    with pytest.raises(InputError, match=message):
        gossim.run(measuring([f"support.measures:{function}"]), out=tmp_path / "run")
    assert not (tmp_path / "run").exists()


def test_a_later_failure_keeps_the_earlier_probes() -> None:
    problem = {"model": {"name": "average", "values": [0, 1, 2, 3]}}
    described = measuring([measures.until_agreement], problem=problem, optimizer=None, algorithm={"name": "adpsgd"})
    with pytest.raises(RunError, match=r"measures\.py, line \d+: ZeroDivisionError") as raised:
        gossim.run(described)
    assert raised.value.results.probes["until_agreement"][0] == 1 / 3


@pytest.mark.slow
def test_a_name_stays_text_in_figures_pages_and_files(tmp_path: Path) -> None:
    results = gossim.run(measuring({TEXT: SPREAD}), out=tmp_path / "run", log=["csv"])
    figure = figure_of(results, "measures")
    figure.savefig(tmp_path / "figure.png")
    assert figure.axes[0].get_ylabel() == TEXT.replace("$", r"\$")
    np.testing.assert_array_equal(figure.axes[0].get_lines()[0].get_ydata(), results.probes[TEXT])
    assert f"'{TEXT}" in pd.read_csv(tmp_path / "run" / "logs" / "csv" / "scalars.csv")
    results.report(tmp_path / "report.html")
    page = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert TEXT not in page
    assert "=cmd $x^$ &lt;b&gt; vs simulated time" in page
    assert r"=cmd \$x\textasciicircum{}\$ \textless{}b" in results.to_latex()


@pytest.mark.slow
def test_a_sweep_has_a_column_and_a_figure_for_each_measure(tmp_path: Path) -> None:
    swept = gossim.sweep(measuring({TEXT: SPREAD}), {"workers": [2, 3]}, tmp_path, jobs=1)
    points = [Results.open(tmp_path / "points" / point.name) for point in swept.sweep.points]
    expected = [np.ptp(point.values()[-1, :, 0]) for point in points]
    assert swept.table[TEXT].tolist() == expected
    assert swept.plot()["measure_1"].axes[0].get_lines()[0].get_ydata().tolist() == expected
