"""Screens and figures that would lead a reader to a wrong conclusion, unless they say more or draw otherwise."""

from __future__ import annotations

import pytest

import gossim
from support.scenarios import DIGITS

LOGISTIC = {"model": "logistic", "data": DIGITS, "batch_size": 8}


def screen(scenario, **options):
    return " ".join(str(gossim.run(scenario, quiet=True, figures=False, **options)).split())


def test_arms_with_equally_many_gradients_are_not_called_unequal():
    """Two of eight clients train in each round, and all eight in the other arm. Both take 160 gradients."""
    local_sgd = {"name": "local_sgd", "period": 2}
    arms = {"all": {"algorithm": local_sgd}, "some": {"algorithm": local_sgd | {"clients_per_round": 2}}}
    scenario = {"workers": 8, "until": {"steps": 20}, "problem": LOGISTIC, "optimizer": {"learning_rate": 0.3}}
    results = gossim.run(scenario | {"arms": arms}, quiet=True, figures=False)
    assert set(results.summary()["gradient_steps"]) == {160}
    assert "more steps" not in str(results)
    assert "equal steps" not in str(results)


@pytest.mark.parametrize(("algorithm", "is_biased"), [("dpsgd", True), ("allreduce", False)])
def test_the_headline_says_if_only_the_mean_model_converges(algorithm, is_biased):
    """With unequal optima, the mean of D-PSGD is exact on this quadratic, but its workers stay apart."""
    model = {"name": "quadratic", "dim": 2, "optimum": {"distribution": "norm", "scale": 3}}
    scenario = {"workers": 4, "until": {"steps": 600}, "problem": {"model": model}}
    scenario |= {"optimizer": {"learning_rate": 0.03}, "probe": {"every_s": 60}, "arms": [algorithm]}
    if is_biased:
        scenario["topology"] = "ring"
    text = screen(scenario)
    assert "converges up to rounding errors" in text
    assert ("Only the mean model converges" in text) == is_biased


@pytest.mark.parametrize(("rates", "side"), [([0.01, 0.03, 0.1], "highest"), ([0.01, 1, 1000], None)])
def test_a_best_value_at_the_edge_of_its_list_is_called_so(rates, side):
    scenario = {"workers": 1, "until": {"steps": 20}, "problem": LOGISTIC, "optimizer": {"learning_rate": 0.1}}
    text = screen(scenario | {"arms": ["sgd"], "probe": {"every_s": 10}}, vary={"optimizer.learning_rate": rates})
    assert "The best median is that of" in text
    assert ("value tried" in text) == bool(side)
    assert side is None or f"0.1, the {side} value tried" in text


@pytest.fixture(scope="module")
def with_slow_worker():
    scenario = {"workers": 4, "until": {"time_s": 6}, "problem": LOGISTIC, "optimizer": {"learning_rate": 0.3}}
    scenario["compute"] = {"time_s": 0.1, "stragglers": [{"workers": [0], "factor": 5}]}
    scenario |= {"probe": {"every_s": 2}, "arms": ["gosgd_push", "gosgd_pull", "allreduce"], "baseline": "gosgd_pull"}
    return gossim.run(scenario, quiet=True, figures=False)


@pytest.mark.system
def test_the_first_figure_has_the_timeline_of_the_arm_that_waits(with_slow_worker):
    titles = [
        axes.get_title(loc=side) for axes in with_slow_worker.plot("overview").axes for side in ("left", "center")
    ]
    assert any(title.startswith("allreduce") for title in titles)


@pytest.mark.system
def test_limits_that_leave_nothing_to_draw_are_refused(with_slow_worker):
    """The loss is above 2 only at the start, which the limit on the time leaves out."""
    with pytest.raises(gossim.InputError, match="leaves out"):
        with_slow_worker.plot("test_loss", xlim=(4, 6), ylim=(2, None))
    assert with_slow_worker.plot("test_loss", xlim=(2.5, 3.5)).axes[0].get_lines()
