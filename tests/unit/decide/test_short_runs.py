"""Short timing-only runs for large clusters."""

from __future__ import annotations

import numpy as np
import pytest

from gossim.decide.advice import short_runs, timing
from gossim.decide.advice.advisor import Advisor
from gossim.decide.advice.inputs.request import AdviceRequest
from gossim.decide.advice.short_runs import ShortRuns, can_shorten
from support.scenarios import only_arm

ALLREDUCE = {"algorithm": {"name": "allreduce", "collective": "ring"}}


def replayed(folder, logs):
    file = folder / "log.csv"
    file.write_text("rank,seconds\n" + "".join(f"{n},{time}\n" for n, log in enumerate(logs) for time in log))
    return {"time_s": {"replay": str(file), "worker": "rank", "column": "seconds"}}


def test_only_large_clusters_that_do_not_change_are_shortened():
    assert can_shorten(only_arm(workers=33))
    assert not can_shorten(only_arm(workers=32))
    bursty = {"name": "bursty", "workers": [0], "factor": 2, "mean_length_s": 10, "mean_between_s": 100}
    assert not can_shorten(only_arm(workers=33, compute={"time_s": 1, "stragglers": [bursty]}))


def test_a_heavy_tail_gets_more_seeds_and_the_full_length(monkeypatch):
    monkeypatch.setattr(short_runs, "SAMPLED_STEPS", 2**14)
    light, heavy = (
        ShortRuns(only_arm(workers=256, compute={"time_s": {"distribution": "lognorm", "s": s}}), 321) for s in (0.1, 3)
    )
    assert (light.seeds(10), light.length(ALLREDUCE, 3).rounds) == (3, short_runs.MIN_EXCHANGES)
    assert (heavy.seeds(10), heavy.length(ALLREDUCE, 10).rounds) == (10, 321)


@pytest.mark.sample("one worker-0", "all workers-0")
@pytest.mark.parametrize("position", [0, 300, -1])
@pytest.mark.parametrize("stalled", [slice(1), slice(None)], ids=["one worker", "all workers"])
def test_a_stall_has_the_weight_that_it_has_in_the_log(tmp_path, monkeypatch, position, stalled):
    monkeypatch.setattr(short_runs, "EXCHANGES", 1)
    logs = np.full((4, 700), 0.2)
    logs[stalled, position] = 30
    plan = ShortRuns(only_arm(compute=replayed(tmp_path, logs)), 321)
    for arm in (ALLREDUCE, {"algorithm": {"name": "local_sgd", "collective": "ring", "period": 16}}):
        assert np.resize(logs[0], plan.length(arm, 3).rounds).mean() == pytest.approx(logs[0].mean(), rel=0.01)


def answer(folder, compute, workers, **sections):
    network = {"latency_s": 0.001, "bandwidth_bytes_per_s": 1e9, "message_bytes": 10**7}
    question = AdviceRequest({"workers": workers, "compute": compute, "network": network, **sections})
    question.complete()
    return Advisor(question, folder, seeds=10, jobs=1, may_reduce_seeds=True).answer({})


@pytest.mark.slow
def test_short_runs_give_the_long_run_times_and_state_their_length(tmp_path, monkeypatch):
    monkeypatch.setattr(short_runs, "EXCHANGES", 1)
    logs = np.full((40, 1000), 0.1)
    logs[0] = 0.2
    advice = answer(tmp_path, replayed(tmp_path, logs), 40, prices={"worker_per_hour": 90}, watts=90_000)
    ring_s, independent_s = 78 * 0.001 + 78 / 40 * 0.01, 40 / (39 / 0.1 + 1 / 0.2)
    collective_s = advice.outcome.times["allreduce"][0] - 0.2
    assert 0 < collective_s <= ring_s
    local_s = 0.2 + (2 * 0.001 + 78 / 40 * 0.01) / 4  # by direct exchange
    expected = {"local_4": local_s, "gosgd_push": independent_s, "adpsgd": independent_s, "dpsgd": 0.2}
    for spent in advice.outcome.spent.values():  # a second costs 1, and takes 1 kWh
        assert {arm: np.mean(spent[arm]) for arm in expected} == pytest.approx(expected, rel=0.025)
    for words in ("kept short: 3 seeds", "whole log within", "its slowest worker", "effect of the run length"):
        assert words in " ".join(advice.assumed)


@pytest.mark.slow
def test_a_stated_length_is_not_shortened(tmp_path, monkeypatch):
    monkeypatch.setattr(short_runs, "MAX_SMALL_CLUSTER", 1)
    monkeypatch.setattr(short_runs, "EXCHANGES", 1)
    shortened = answer(tmp_path / "shortened", {"time_s": 0.1}, 2)
    stated = answer(tmp_path / "stated", {"time_s": 0.1}, 2, until={"gradient_steps": 704})
    assert minibatches(shortened)["allreduce"] < 2 * timing.STEPWISE_ROUNDS
    assert minibatches(stated) == dict.fromkeys(minibatches(shortened), 704)
    notes = ["kept short" in " ".join(advice.assumed) for advice in (shortened, stated)]
    assert notes == [True, False]


def minibatches(advice):
    """Return the minibatches that all workers of each candidate have processed."""
    steps = advice.results.summary()["gradient_steps"]
    return {name: steps[name] * arm.accumulate for name, arm in advice.results.scenario.arms.items()}
