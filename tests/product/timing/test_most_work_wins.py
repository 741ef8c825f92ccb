"""Work that a live worker holds is never replaced by less work, and the goodput omits the work that has lost."""

import numpy as np
import pytest

import gossim

RATE = 0.002
ALGORITHMS = {
    "allreduce": {"name": "allreduce"},
    "diloco": {"name": "diloco", "period": 4, "outer": {"learning_rate": 1}},
    "slowmo": {"name": "slowmo", "period": 4, "base": "local_sgd", "slow_momentum": 0},
}


def run(algorithm, faults, **sections):
    scenario = {
        "workers": 2,
        "until": {"time_s": 30.05},
        "problem": {"model": {"name": "quadratic", "spectrum": [1], "optimum": 3.0}},
        "optimizer": {"learning_rate": RATE},
        "compute": {"time_s": 0.1},
        "network": {"latency_s": 0},
        "faults": faults,
        "heartbeat_timeout_s": 0.01,
        "probe": {"every_s": 1, "recovery": False, "values": True, "goodput": True},
        "dtype": "float64",
        "arms": [algorithm],
    }
    return gossim.run(scenario | sections, quiet=True, jobs=1)


def outage(worker, at_s, until_s, parameters="kept"):
    return {
        "name": "crash",
        "workers": [worker],
        "at_s": at_s,
        "back_after_s": until_s - at_s,
        "parameters": parameters,
    }


def steps_held(results):
    """With one loss and plain means, x tells how many steps have led to it."""
    return np.log(1 - results.values()[:, :, 0] / 3) / np.log(1 - RATE)


@pytest.mark.parametrize("parameters", ["kept", "fetched"])
@pytest.mark.parametrize("name", ALGORITHMS)
def test_the_steps_of_a_stale_worker_count_neither_in_the_model_nor_in_the_goodput(name, parameters):
    """Worker 0 trains alone from 20 s to 25 s, from the model of the first second. Or it returns only at 25 s."""
    best = outage(1, 19.03, 25.03, parameters)
    stale = run(ALGORITHMS[name], [outage(0, 1.03, 20.03), best])
    absent = run(ALGORITHMS[name], [outage(0, 1.03, 25.03), best])

    assert steps_held(stale)[-1].min() > 230
    assert steps_held(stale)[-1] == pytest.approx(steps_held(absent)[-1], abs=4)
    assert stale.probes["gradient_steps"].iloc[-1] >= absent.probes["gradient_steps"].iloc[-1] + 45
    assert stale.probes["goodput"].iloc[-1] == pytest.approx(absent.probes["goodput"].iloc[-1], abs=8 * 0.1 / 60)


@pytest.mark.parametrize("name", ALGORITHMS)
def test_the_goodput_omits_a_lead_that_has_been_overtaken(name):
    """Worker 1 is 3 s ahead when it fails, and worker 0 then trains for 20 s."""
    results = run(ALGORITHMS[name], [outage(0, 1.03, 5.03), outage(1, 4.03, 25.03)])
    useful_s = 2 * 1 + 20 + 2 * 5
    assert results.probes["goodput"].iloc[-1] == pytest.approx(useful_s / 60, abs=12 * 0.1 / 60)


@pytest.mark.parametrize("start_factor", [1e-10, 1e-7])
@pytest.mark.parametrize("algorithm", ["qg_dsgdm", "decentlam", {"name": "slowmo", "period": 1}], ids=str)
def test_a_warm_up_from_a_tiny_rate_ends_like_one_from_zero(algorithm, start_factor):
    def loss(factor):
        schedule = {"name": "warmup", "over_steps": 10, "start_factor": factor}
        problem = {"model": {"name": "quadratic", "dim": 20, "optimum": {"distribution": "norm"}, "start": 0.7}}
        scenario = {"workers": 3, "until": {"steps": 15}, "problem": problem, "arms": [algorithm], "dtype": "float32"}
        results = gossim.run(scenario | {"optimizer": {"learning_rate": 0.002, "schedule": schedule}}, quiet=True)
        return results.probes["train_loss"].iloc[-1]

    assert loss(start_factor) == pytest.approx(loss(0), rel=1e-3)


def test_diloco_with_a_fresh_inner_optimizer_is_fedavg_with_one():
    def values(algorithm):
        optimizer = {"learning_rate": 0.05, "momentum": 0.9}
        return run(algorithm, [], optimizer=optimizer, until={"time_s": 3}, heartbeat_timeout_s=None).values()

    fedavg = values({"name": "local_sgd", "period": 4, "reset_optimizer": True})
    np.testing.assert_allclose(values(ALGORITHMS["diloco"] | {"reset_optimizer": True}), fedavg, atol=1e-12)
    assert not np.allclose(values(ALGORITHMS["diloco"]), fedavg)
    with pytest.raises(gossim.ScenarioError, match="reset_optimizer"):
        values(ALGORITHMS["diloco"] | {"reset_optimizer": True, "fragments": 2})


def test_the_work_of_an_earlier_phase_stays_in_the_goodput():
    phases = [{"algorithm": "allreduce", "until": {"steps": 20}}, {"algorithm": {"name": "local_sgd", "period": 2}}]
    results = run({"name": "phases", "phases": phases}, [], metric="goodput", heartbeat_timeout_s=None)
    assert results.probes.goodput.iloc[-1] == pytest.approx(1, abs=0.01)


def test_a_round_that_outlasts_its_timeout_says_so():
    """Worker 0 misses two means. Worker 1 then stalls, with the only model that holds them."""
    stalls = [
        {"name": "temporary", "workers": [0], "factor": 8, "from_s": 0, "until_s": 8},
        {"name": "temporary", "workers": [1], "factor": 100, "from_s": 7, "until_s": 100},
    ]
    sections = {"compute": {"time_s": 1, "stragglers": stalls}, "heartbeat_timeout_s": None}
    results = run({"name": "local_sgd", "period": 3, "timeout_s": 0.3}, [], **sections)
    assert "outlasted its timeout" in str(results.manifest["runs"][0])
