"""Each arm is compared under its own conditions, and a large ratio of errors is significant."""

import numpy as np
import pytest

import gossim
from gossim.analysis.comparisons.baselines import Baselines
from gossim.analysis.comparisons.paired_tasks import synchronous_in
from gossim.analysis.comparisons.significance import compare_finals
from gossim.scenario.vary import vary_arms

PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
SYNC = {"algorithm": {"name": "allreduce", "timeout_s": 1}}
SHARED = {
    "workers": 4,
    "until": {"time_s": 1},
    "problem": {"model": "logistic", "data": "digits", "batch_size": 8},
    "optimizer": {"learning_rate": 0.5},
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [-1], "factor": 4}]},
    "network": {"latency_s": 0.001, "bandwidth_bytes_per_s": None},
}
CHANGES = [
    {"compute": {"stragglers": []}},
    {"network": {"latency_s": 1}},
    {"faults": [{"name": "crash", "workers": [1], "at_s": 0.5}]},
    {"problem": {"data": {"partition": {"name": "shards", "per_worker": 1}}}},
]


def baselines(arms, vary=None, silent=()):
    """Return the main baseline, and that of each arm, if the arms finish in the order in which they are written."""
    scenario = gossim.load(SHARED | {"arms": arms})
    scenario = vary_arms(scenario, vary) if vary else scenario
    found = Baselines(scenario, list(scenario.arms), synchronous_in(scenario, {}), silent)
    return found.contests[0].baseline, {arm: found.of(arm) for arm in scenario.arms}


@pytest.mark.parametrize("change", [*CHANGES, {"workers": 2}, {"workers": 8}])
def test_a_repeated_comparison_has_its_own_baseline_and_comes_second(change):
    main, of = baselines({"sync2": SYNC | change, "push2": PUSH | change, "push": PUSH, "sync": SYNC})
    assert (main, of["push"], of["push2"]) == ("sync", "sync", "sync2")


@pytest.mark.parametrize("change", CHANGES)
def test_an_ablation_is_compared_with_the_arm_that_it_changes(change):
    _, of = baselines({"push2": PUSH | change, "push": PUSH, "sync": SYNC})
    assert (of["push"], of["push2"]) == ("sync", "push")


@pytest.mark.parametrize("remedy", [{"workers": 3}, {"optimizer": {"momentum": 0.9}}, {"problem": {"batch_size": 2}}])
def test_a_better_run_synchronous_arm_is_the_baseline_of_all(remedy):
    _, of = baselines({"better": SYNC | remedy, "push": PUSH, "sync": SYNC, "one": {"algorithm": "sgd", "workers": 1}})
    assert set(of.values()) == {"better"}


@pytest.mark.parametrize("key", ["workers", "problem.batch_size", "network.latency_s", "optimizer.accumulate"])
def test_varied_arms_meet_the_best_rate_at_their_own_value(key):
    _, of = baselines({"push": PUSH, "sync": SYNC}, {key: [1, 6], "optimizer.learning_rate": [0.1, 0.2]})
    assert of == {arm: arm.replace("push", "sync").replace("0.2", "0.1") for arm in of}


def test_an_arm_whose_rival_has_no_result_is_no_ablation():
    arms = {"push": PUSH, "sync": SYNC, "push2": PUSH | CHANGES[0], "sync2": SYNC | CHANGES[0]}
    assert Baselines(gossim.load(SHARED | {"arms": arms}), ["push", "sync", "push2"], ["sync"]).of("push2") == "push2"


def test_an_arm_that_sends_nothing_is_no_baseline():
    _, of = baselines({"push2": PUSH | CHANGES[1], "push": PUSH, "sgd": "sgd"}, silent=["sgd"])
    assert set(of.values()) == {"push"}


@pytest.mark.parametrize("small", [[1e-4, 2e-4, 1e-5, 1e-4, 3e-4], [0] * 5, [1e-4, 1e-30, -1e-16, 1e-9, 0]])
def test_errors_that_are_always_far_larger_are_significant(small):
    large = np.array([0.3, 1.2, 40, 0.9, 6])
    assert compare_finals(large, np.array(small), 3).outcome == "higher"
    assert compare_finals(np.array(small), large, 3).outcome == "lower"


@pytest.mark.parametrize("sigma", [0.1, 4])
def test_equal_errors_rarely_differ(sigma):
    runs = np.random.default_rng(0).lognormal(0, sigma, (400, 2, 5))
    share = np.mean([compare_finals(*run).outcome != "unresolved" for run in runs])
    assert share < 0.05 + 2 * np.sqrt(0.05 * 0.95 / len(runs))
