"""A verdict gives the two factors of its speedup, and only causes that were measured."""

from __future__ import annotations

import math

import pytest

import gossim
from support.scenarios import scenario

pytestmark = pytest.mark.system

ALLREDUCE = {"algorithm": {"name": "allreduce"}}
ALONE = {"algorithm": {"name": "sgd"}, "workers": 1}
HALVING = {
    "problem": {"model": {"name": "quadratic", "dim": 1, "optimum": [0], "start": [4]}},
    "optimizer": {"learning_rate": 0.5},
    "target": {"train_loss": 0.05},
    "compute": {"time_s": 1},
    "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
    "until": {"time_s": 20},
    "probe": {"every_s": 1},
}
"""Each update halves x, so the loss x²/2 is 8, 2, 0.5, 0.125 and 0.031: the target takes four updates."""


def run(arms, **sections):
    return gossim.run(scenario(**HALVING | sections, arms=arms), quiet=True)


def slow(worker):
    return {"time_s": 1, "stragglers": [{"workers": [worker], "factor": 5}]}


def test_without_data_the_factors_count_steps():
    results = run({"alone": ALONE, "together": ALLREDUCE}, compute=slow(-1), repeats=3)
    row = results.speedups().loc["together"]  # 4 steps in 4 s, and 16 steps in 20 s
    assert row.dropna().to_dict() == {"speedup": 5, "throughput_ratio": 1.25, "samples_ratio": 0.25, "unit": "steps"}
    (verdict,) = results.sentences()
    assert "1.2× as many steps per second, and needs fewer steps to reach the target (0.25× as many)." in verdict
    assert verdict.endswith("They differ in the setting workers (1 vs 4).")


def test_a_bound_has_only_the_first_factor():
    results = run({"alone": ALONE, "together": ALLREDUCE}, compute=slow(-1), until={"time_s": 10}, repeats=4)
    row = results.speedups().loc["together"]
    assert row.dropna().to_dict() == {"at_least": 10 / 4, "throughput_ratio": 1.25, "unit": "steps"}
    assert results.speedups("together").loc["alone", "at_most"] == 4 / 10
    (verdict,) = results.sentences()
    assert "at least 2.5× faster" in verdict
    assert "1.2× as many steps per second, which alone does not explain the difference" in verdict


def test_samples_count_accumulation_and_the_batch_of_each_worker():
    arms = {
        "plain": ALLREDUCE,
        "accumulating": ALLREDUCE | {"optimizer": {"accumulate": 2}},
        "unequal": ALLREDUCE | {"problem": {"batch_size": [8, 8, 16, 32]}},
    }
    problem = {"model": {"name": "logistic"}, "data": {"name": "digits"}, "batch_size": 8}
    results = run(arms, problem=problem, target={"train_loss": 1.9})
    times_s = results.summary()["time_to_target_s"]
    samples = times_s * [32, 32, 64]
    table = results.speedups().sort_index()
    assert list(table["throughput_ratio"]) == pytest.approx([1, 0.5])
    assert list(table["samples_ratio"]) == pytest.approx(list(samples["plain"] / samples[table.index]))
    assert list(table["speedup"]) == pytest.approx(list(table["throughput_ratio"] / table["samples_ratio"]))


def test_the_largest_share_of_the_time_comes_first():
    distant = ALLREDUCE | {"network": {"latency_s": 0.5}}  # a ring of four has six hops, which take 3 s
    (verdict,) = run({"near": ALLREDUCE, "distant": distant}).sentences()
    assert "distant spends 75% of the time in all-reduce and 25% computing." in verdict


def test_slow_workers_are_compared_with_the_others():
    compute = {"time_s": 0.25, "stragglers": [{"name": "per_worker", "factor": [1, 2, 2, 2, 8]}]}
    results = run({"alone": ALONE, "together": ALLREDUCE}, workers=5, compute=compute, target={"train_loss": 0.001})
    assert "take 2 to 8× as long per step as the fast worker." in results.sentences()[0]


@pytest.mark.parametrize("time_s", [8, 13, 28, 93])
def test_an_unfinished_step_does_not_change_the_factor_of_a_slow_worker(time_s):
    """The run ends within a round, in which the fast workers have computed a gradient but not taken its step."""
    compute = {"time_s": 0.25, "stragglers": [{"workers": [3], "factor": 5}]}
    results = run({"alone": ALONE, "together": ALLREDUCE}, compute=compute, target=None, until={"time_s": time_s})
    assert "Worker 3 takes 5× as long per step" in " ".join(str(results).split())


def test_a_single_worker_that_is_the_straggler_is_named():
    sections = {"compute": slow(0), "target": None, "until": {"time_s": 30}}
    (verdict,) = run({"together": ALLREDUCE, "alone": ALONE}, **sections).sentences()
    assert "alone runs on a slow worker, whose gradients take 5× as long" in verdict


def test_one_seed_gives_both_values_and_identical_arms_share_a_verdict():
    cautious = ALLREDUCE | {"optimizer": {"learning_rate": 0.25}}  # x falls from 4 to 3
    first, second = run({"a": ALLREDUCE, "b": cautious, "c": cautious}, target=None, until={"time_s": 1}).sentences()
    assert first.startswith("a vs b, final test loss: 2 and 4.5. One seed allows no test")
    assert second == "c has the same results as b."


def test_arms_with_the_same_times_and_steps_share_a_verdict():
    backup = {"algorithm": {"name": "allreduce", "backup": 1}}
    arms = {"all": ALLREDUCE, "three": ALLREDUCE | {"workers": 3}, "backup": backup, "alone": ALONE}
    _, second, third = run(arms, compute=slow(-1)).sentences()
    assert second == "backup reaches the target at the same time as three in every seed."
    assert third.startswith("all vs alone")  # it is as fast, but needs fewer steps


def test_there_is_no_speedup_over_an_arm_that_learned_nothing():
    results = run({"a": ALLREDUCE, "b": ALLREDUCE | {"optimizer": {"learning_rate": 2}}})  # x jumps between 4 and −4
    verdict, diagnosis = results.sentences()
    assert verdict.startswith("a vs b: no speedup is given, because b learned nothing.")
    assert "its train loss starts at 8 and ends near 8; the arm's learning rate is 2" in diagnosis
    assert math.isnan(results.speedups().loc["b", "at_least"])
    assert results.compare()[["at_least", "at_most"]].isna().all(axis=None)
