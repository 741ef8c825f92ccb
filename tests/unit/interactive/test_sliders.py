"""Which sliders a scenario has, what they change, and the smaller run behind the figures."""

from __future__ import annotations

import copy
from typing import Any

import pytest

from gossim import InputError, Scenario, ScenarioError
from gossim.interactive.preview import BUDGET_S, preview_charts, run_preview, shorten_scenario
from gossim.interactive.sliders import apply_sliders, sliders
from support.reports import small_run
from support.runs import estimated_s
from support.scenarios import BASE, DIGITS

SLOW = {"time_s": {"distribution": "lognorm", "s": 0.4, "scale": 0.1}, "stragglers": [{"workers": [3], "factor": 5}]}
ARMS: dict[str, Any] = {
    "a.b": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}},
    "ring": {"algorithm": {"name": "allreduce", "collective": "ring"}},
    "alone": {"algorithm": {"name": "sgd"}, "workers": 1},
}


def scenario(**sections: Any) -> Scenario:
    return Scenario.parse(copy.deepcopy({**BASE, "compute": SLOW, "arms": ARMS, **sections}))


def keys(settings: Scenario) -> list[str]:
    return [slider.key for slider in sliders(settings)]


def test_sliders_are_those_that_change_something() -> None:
    factor, network = "compute.stragglers.0.factor", ["network.latency_s", "network.bandwidth_bytes_per_s"]
    assert keys(scenario()) == [factor, "p", "workers", *network, "optimizer.learning_rate"]
    plain = {"compute": BASE["compute"]}
    assert keys(scenario(**plain, arms={"ring": ARMS["ring"]})) == ["workers", *network, "optimizer.learning_rate"]
    assert keys(scenario(**plain, workers=1, network=None, arms={"alone": ARMS["alone"]})) == [
        "optimizer.learning_rate"
    ]
    assert keys(scenario(**plain, arms={"alone": ARMS["alone"]})) == ["optimizer.learning_rate"]
    sized = {**BASE["network"], "message_bytes": 800}
    assert "optimizer.learning_rate" not in keys(scenario(problem=None, network=sized))
    overriding_arms: dict[str, Any] = {"ring": {**ARMS["ring"], "optimizer": {"learning_rate": 0.3}}}
    assert "optimizer.learning_rate" not in keys(scenario(**plain, arms=overriding_arms))


def test_every_slider_includes_the_scenario_value() -> None:
    for slider in sliders(scenario()):
        assert slider.start in slider.values
        assert list(slider.values) == sorted(set(slider.values))


def test_unmoved_sliders_change_nothing() -> None:
    settings = scenario()
    moved = apply_sliders(settings, {slider.key: slider.start for slider in sliders(settings)}, list(ARMS))
    assert moved.to_data() == {**settings.to_data(), "unused": "warn"}


def test_a_moved_slider_changes_its_key_in_the_arms_that_follow_it() -> None:
    values = {"p": 0.1, "workers": 6.0, "compute.stragglers.0.factor": 20.0, "network.latency_s": 0.5}
    moved = apply_sliders(scenario(), values, ["a.b", "alone"])
    push, alone = moved.arms["a.b"], moved.arms["alone"]
    assert list(moved.arms) == ["a.b", "alone"]
    assert (push.workers, alone.workers) == (6, 1)
    assert push.algorithm.model_dump()["push_probability"] == 0.1
    assert push.compute.stragglers[0].model_dump()["factor"] == 20.0
    assert push.network is not None
    assert push.network.latency_s == 0.5


@pytest.mark.parametrize(("workers", "slow", "crashed"), [(2, 1, 0), (3, 2, 1), (4, 3, 1), (16, 15, 1)])
def test_the_last_worker_remains_the_last_and_others_keep_their_number(workers: int, slow: int, crashed: int) -> None:
    arms = {"push": ARMS["a.b"], "fixed": ARMS["a.b"] | {"workers": 4}, "alone": ARMS["alone"]}
    settings = scenario(faults=[{"name": "crash", "workers": [1], "at_s": 1}], arms=arms)
    moved = apply_sliders(settings, {"workers": float(workers)}, list(arms))
    push = moved.arms["push"]
    assert (push.compute.stragglers[0].workers, push.faults[0].workers) == ((slow,), (crashed,))
    for name in ("fixed", "alone"):
        assert moved.arms[name].model_dump() == settings.arms[name].model_dump()


def test_impossible_slider_values_are_explained() -> None:
    settings = scenario(compute=SLOW | {"stragglers": [{"workers": [0, 1, 2], "factor": 5}]})
    with pytest.raises(ScenarioError, match="must be below 2: workers are numbered 0 to 1"):
        apply_sliders(settings, {"workers": 2.0}, ["ring"])
    with pytest.raises(InputError, match="arms: choose at least one"):
        apply_sliders(settings, {}, [])
    with pytest.raises(InputError, match="unknown arm 'rings'; did you mean 'ring'"):
        apply_sliders(settings, {}, ["rings"])
    with pytest.raises(InputError, match="worker: there is no such slider; did you mean 'workers'"):
        apply_sliders(settings, {"worker": 3.0}, ["ring"])
    found = run_preview(settings, {"workers": 2.0}, ["ring"])
    assert not found.charts
    assert "must be below 2" in found.error


def test_a_small_scenario_is_not_shortened() -> None:
    few = shorten_scenario(scenario(until={"gradient_steps": 40}))
    assert few.note == ""
    assert few.scenario == scenario()


def test_a_large_scenario_is_cut_to_what_the_budget_allows_and_says_so() -> None:
    problem = {"model": {"name": "mlp", "hidden": [32]}, "data": DIGITS, "batch_size": 20}
    settings = scenario(until={"time_s": 5000.0}, repeats=3, problem=problem, dtype="float32")
    few = shorten_scenario(settings)
    assert estimated_s(settings) > 10 * BUDGET_S
    assert estimated_s(few.scenario) <= BUDGET_S
    end_s = few.scenario.until.time_s
    assert end_s is not None
    assert end_s < 5000
    assert few.scenario.repeats == 1
    assert 20 <= end_s / few.scenario.probe.every_s <= 60
    assert f"This is a shortened run: {end_s:g} of 5000 s of simulated time. Showing one of 3 seeds." in few.note
    assert "Losses are measured on 256 samples." in few.note
    assert few.scenario.problem is not None
    assert few.scenario.problem.evaluate.test_samples == 256


def test_a_run_is_long_enough_for_some_steps_whatever_the_budget() -> None:
    few = shorten_scenario(scenario(until={"gradient_steps": 4000}), budget_s=1e-6)
    assert few.scenario.until.gradient_steps == 20  # 5 of each of four workers


@pytest.mark.system
def test_preview_charts_match_the_run() -> None:
    results = small_run()
    charts = {chart.key: chart.figure for chart in preview_charts(results)}
    assert list(charts) == ["test_loss_by_time", "consensus_distance_by_time", "alpha_sum_by_time", "timeline"]
    loss = charts["test_loss_by_time"]
    mean_loss = results.probes[results.probes["arm"] == "alone"].groupby("time_s")["test_loss"].mean()
    (drawn,) = [trace for trace in loss.data if trace.name == "alone"]
    assert list(drawn.y) == pytest.approx(mean_loss.to_list())
    bars = [trace for trace in charts["timeline"].data if trace.name == "computing"]
    first = results.timeline.query("arm == 'push' and seed == 0 and activity == 'computing'")
    shown = first[first["start_s"] < charts["timeline"].layout.xaxis.range[1]]
    assert sorted(bars[0].base) == pytest.approx(sorted(shown["start_s"]))
    assert bars[0].x.sum() == pytest.approx((shown["end_s"] - shown["start_s"]).sum())


def test_a_run_that_diverges_shows_what_it_recorded_and_says_why() -> None:
    found = run_preview(scenario(until={"time_s": 60.0}), {"optimizer.learning_rate": 1e12}, ["ring"])
    assert "diverged" in found.error


def test_note_mentions_a_reduced_worker_count() -> None:
    settings = scenario(workers=100, until={"gradient_steps": 200})
    (workers,) = [slider for slider in sliders(settings) if slider.key == "workers"]
    assert (workers.start, workers.values[-1]) == (64, 64)
    found = run_preview(settings, {"workers": workers.start}, ["a.b"])
    assert found.note.startswith("Showing 64 workers; the scenario has 100.")
