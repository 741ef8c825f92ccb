"""A worker may return from `worker`. The others continue without it, and the run ends with the last."""

from typing import ClassVar

import numpy as np
import pytest

import gossim
from support.on_vectors import algorithm_of
from support.scenarios import scenario

pytestmark = pytest.mark.system

CLUSTER = {
    "topology": "ring",
    "compute": {"time_s": 1},
    "network": {"latency_s": 0.25, "bandwidth_bytes_per_s": None},
    "until": {"time_s": 100},
    "probe": {"every_s": 10, "values": True},
}


def by_gossip(w):
    return (yield from w.gossip(w.x))


def by_all_mean(w):
    return (yield from w.all_mean(w.x))


def by_mix(w):
    w.tell(w.x)
    received = yield from w.mix(timeout_s=0.5)
    w.round += 1
    return w.x + sum((weight * (message.vectors[0] - w.x) for weight, message in received), w.zeros())


AVERAGES = [by_gossip, by_all_mean, by_mix]


def run(average, steps_of, **sections):
    def worker(w):
        while w.steps < steps_of(w.index):
            w.step((yield from w.compute_gradient()))
            w.x = yield from average(w)

    return gossim.run(scenario(algorithm=algorithm_of(worker), **CLUSTER | sections))


def final_steps(results):
    return results.workers.groupby("worker")["steps"].last().tolist()


@pytest.mark.parametrize("average", AVERAGES)
def test_a_counted_loop_is_the_start_of_an_endless_one(average, caplog):
    counted = run(average, lambda worker: 6)
    end_s = counted.probes["time_s"].iloc[-1]
    assert final_steps(counted) == [6] * 4
    assert end_s == pytest.approx(6 * (2.5 if average is by_all_mean else 1.25))
    endless = run(average, lambda worker: np.inf, until={"time_s": end_s})
    assert (counted.values()[-1] == endless.values()[-1]).all()
    unused = ["topology = ring: has no effect, because the algorithms do not use it"]
    assert caplog.messages == (2 * unused if average is by_all_mean else [])


@pytest.mark.parametrize("loss", [None, 0.2])
@pytest.mark.parametrize("average", [by_gossip, by_all_mean])
def test_workers_stop_one_after_the_other(average, loss):
    network = CLUSTER["network"] | {"loss": loss}
    results = run(average, lambda worker: 2 + 3 * worker, network=network, until={"time_s": 1000})
    assert final_steps(results) == [2, 5, 8, 11]
    assert results.probes["time_s"].iloc[-1] < 1000
    assert results.diagnosis().empty


@pytest.mark.parametrize("average", AVERAGES)
def test_a_finished_worker_keeps_its_parameters_and_holds_nobody_up(average):
    results = run(average, lambda worker: 2 if worker == 0 else np.inf)
    values = results.values()
    assert (values[1:, 0] == values[-1, 0]).all()
    assert min(final_steps(results)[1:]) >= 40
    assert results.activities["computing_s"].iloc[0] == 2
    assert results.diagnosis().empty


def test_the_run_ends_if_the_other_workers_have_failed_for_good():
    faults = [{"name": "crash", "workers": [1], "at_s": 2.1}, {"name": "crash", "workers": [0], "at_s": 5}]
    results = run(by_gossip, lambda worker: 3 if worker == 0 else 8, faults=faults)
    assert final_steps(results) == [3, 1, 8, 8]
    assert results.probes["time_s"].iloc[-1] < 12
    assert results.activities["down_s"].iloc[0] > 0  # it fails although it has finished


class Uploads(gossim.Algorithm):
    servers: ClassVar[int] = 1

    def worker(self, w):
        w.send(w.server(), (yield from w.compute_gradient()))

    def serve(self, server):
        while True:
            yield server.news()
            for message in server.receive():
                server.step(message.vectors[0])


def test_the_last_messages_are_handled_before_the_run_ends():
    results = gossim.run(scenario(algorithm={"name": Uploads}, **CLUSTER | {"topology": "complete"}))
    assert results.probes["time_s"].tolist() == [0, 1.25]
    assert results.exchanges["merged"].tolist() == [1] * 4


class Periodic(Uploads):
    def serve(self, server):
        while True:
            yield server.wait(2)


def test_a_server_with_a_timer_does_not_keep_a_run_going_forever():
    sections = {"topology": "complete", "until": {"gradient_steps": 100}}
    assert gossim.run(scenario(algorithm={"name": Periodic}, **CLUSTER | sections)).probes["time_s"].tolist() == [0, 10]


def outage(worker, at_s, back_after_s):
    return {"name": "crash", "workers": [worker], "at_s": at_s, "back_after_s": back_after_s, "parameters": "kept"}


def by_push(w):
    w.send(w.random_peer(), w.x)
    yield w.wait(0.25)
    return sum((message.vectors[0] - w.x for message in w.receive()), w.zeros()) / 4 + w.x


OUTAGES = {
    **{f"for {seconds} s": [outage(2, 3.0, seconds)] for seconds in (0.5, 6.0, 9.0, 30.0)},
    "of two": [outage(0, 2.0, 7.0), outage(2, 3.0, 6.0)],
    "of all": [outage(0, 2.0, 6.0), *(outage(worker, 8.0 + worker, 0.5) for worker in (1, 2, 3))],
}


@pytest.mark.parametrize("outages", OUTAGES)
@pytest.mark.parametrize("later", [by_gossip, by_mix, by_push])
def test_a_worker_that_recovers_during_a_warm_up_rejoins(later, outages):
    def worker(w):
        while True:
            w.step((yield from w.compute_gradient()))
            w.x = yield from by_all_mean(w) if w.steps <= 6 else later(w)

    results = gossim.run(scenario(algorithm=algorithm_of(worker), **CLUSTER | {"faults": OUTAGES[outages]}))
    steps = results.workers.pivot(index="time_s", columns="worker", values="steps")
    assert (steps.loc[100] - steps.loc[60] >= 31).all()  # a round takes 1.25 s
    assert "stalled" not in results.diagnosis()["kind"].tolist()


def test_weight_that_drains_into_a_finished_worker_is_reported():
    def worker(w):
        while w.index or w.steps < 5:
            for message in w.receive():
                w.merge(message)
            w.step((yield from w.compute_gradient()))
            w.push(w.random_peer())

    results = gossim.run(scenario(algorithm=algorithm_of(worker, weighted=True), **CLUSTER))
    assert results.probes["alpha_sum"].iloc[-1] == pytest.approx(1)
    (text,) = results.diagnosis()["text"]
    assert "was sent to workers that had finished" in text


@pytest.mark.parametrize("average", [by_gossip, by_all_mean])
@pytest.mark.parametrize("overlaps", [False, True])
def test_a_pause_counts_as_waiting(average, overlaps):
    def worker(w):
        for _ in range(5):
            if overlaps:
                computing = w.compute_gradient(wait=False)
                yield w.wait(3)
                yield from computing
            else:
                yield from w.compute_gradient()
                yield w.wait(3)
            yield from average(w)
            yield w.wait(2)

    activities = gossim.run(scenario(algorithm=algorithm_of(worker), **CLUSTER)).activities
    assert activities["computing_s"].tolist() == [5] * 4
    assert activities["sending_s"].tolist() == [7.5 if average is by_all_mean else 0] * 4


def test_mixing_twice_in_a_round_is_reported(caplog):
    def forgetful(w):
        x = yield from by_mix(w)
        w.round -= 1
        return x

    run(forgetful, lambda worker: 3)
    assert "write `w.round += 1`" in caplog.text
