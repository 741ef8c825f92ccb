"""What must not change the times to a target, or the speedup, when the probes are the default ones."""

import itertools
import re
from functools import cache

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

import gossim

pytestmark = pytest.mark.system

X = np.random.default_rng(0).normal(size=(10_600, 8))
Y = X[:, :4].argmax(axis=1)
GOSSIP = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
SYNC = {"algorithm": "allreduce"}

both_sizes = pytest.mark.parametrize("size", ["small", "large"])


def scenario(size, unit_s=1.0, **changes):
    samples = 10_400 if size == "large" else 2000
    data = (X[:samples], Y[:samples]), (X[-200:], Y[-200:])
    return {
        "workers": 4,
        "until": {"steps": 100},
        "target": {"test_loss": 1.0},
        "problem": {"model": {"name": "mlp", "hidden": [8]}, "data": data, "batch_size": 16},
        "optimizer": {"learning_rate": 0.1},
        "compute": {"time_s": 0.1 * unit_s, "stragglers": [{"workers": [0], "factor": 5}]},
        "network": {"latency_s": 0.01 * unit_s, "bandwidth_bytes_per_s": None},
        "arms": {"gossip": GOSSIP, "sync": SYNC},
    } | changes


def answer(results, gossip="gossip", sync="sync"):
    """Return both times and the speedup."""
    times_s = results.summary()["time_to_target_s"]
    return np.array([times_s[gossip], times_s[sync], results.speedups(gossip).loc[sync, "speedup"]])


@cache
def plain(size):
    results = gossim.run(scenario(size))
    assert answer(results)[2] > 2
    return results


def assert_within_resolution(found, size, other):
    """Each time is rounded up by less than the longer interval of both runs, which bounds their ratio too."""
    expected = answer(plain(size))
    grids = plain(size).scenario.probe.grid, other
    errors_s = np.array([max(grid.interval_s(time_s) for grid in grids) for time_s in np.maximum(found, expected)[:2]])
    assert (abs(found - expected)[:2] < errors_s).all()
    assert abs(np.log(found[2] / expected[2])) < -np.log1p(-errors_s / expected[:2]).sum() < 0.25


@both_sizes
def test_the_order_and_the_names_of_arms(size):
    results = gossim.run(scenario(size, arms={"a": SYNC, "z": GOSSIP}))
    np.testing.assert_array_equal(answer(results, "z", "a"), answer(plain(size)))


@both_sizes
def test_an_unrelated_arm(size):
    other = {"algorithm": "sgd", "workers": 1, "until": {"steps": 7}, "compute": {"time_s": 0.001}}
    results = gossim.run(scenario(size, arms={"other": other, "gossip": GOSSIP, "sync": SYNC}))
    np.testing.assert_array_equal(answer(results), answer(plain(size)))


@both_sizes
def test_the_unit_of_time(size):
    np.testing.assert_allclose(answer(gossim.run(scenario(size, 1000))) / [1000, 1000, 1], answer(plain(size)))
    minutes = gossim.run(scenario(size, 60))
    grid = minutes.scenario.probe.grid
    assert_within_resolution(answer(minutes) / [60, 60, 1], size, grid._replace(every_s=grid.every_s / 60))


@both_sizes
def test_denser_probes(size):
    results = gossim.run(scenario(size, probe={"every_s": 0.1, "train_samples": 10}))
    assert_within_resolution(answer(results), size, results.scenario.probe.grid)


def test_a_longer_horizon_of_a_large_problem():
    results = gossim.run(scenario("large", until={"steps": 1000}))
    assert_within_resolution(answer(results), "large", results.scenario.probe.grid)
    assert "coarse" not in str(results)


def test_a_longer_horizon_of_a_small_problem():
    results = gossim.run(scenario("small", until={"steps": 1000}))
    assert_within_resolution(answer(results), "small", results.scenario.probe.grid)
    assert "coarse" not in str(results)


def test_coarse_probes_get_keys_that_restore_the_answer():
    long = gossim.load(scenario("small", until={"steps": 1000}, probe={"every_s": 10}))
    lead = " ".join(str(gossim.run(long)).split("\n\n")[0].split())
    keys = {key: float(value) for key, value in re.findall(r"(probe\.\w+)=([\d.]*\d)", lead)}
    results = gossim.run(long.override(keys))
    assert "coarse" in lead
    assert "coarse" not in str(results)
    assert_within_resolution(answer(results), "small", results.scenario.probe.grid)


def test_a_sweep_and_a_search_name_coarse_probes_too(caplog):
    coarse = scenario("small", probe={"every_s": 5})
    rates = {"optimizer.learning_rate": [0.1]}
    gossim.sweep(coarse, rates, jobs=1)
    assert "too coarse" in caplog.text
    assert any("too coarse" in warning for warning in gossim.tune(coarse, rates, seeds=1, quiet=True).warnings)


@pytest.mark.sample("large")
@both_sizes
def test_the_command_that_ran_the_arms(size):
    """The longer run would have coarser probes on its own, but it takes the same steps up to the target."""
    expected = answer(plain(size))
    base = gossim.load(scenario(size, until={"steps": 1300}))
    grid = {"until.steps": [1300, 100]}
    assert base.probe.every_s > plain(size).scenario.probe.every_s

    varied = gossim.run(base, vary=grid)
    for steps in grid["until.steps"]:
        np.testing.assert_array_equal(answer(varied, f"gossip (steps={steps})", f"sync (steps={steps})"), expected)
    np.testing.assert_array_equal(gossim.sweep(base, grid, jobs=1).table["time_to_target_s"], [*expected[:2]] * 2)
    tuned = gossim.tune(base, grid, seeds=1, quiet=True)
    np.testing.assert_array_equal(answer(tuned.results), expected)
    assert (tuned.trials.groupby("arm")["time_to_target_s"].nunique() == 1).all()


@both_sizes
def test_controls_are_probed_at_the_times_of_the_arms(size, pretend):
    pretend.limits(steps_to_choose_controls=32)
    probes = gossim.run(scenario(size), controls=True, gradients=False).probes
    expected = plain(size).probes.query("arm == 'sync'")["time_s"].tolist()[:-1]
    for _, times_s in probes.groupby("arm")["time_s"]:
        assert times_s.tolist()[:-1][: len(expected)] == expected[: len(times_s) - 1]


@given(st.integers(1, 12), st.sampled_from([0.1, 0.37, 3.0]))
def test_the_interval_doubles_whenever_the_time_has_doubled(thin_after, every_s):
    multiples = list(range(thin_after + 1))
    for stride in (2, 4, 8, 16):
        multiples += [m for m in range(multiples[-1] + 1, thin_after * stride + 1) if m % stride == 0]
    timing = {
        "workers": 1,
        "problem": {"model": "quadratic"},
        "optimizer": {"learning_rate": 1},
        "until": {"time_s": 1},
        "arms": ["sgd"],
    }
    grid = gossim.load(timing | {"probe": {"every_s": every_s, "thin_after": thin_after}}).probe.grid
    for number, (before, multiple) in enumerate(itertools.pairwise(multiples), start=1):
        assert grid.time_s(number) == multiple * every_s
        assert grid.intervals_until(multiple * every_s) == pytest.approx(number)
        assert 1 <= round(grid.interval_s(multiple * every_s) / every_s) / (multiple - before) <= 1 + thin_after % 2
