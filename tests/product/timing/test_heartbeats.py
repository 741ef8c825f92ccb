"""`heartbeat_timeout_s` gives every algorithm the same failure detector."""

import numpy as np
import pandas as pd
import pytest

import gossim
from support.algorithms import WITHOUT_READS

pytestmark = pytest.mark.usefixtures("sparse_distances")

CLUSTER = {
    "workers": 4,
    "until": {"time_s": 30},
    "problem": "none",
    "compute": {"time_s": 0.25},
    "network": {"latency_s": 0.0, "bandwidth_bytes_per_s": None, "message_bytes": 8},
    "probe": {"every_s": 1},
    "heartbeat_timeout_s": 5,
}
PUSH = {"name": "gosgd_push", "push_probability": 1}


class Gossips(gossim.Algorithm):
    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            w.x = yield from w.gossip(w.x)


class Averages(gossim.Algorithm):
    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            w.x = yield from w.all_mean(w.x)


class RepliesLater(gossim.Algorithm):
    """A peer keeps a request until the end of its step, so a crash loses it without any message being lost."""

    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            if w.index == 0:
                yield w.ask(1, "keep")
            while w.state(Kept):
                w.state(Kept).pop()()

    def keep(self, other, message, reply):
        other.state(Kept).append(reply)


class Kept(list):
    def __init__(self, w):
        super().__init__()


GOSSIP = {
    "pull": {"name": "gosgd_pull", "pull_probability": 1},
    "adpsgd": "adpsgd",
    "dpsgd": "dpsgd",
    "custom gossip": Gossips,
}
WAITING = GOSSIP | {
    "allreduce": "allreduce",
    "buckets": {"name": "allreduce", "buckets": 2},
    "local_sgd": {"name": "local_sgd", "period": 2},
    "timed": {"name": "timed_local_sgd", "period_s": 0.25},
    "diloco": {"name": "diloco", "period": 2, "outer": {"learning_rate": 1}},
    "custom mean": Averages,
}


def run(algorithm, network=(), **sections):
    links = {"network": CLUSTER["network"] | dict(network)}
    return gossim.run(CLUSTER | links | sections | {"arms": {"arm": {"algorithm": algorithm}}}, quiet=True)


def crash(down_s=None, at_s=10.1):
    back = {"back_after_s": down_s, "parameters": "fetched"} if down_s else {}
    return [{"name": "crash", "workers": [1], "at_s": at_s, **back}]


def partition(from_s, until_s):
    return {"from_s": from_s, "until_s": until_s, "groups": [[0], [1]]}


def long_waits(results):
    """Return the times at which the waits of worker 0 end, if they are longer than two steps."""
    waits = results.timeline.query("worker == 0 and activity == 'waiting' and end_s - start_s > 0.51")
    return waits["end_s"].tolist()


@pytest.mark.parametrize(("down_s", "end_s"), [(None, 15.1), (8, 15.1), (3, 13.1)])
@pytest.mark.parametrize("name", WAITING)
def test_one_wait_ends_at_the_detection_or_at_the_recovery(name, down_s, end_s):
    results = run(WAITING[name], workers=2, faults=crash(down_s))
    assert long_waits(results) == [pytest.approx(end_s)]
    steps = results.workers.pivot(index="time_s", columns="worker", values="steps")
    assert (steps.loc[30] - steps.loc[20]).tolist() == pytest.approx([40, 40 if down_s else 0], abs=1)


@pytest.mark.parametrize(("spans", "end_s"), [([(10, 20)], 15), ([(10, 13)], 13), ([(10, 13), (13, 20)], 15)])
@pytest.mark.parametrize("name", GOSSIP)
def test_gossip_waits_once_for_a_partition(name, spans, end_s):
    results = run(GOSSIP[name], {"partitions": [partition(*span) for span in spans]}, workers=2)
    assert long_waits(results) == [end_s]


@pytest.mark.parametrize(("down_s", "end_s"), [(None, 15.1), (3, 13.1)])
@pytest.mark.parametrize("at_s", [10.1, 10.35])
def test_a_request_that_its_receiver_has_kept_ends_too(down_s, end_s, at_s):
    results = run(RepliesLater, {"latency_s": 0.01}, workers=2, faults=crash(down_s, at_s))
    assert long_waits(results) == [pytest.approx(end_s + at_s - 10.1)]


def test_a_collective_stands_still_during_a_partition():
    steps = run("allreduce", {"partitions": [partition(10, 20)]}).probes.set_index("time_s")["gradient_steps"]
    assert steps[11] == steps[19] < steps[22]


@pytest.mark.parametrize("name", WAITING)
def test_steps_that_are_longer_than_the_timeout_change_nothing(name):
    compute = {"time_s": {"distribution": "expon", "scale": 1}}
    plain = run(WAITING[name], compute=compute, heartbeat_timeout_s=None)
    watched = run(WAITING[name], compute=compute, heartbeat_timeout_s=0.01, faults=crash(at_s=99))
    pd.testing.assert_frame_equal(watched.workers, plain.workers)


@pytest.mark.parametrize("name", WAITING)
def test_nobody_waits_for_a_worker_that_is_absent_from_the_start(name):
    assert long_waits(run(WAITING[name], faults=crash(at_s=0))) == []


def test_a_shorter_timeout_keeps_its_meaning():
    assert long_waits(run({"name": "allreduce", "timeout_s": 1}, faults=crash())) == [11.25]
    assert long_waits(run({"name": "allreduce", "timeout_s": 9}, faults=crash())) == [15.1]


def test_a_random_loss_is_not_detected():
    with pytest.raises(gossim.ScenarioError, match="must have a timeout_s"):
        run(GOSSIP["pull"], {"loss": 0.1})
    pull = GOSSIP["pull"] | {"timeout_s": 7}
    assert long_waits(run(pull, {"loss": 1.0}, faults=crash(at_s=99)))[:2] == [7.25, 14.5]


def test_the_other_neighbours_are_chosen_uniformly():
    exchanges = run(PUSH, faults=crash(at_s=0), until={"time_s": 500}).exchanges.query("sender == 0")
    assert exchanges["receiver"].tolist() == [2, 3]
    assert exchanges["messages"].tolist() == pytest.approx([1000, 1000], abs=5 * np.sqrt(2000 / 4))


def remaining_weight(random, blind_steps):
    """Push in a plain loop, in which worker 1 is dead and the others choose it for some steps."""
    alpha = np.array([0.25, 0, 0.25, 0.25])
    under_way = np.zeros(4)
    for step in range(blind_steps + 3):
        alpha /= 2
        sent = np.zeros(4)
        for worker in (0, 2, 3):
            peers = [peer for peer in range(4) if peer != worker and (peer != 1 or step < blind_steps)]
            sent[random.choice(peers)] += alpha[worker]
        sent[1] = 0
        alpha += under_way  # a message arrives during the next step, and is merged after that step's push
        under_way = sent
    return alpha.sum() + under_way.sum()


@pytest.mark.system
@pytest.mark.parametrize("steps", [1, 6])
def test_push_loses_as_much_weight_as_in_an_independent_loop(steps):
    seeds = 100
    sections = {"faults": crash(at_s=0.1), "heartbeat_timeout_s": steps / 4, "until": {"time_s": 4}}
    probes = run(PUSH, {"latency_s": 0.01}, repeats=seeds, **sections).probes
    weights = probes.pivot(index="seed", columns="time_s", values="alpha_sum")
    random = np.random.default_rng(0)
    expected = np.array([remaining_weight(random, steps) for _ in range(10 * seeds)])
    assert weights[4].mean() == pytest.approx(expected.mean(), abs=5 * expected.std() * np.sqrt(1.1 / seeds))
    assert weights[4].tolist() == pytest.approx(weights[2].tolist())


def test_the_diagnosis_names_the_key_only_if_it_would_help():
    def names_it(algorithm, delay_s):
        return "heartbeat_timeout_s" in run(algorithm, faults=crash(), heartbeat_timeout_s=delay_s).diagnosis().to_csv()

    assert names_it(PUSH, None)
    assert not names_it(PUSH, 5)
    assert not names_it(GOSSIP["pull"] | {"timeout_s": 0.1}, None)


@pytest.mark.system
@pytest.mark.parametrize("name", WITHOUT_READS)
def test_every_algorithm_survives_outages_without_a_timeout_or_is_rejected(name):
    faults = [crash(0.2 + 0.3 * worker, 1 + 1.37 * worker)[0] | {"workers": [worker]} for worker in range(4)]
    algorithm = {key: value for key, value in WITHOUT_READS[name].items() if key != "timeout_s"}
    network = {"latency_s": 0.01, "message_bytes": 1000, "partitions": [partition(3, 4.2)]}
    compute = {"time_s": {"distribution": "lognorm", "s": 0.3, "scale": 0.1}}
    try:
        results = run(algorithm, network, faults=faults, compute=compute, heartbeat_timeout_s=0.5, until={"time_s": 12})
    except gossim.ScenarioError:
        assert name not in ("gosgd_pull", "adpsgd", "dpsgd", "allreduce", "local_sgd", "timed_local_sgd", "diloco")
        return
    steps = results.workers.pivot(index="time_s", columns="worker", values="steps")
    assert (steps.loc[12] > steps.loc[10]).all()


@pytest.mark.parametrize("algorithm", ["allreduce", {"name": "allreduce", "backup": 1}, WAITING["buckets"]])
def test_all_reduce_keeps_its_workers_equal_and_learns_under_churn(algorithm):
    churn = [{"name": "churn", "mean_up_s": 4, "mean_down_s": 1, "parameters": "kept"}]
    task = {"problem": {"model": {"name": "quadratic", "dim": 3}}, "optimizer": {"learning_rate": 0.1}}
    probes = run(algorithm, {"latency_s": 0.01}, faults=churn, heartbeat_timeout_s=0.5, **task).probes
    assert probes["consensus_distance"].max() == 0
    assert probes["train_loss"].iloc[-1] < 0.01 * probes["train_loss"].iloc[0]


def test_a_restart_rejects_the_key():
    with pytest.raises(gossim.ScenarioError, match="cannot be combined with restart"):
        run("allreduce", faults=crash(3), restart={"checkpoint_every_s": 1, "load_s": 1})


@pytest.mark.parametrize(("algorithm", "is_said"), [(Gossips, True), (PUSH, False)], ids=["rounds", "push"])
def test_the_screen_says_if_only_the_detector_ends_the_waits(algorithm, is_said):
    screen = " ".join(str(run(algorithm, faults=crash())).split())
    assert ("The failure detector (heartbeat_timeout_s) lets" in screen) == is_said
