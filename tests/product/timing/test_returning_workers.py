"""Who restores a worker that returns to an all-reduce, when that happens, and when setbacks end a run."""

from __future__ import annotations

import numpy as np
import pytest

import gossim

pytestmark = pytest.mark.usefixtures("sparse_distances")

CLUSTER = {
    "workers": 2,
    "until": {"time_s": 12},
    "problem": {"model": {"name": "quadratic", "dim": 2, "optimum": {"distribution": "norm"}}},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 1},
    "heartbeat_timeout_s": 0.1,
    "probe": {"every_s": 0.5, "values": True, "recovery": False},
    "arms": ["allreduce"],
}


def run(**sections):
    return gossim.run(CLUSTER | sections, quiet=True, jobs=1)


def outage(worker, at_s, back_after_s, parameters="kept"):
    return {"name": "crash", "workers": [worker], "at_s": at_s, "back_after_s": back_after_s, "parameters": parameters}


@pytest.mark.parametrize("collective", ["ring", "parameter_server"])
def test_no_model_arrives_from_a_worker_that_fails_during_the_transfer(collective):
    """The round closes at 6.6 s at the latest, and takes over 4 s. The returning worker then has its reset model."""
    results = run(
        arms=[{"name": "allreduce", "collective": collective}],
        network={"latency_s": 0, "bandwidth_bytes_per_s": 100, "message_bytes": 200},
        faults=[outage(1, 0, 5.5, "reset"), {"name": "crash", "workers": [0], "at_s": 7}],
        until={"time_s": 30},
    )
    steps = results.workers.query("worker == 1")["steps"].to_numpy()
    values = results.values()
    before_own_step = np.flatnonzero(steps)[0] - 1
    assert not np.allclose(values[10, 0], values[0, 0])
    assert np.array_equal(values[before_own_step, 1], values[0, 1])


def test_every_contributor_is_equally_likely_to_restore_a_worker():
    """The state takes 3 s from the slow worker, and no time from the two others."""
    returns = 150

    def slow_restorations(slow):
        up = [1 if worker == slow else 1e9 for worker in range(4)]
        results = run(
            workers=4,
            problem="none",
            optimizer=None,
            probe={"every_s": 1000},
            until={"time_s": 30 * returns + 20},
            network={"latency_s": 0, "message_bytes": 3, "bandwidth_bytes_per_s": {"up": up, "down": 1e9}},
            faults=[outage(3, 10 + 30 * number, 10) for number in range(returns)],
        )
        rounds_s = results.timeline.query("worker == 1 and activity == 'sending'").eval("end_s - start_s")
        return (rounds_s > 7).sum()

    for slow in (0, 2):
        assert abs(slow_restorations(slow) - returns / 3) < 5 * np.sqrt(returns * 2 / 9)


@pytest.mark.parametrize("back_after_s", [0.1, 0.2, 0.5, 1.1, 3.2, 4.0])
@pytest.mark.parametrize("threshold", [0.0, 0.05])
def test_a_worker_that_returns_during_a_round_waits_for_it(back_after_s, threshold):
    results = run(
        workers=6,
        until={"steps": 12},
        compute={"time_s": 0.125, "stragglers": [{"workers": [0], "factor": 2}]},
        network={"latency_s": 0.25},
        faults=[outage(3, 0, back_after_s)],
        arms=[{"name": "dynamic_averaging", "threshold": threshold}],
    )
    steps = results.workers.tail(6).set_index("worker")["steps"]
    assert steps[3] <= steps.drop(3).max() + 1


CHURN = {"name": "churn", "mean_up_s": 0.05, "mean_down_s": 0.01, "parameters": "kept"}
RESTART = {"heartbeat_timeout_s": None, "restart": {"checkpoint_every_s": 1000, "load_s": 0}}
HOPELESS = {
    "no_gradient_finishes": {"arms": ["gosgd_push"], "compute": {"time_s": 10}},
    "no_group_forms": {"regroup_s": 60},
    "no_checkpoint_is_saved": RESTART | {"compute": {"time_s": 0.01}},
    "no_checkpoint_is_loaded": RESTART | {"restart": {"checkpoint_every_s": 1, "load_s": 100}},
}


@pytest.mark.parametrize("name", HOPELESS)
def test_a_run_that_failures_keep_from_its_steps_ends_with_an_error(name, pretend):
    pretend.limits(setbacks=100)
    sections = {"faults": [CHURN], "probe": {"every_s": 1000}} | HOPELESS[name]
    with pytest.raises(gossim.RunError, match="has failed 100 times .* set until.time_s"):
        run(until={"steps": 200}, **sections)


def test_a_run_whose_server_discards_a_growing_backlog_ends_with_an_error(pretend):
    """The workers do not await their replies, and send more than the server's link carries."""
    pretend.limits(setbacks=50)
    arms = [{"name": "ringmaster", "delay_bound": 1, "stop": False, "timeout_s": 0.01}]
    network = {"bandwidth_bytes_per_s": 8, "sharing": "fifo"}
    with pytest.raises(gossim.RunError, match="discarded a gradient of worker . 50 times .* set until.time_s"):
        run(until={"steps": 200}, arms=arms, network=network, heartbeat_timeout_s=None, probe={"every_s": 1000})


def test_discarded_updates_do_not_end_a_run_whose_steps_count_without_the_server(pretend):
    """After the partition, about 20 stale updates of worker 1 arrive at once."""
    pretend.limits(setbacks=10)
    arms = [{"name": "decoupled_diloco", "period": 1, "quorum": 1}]
    network = {"latency_s": 0.01, "resend": True, "partitions": [{"from_s": 1, "until_s": 20.5, "groups": [[0], [1]]}]}
    results = run(until={"steps": 30}, arms=arms, network=network, heartbeat_timeout_s=None)
    assert results.probes["gradient_steps"].iloc[-1] == 60


def test_many_failures_do_not_end_a_run_that_gets_further():
    """Worker 0 fails about 2,500 times, while worker 1 takes its steps in a few events."""
    results = run(until={"steps": 75}, arms=["sgd"], faults=[CHURN | {"workers": [0]}], probe={"every_s": 1000})
    assert results.probes["gradient_steps"].iloc[-1] == 150


class Reporting(gossim.Algorithm):
    def worker(self, w):
        while True:
            computing = w.compute_gradient(wait=False)
            w.log("mean_s", w.mean_gradient_s)
            w.step((yield from computing))


def test_the_mean_time_of_a_gradient_knows_only_those_that_have_finished():
    """The gradients take 3 s, then 3 s until the crash at 4 s, and then 1 s."""
    slow = {"name": "temporary", "workers": [0], "factor": 3, "from_s": 0, "until_s": 6}
    results = run(
        until={"time_s": 9.5},
        arms=[{"name": f"{__name__}:Reporting"}],
        compute={"time_s": 1, "stragglers": [slow]},
        faults=[outage(0, 4, 3)],
    )
    assert results.logs.query("worker == 0")["value"].tolist() == pytest.approx([1, 3, 3, 2, 5 / 3])
