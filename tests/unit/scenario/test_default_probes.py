"""The default probes of a small problem with a target resolve a step, and keep the even probes of one without."""

from __future__ import annotations

import itertools

import numpy as np
import pytest

import gossim
from gossim.analysis import per_seed
from gossim.scenario.sweep import Sweep
from gossim.scenario.vary import vary_arms

RACE = {
    "workers": 6,
    "until": {"time_s": 50},
    "target": {"test_loss": 0.5},
    "problem": {"model": "logistic", "data": "digits", "batch_size": 8},
    "optimizer": {"learning_rate": 0.3},
    "compute": {"time_s": 0.1},
    "network": {"latency_s": "1ms", "bandwidth_bytes_per_s": "1Gbit/s"},
    "arms": ["allreduce", "gosgd_push", "adpsgd"],
}
SHORT = RACE | {"workers": 2, "until": {"time_s": 10}, "arms": ["dpsgd"]}
EVEN = (1, None, None)


def slow(workers, factor):
    return {"compute": {"time_s": 0.1, "stragglers": [{"workers": workers, "factor": factor}]}}


def grids(scenario):
    return {tuple(arm.probe.grid) for arm in scenario.arms.values()}


def run(scenario, *arguments, **options):
    return gossim.run(scenario, *arguments, quiet=True, jobs=1, **options)


@pytest.mark.parametrize(
    ("changes", "grid"),
    [
        ({}, (1 / 16, 64, 1)),
        (slow([0, 1, 2, 3], 10), (1 / 16, 64, 1)),
        ({"arms": {"fast": {"algorithm": "dpsgd", "compute": {"time_s": 0.01}}}}, (1 / 128, 64, 1)),
        ({"until": {"time_s": 5}}, (0.1, None, None)),
        ({"target": None}, EVEN),
        ({"target": {"test_loss": 0.5, "hold_probes": 2}}, EVEN),
        ({"until": {"time_s": 50, "target": True}}, (0.1, 32, None)),
        ({"probe": {"every_s": 1}}, EVEN),
        ({"probe": {"thin_after": 8}}, (1, 8, None)),
    ],
)
def test_which_scenarios_get_further_probes(changes, grid):
    scenario = gossim.Scenario.parse(RACE | changes)
    assert grids(scenario) == {grid}
    assert bool(scenario.to_data()["probe"]["max_every_s"]) == bool(grid[2])
    assert any("probe" in warning for warning in scenario.warnings) == scenario.stops_at_target


def test_a_convex_model_on_many_samples_keeps_the_even_probes(monkeypatch):
    monkeypatch.setattr("gossim.scenario.default_probes.LARGE_SAMPLES", 1000)
    assert grids(gossim.Scenario.parse(RACE)) == {EVEN}


def test_an_arm_with_its_own_interval_inherits_no_thinning():
    arms = {"dpsgd": "dpsgd", "own": {"algorithm": "dpsgd", "probe": {"every_s": 2}}}
    scenario = gossim.Scenario.parse(RACE | {"arms": arms})
    for each in (
        scenario,
        gossim.Scenario.parse(scenario.to_data()),
        vary_arms(scenario, {"network.latency_s": [0, 1]}),
    ):
        assert grids(each) == {(1 / 16, 64, 1), (2, None, None)}


@pytest.mark.parametrize("longest_s", [0.25, 4])
def test_a_stated_longest_interval_keeps_the_dense_start(longest_s):
    assert grids(gossim.Scenario.parse(RACE | {"probe": {"max_every_s": longest_s}})) == {(1 / 16, 64, longest_s)}


def test_a_stored_scenario_accepts_a_coarser_interval():
    stored = gossim.Scenario.parse(gossim.Scenario.parse(RACE).to_data())
    grid = stored.override({"probe.every_s": 2}).probe.grid
    assert [grid.time_s(number) for number in range(100)] == list(range(0, 200, 2))


@pytest.mark.parametrize(
    ("values", "grid"),
    [
        ({"until.time_s": [25, 50]}, (1 / 16, 64, 0.5)),
        ({"until.time_s": [5, 50], "compute.time_s": [0.1, 0.04]}, (0.025, 64, 0.1)),
        ({"until.time_s": [25, 5000]}, (1 / 16, 500, None)),
        ({"arms.adpsgd.compute.time_s": [0.1, 0.01]}, (1 / 128, 64, 1)),
        ({"target.hold_probes": [1, 3]}, EVEN),
    ],
)
def test_whatever_is_compared_halves_the_same_interval(values, grid):
    points = Sweep.parse(RACE | {"sweep": values}).points
    assert set().union(*(grids(point.scenario) for point in points)) == {grid}
    if "target.hold_probes" not in values:
        assert grids(vary_arms(gossim.Scenario.parse(RACE), values)) == {grid}


def test_all_even_probes_remain_in_an_arm_that_waits():
    scenario = SHORT | slow([0], 20) | {"until": {"steps": 60, "time_s": 200}, "arms": ["allreduce"]}
    even = run(scenario | {"target": None}).probes.set_index("time_s")
    probes = run(scenario).probes.set_index("time_s")
    assert len(even) > 100
    assert probes.index[1] <= 0.1
    assert probes.loc[even.index, "test_loss"].equals(even["test_loss"])


@pytest.mark.system
def test_the_further_probes_do_not_cost_a_run_its_values():
    results = run(SHORT | {"workers": 24})  # the 51 even probes have 3.2 MB
    assert len(results.values()) == len(results.probes) > 80


def test_a_time_in_steps_is_the_step_that_meets_the_target():
    scenario = {key: SHORT[key] for key in SHORT.keys() - {"compute", "network"}}
    scenario |= {"until": {"steps": 250}, "repeats": 2, "target": {"test_loss": 1.0}}
    scenario["arms"] = [{"name": "dpsgd", "order": "combine_then_adapt"}]  # it meets the target between two seconds
    results = run(scenario)
    first = results.probes.query("test_loss <= 1").groupby("seed").first()
    assert (first["time_s"] % 1).any()
    assert per_seed(results)["time_to_target_s"].tolist() == (first["gradient_steps"] / 2).tolist()


RACES = {
    "200 steps": {"until": {"time_s": 20}},
    "5,000 steps": {"until": {"time_s": 500}, "optimizer": {"learning_rate": 0.03}},
    "a straggler": slow([0], 3) | {"until": {"time_s": 100}},
    "an extreme straggler": slow([0], 50) | {"until": {"steps": 200}},
    "a slow majority": slow([0, 1, 2, 3], 10) | {"until": {"steps": 200}},
    "an MLP": {"problem": {"model": "mlp", "data": "digits", "batch_size": 8}, "optimizer": {"learning_rate": 0.1}},
    "random step times": {"compute": {"time_s": {"distribution": "lognorm", "s": 0.5, "scale": 0.1}}},
}


def speedup_errors(scenario, probe):
    """Return the relative errors of the speedups for 15 targets and each two arms, against a probe at every step."""
    scenario = scenario | {"repeats": 3}
    dense = run(scenario | {"probe": {"every_s": 0.1, "values": False}}).probes
    probes = run(scenario | {"probe": probe}).probes

    # Every task reaches these losses, the first after about a tenth of the way.
    lowest = probes.groupby(["arm", "seed"])["test_loss"].min().max()
    errors = []
    for goal in np.geomspace(0.7 * dense["test_loss"].iloc[0], 1.05 * lowest, 15):
        shown, true = (
            each[each["test_loss"] <= goal].groupby(["arm", "seed"])["time_s"].min() for each in (probes, dense)
        )
        excess = shown.groupby("arm").median() / true.groupby("arm").median()
        errors += [max(one / other, other / one) - 1 for one, other in itertools.combinations(excess, 2)]
    return errors


@pytest.mark.slow
@pytest.mark.release
def test_nine_of_ten_speedups_are_within_a_tenth():
    errors = np.concatenate([speedup_errors(RACE | changes, {}) for changes in RACES.values()])
    assert np.quantile(errors, 0.9) < 0.1


@pytest.mark.parametrize(
    "vary", [{}, {"until": [{"steps": 100}, {"time_s": 200}]}], ids=["alone", "beside a time limit"]
)
@pytest.mark.parametrize("target", [None, {"test_accuracy": 0.9}])
def test_an_arm_that_waits_for_long_gets_few_probes_at_the_times_of_the_others(target, vary):
    """Its 100 steps take 12,000 s. Evenly spaced probes would be 60,000."""
    scenario = {
        "workers": 4,
        "until": {"steps": 100},
        "target": target,
        "problem": {"model": "logistic", "data": "digits"},
        "optimizer": {"learning_rate": 0.1},
        "compute": {"time_s": 0.1},
        "network": {"latency_s": "1ms", "bandwidth_bytes_per_s": "100Mbit/s", "message_bytes": "1GB"},
        "arms": ["allreduce"],
    }
    results = run(scenario, vary=vary, gradients=False)
    assert results.probes.groupby("arm").size().max() < 1500
    assert len({arm.probe.grid for arm in results.scenario.arms.values()}) == 1
