"""Beside a named measure, the table has the workers' own values of it. A notebook gets them without a workaround."""

from __future__ import annotations

import re

import pytest
from matplotlib.figure import Figure

import gossim
from gossim.analysis import per_seed

SCENARIO = {
    "workers": 4,
    "until": {"time_s": 6},
    "problem": {"model": {"name": "quadratic", "dim": 4, "gradient_noise": 1, "optimum": {"distribution": "norm"}}},
    "optimizer": {"learning_rate": 0.05},
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [3], "factor": 10}]},
    "network": {"latency_s": 0.001},
    "arms": {"push": "gosgd_push", "pull": "gosgd_pull"},
}
FACTORS = {"compute.stragglers.0.factor": [5, 10]}


def run(**changes):
    return gossim.run(SCENARIO | changes, quiet=True, jobs=1)


def numbers_of(results, arm):
    """Return the first numbers in the row of an arm."""
    (row,) = re.findall(rf"^{arm}  .*", str(results), re.MULTILINE)
    return [float(number) for number in re.findall(r"(?<= )\d+(?:\.\d+)?(?= |$)", row)]


@pytest.fixture(scope="module")
def dense():
    return run(probe={"every_s": 0.007, "own_models": True})


@pytest.mark.parametrize("arm", ["push", "pull"])
def test_the_mean_distance_of_the_straggler_is_that_of_dense_probes(arm, dense):
    by_worker = dense.workers.query("arm == @arm").groupby("worker")["distance"].mean()
    _, slow, others, *_ = numbers_of(run(metric="mean_consensus_distance"), arm)
    assert (slow, others) == pytest.approx((by_worker[3], by_worker[:3].mean()), rel=0.04)


def test_the_weight_of_the_straggler_is_that_of_dense_probes(dense):
    by_worker = dense.workers.query("arm == 'push'").groupby("worker")["alpha"].mean()
    results = run(metric="largest_alpha")
    _, slow, others, *_ = numbers_of(results, "push")
    assert (slow, others) == pytest.approx((by_worker[3], by_worker[:3].mean()), rel=0.02)
    assert "worker 3 held" not in str(results)


def test_a_score_has_that_of_the_own_models(dense):
    exact = per_seed(dense).set_index("arm")["own_test_loss"]
    results = run(metric="test_loss")
    assert numbers_of(results, "push")[1] == pytest.approx(exact["push"], rel=0.01)
    assert results.summary()["own_test_loss"].to_dict() == pytest.approx(exact.to_dict())


def test_a_bias_has_the_range_of_the_agreed_values():
    scenario = {"workers": 4, "repeats": 3, "until": {"steps": 100}, "problem": "average", "metric": "bias"}
    results = gossim.run(scenario | {"arms": [{"name": "epidemic", "peers": 1}]}, quiet=True)
    finals = [results.values(seed=seed)[-1].mean() for seed in range(3)]
    (low, high), *_ = re.findall(r"^epidemic .* ([\d.]+) to ([\d.]+)", str(results), re.MULTILINE)
    assert (float(low), float(high)) == pytest.approx((min(finals), max(finals)), abs=1e-3)


def test_a_varied_run_and_a_sweep_have_the_columns_within_80_characters():
    scenario = SCENARIO | {"metric": "consensus_distance"}
    for results in (gossim.run(scenario, vary=FACTORS, quiet=True, jobs=1), gossim.sweep(scenario, FACTORS, jobs=1)):
        assert re.search(r" slow +others ", str(results))
        assert max(map(len, str(results).splitlines())) <= 80


def test_the_table_of_the_arms_joins_the_others():
    results = gossim.run(SCENARIO, vary=FACTORS, quiet=True, jobs=1, gradients=False)
    probes = results.probes.join(results.arms, on="arm")
    groups = probes.groupby(["name", "algorithm", *FACTORS]).groups
    assert set(groups) == {(name, f"gosgd_{name}", factor) for name in ("push", "pull") for factor in (5, 10)}


def test_compare_includes_the_named_measure():
    results = run(metric="mean_consensus_distance", repeats=2)
    means = results.summary()["mean_consensus_distance"]
    (estimate,) = results.compare().query("measure == 'mean_consensus_distance'")["estimate"]
    assert estimate == pytest.approx(means["push"] - means["pull"])


@pytest.mark.draws
def test_a_figure_of_one_panel_goes_into_the_given_axes():
    results = run()
    figure = Figure()
    left, right = figure.subplots(1, 2)
    assert results.plot("test_loss", ax=left) is figure

    last = results.probes.query("arm == 'push'")["test_loss"].iloc[-1]
    assert any(line.get_ydata()[-1] == pytest.approx(last) for line in left.lines if len(line.get_ydata()))
    assert [text.get_text().partition(":")[0] for text in left.get_legend().get_texts()] == ["push", "pull"]
    with pytest.raises(gossim.InputError, match="several panels"):
        results.plot("overview", ax=right)
    assert not right.lines
