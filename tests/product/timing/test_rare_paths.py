"""Situations that ordinary runs do not reach, each with a result that is worked out by hand."""

from __future__ import annotations

import numpy as np

import gossim
from gossim.testing import events

CLUSTER = {
    "workers": 2,
    "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 1}},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 1},
    "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
}


def run(algorithm, **sections):
    return gossim.run(CLUSTER | sections | {"arms": {"arm": {"algorithm": algorithm}}}, quiet=True, jobs=1)


def test_a_wait_that_is_shorter_than_the_earlier_ones_is_not_reported():
    """The fast worker waits for 2 s in each round. The run ends 0.5 s into its fourth wait."""
    compute = {"time_s": 1, "stragglers": [{"workers": [1], "factor": 3}]}
    (entry,) = run("allreduce", compute=compute, until={"time_s": 10.5}).manifest["runs"]
    assert not entry.get("waits")


def test_a_server_starts_at_the_mean_of_the_workers_that_are_up():
    scenario = CLUSTER | {
        "workers": 3,
        "problem": {"model": {"name": "average", "values": [1, 3, 50]}},
        "optimizer": None,
        "faults": [{"name": "crash", "workers": [2], "at_s": 0}],
        "until": {"time_s": 2},
        "arms": [{"name": "easgd", "period": 1, "moving_rate": 0.2, "timeout_s": 1}],
    }
    world, rows = next(events(scenario))
    assert rows[world.servers[0].row].item() == 2


class CountsAfterMessage(gossim.Algorithm):
    """Worker 1 counts its gradient only when a message of worker 0 has arrived."""

    def worker(self, w):
        while True:
            if w.index == 0:
                w.send(1, w.x)
            gradient = yield from w.compute_gradient(counts=False)
            if w.index == 1:
                yield w.news()
                w.receive()
            w.step(gradient)
            w.count_step()


def test_a_step_that_counts_after_its_communication_does_not_prolong_the_run():
    network = {"latency_s": 4, "bandwidth_bytes_per_s": None}
    last = run(CountsAfterMessage(), network=network, until={"steps": 1}).probes.iloc[-1]
    assert (last["time_s"], last["gradient_steps"]) == (2, 2)


class Impatient(gossim.Algorithm):
    def worker(self, w):
        while True:
            yield w.compute_gradient(wait=False) | w.wait(0.5)
            yield from w.local_steps(1)


def test_abandoned_gradients_are_counted():
    """Each worker abandons a gradient in each of five cycles of 1.5 s."""
    (entry,) = run(Impatient(), until={"time_s": 7.6}).manifest["runs"]
    assert entry["discarded_gradients"] == 2 * 5


class LateGroup(gossim.Algorithm):
    brings_back = True

    def worker(self, w):
        yield w.wait(max(0, 2 - w.now_s))
        group = yield from w.group(timeout_s=0.1, brings_back=True)
        while True:
            gradient = yield from w.compute_gradient(group=group)
            w.step((yield from w.all_mean(gradient, group=group)))


def test_a_worker_that_was_down_when_its_group_formed_gets_the_parameters_of_the_others():
    crash = {"name": "crash", "workers": [2], "at_s": 1, "back_after_s": 4.5, "parameters": "kept"}
    results = run(LateGroup(), workers=3, faults=[crash], until={"time_s": 12})
    assert results.workers.groupby("worker")["steps"].max().min() > 0
    assert np.ptp(results.values()[-1], axis=0).max() == 0


class Overlapping(gossim.Algorithm):
    """Takes a step while the others average, with one backup worker."""

    def worker(self, w):
        group = yield from w.group(backup=1)
        while True:
            averaging = w.all_mean(w.x, group=group, wait=False)
            yield from w.local_steps(1)
            w.x = yield from averaging


def test_a_worker_that_loses_a_tie_still_counts_as_computing():
    results = run(Overlapping(), workers=4, until={"time_s": 10})
    assert results.activities["computing_s"].tolist() == [10] * 4


def test_a_single_worker_needs_no_latency_for_the_server_of_its_collective(tmp_path):
    pings = tmp_path / "pings.csv"
    pings.write_text("time_s,rank,latency_s\n0,0,0.1\n1,0,0.2\n")
    network = {"latency_s": {"replay": str(pings), "worker": "rank", "column": "latency_s"}}
    results = run(
        {"name": "allreduce", "collective": "parameter_server"}, workers=1, network=network, until={"steps": 3}
    )
    assert results.probes["time_s"].iloc[-1] == 3
