"""Messages, gossip and means of vectors: their values, times and bytes, also with failures and lost messages."""

from collections import deque

import numpy as np
import pytest
import torch

from gossim.algorithms import COMPRESSIONS, Fragment
from gossim.testing import check_algorithm
from support.on_vectors import algorithm_of, idle, logs_of, run

pytestmark = pytest.mark.system

STARTS = [[1.0, 0.0], [0.0, 8.0], [4.0, 4.0], [-2.0, 3.0]]
AVERAGING = {
    "problem": {"model": {"name": "average", "values": STARTS}},
    "optimizer": None,
    "compute": {"time_s": 1.0},
    "network": {"latency_s": 0.25, "bandwidth_bytes_per_s": None},
    "until": {"time_s": 10.0},
    "probe": {"every_s": 10.0},
}
COMPRESSED = {  # of 10 × 64 + 10 numbers in float64
    "none": ({}, 650 * 8),
    "top_k": ({"fraction": 0.1}, 65 * 16),
    "random_k": ({"fraction": 0.1}, 65 * 8),
    "sign": ({}, 82 + 8),
    "quantize": ({"bits": 4}, 325 + 2 * 8),
    "low_rank": ({"rank": 2}, (2 * (10 + 64) + 10) * 8),
}
CHURN = [{"name": "churn", "mean_up_s": 2.0, "mean_down_s": 0.4, "parameters": "kept"}]


def test_gossip_applies_given_weights_without_a_declaration():
    matrix = np.array([[5, 3, 0, 2], [3, 6, 1, 0], [0, 1, 5, 4], [2, 0, 4, 4]]) / 10

    def worker(w):
        norm = w.x.norm()
        for _ in range(3):
            w.x, norm = yield from w.gossip(w.x, norm)
        w.log("norm", norm)
        yield from idle(w)

    world, stats, rows = run(worker, **AVERAGING, topology={"name": "mixing_matrix", "matrix": matrix.tolist()})
    power = np.linalg.matrix_power(matrix, 3)
    np.testing.assert_allclose(rows[-1], power @ STARTS, atol=1e-14)
    logs = logs_of(world).sort_values("worker")
    np.testing.assert_allclose(logs.value, power @ np.linalg.norm(STARTS, axis=1))
    assert set(logs.time_s) == {0.75}
    assert (stats[-1].messages_sent, stats[-1].bytes_sent) == (3 * 8, 3 * 8 * (16 + 8))


def test_gossip_and_the_mailbox_do_not_take_each_others_messages():
    def worker(w):
        total = w.zeros()
        for _ in range(3):
            w.send((w.index + 1) % 4, w.zeros() + 1)
            yield w.wait(0.5 * w.index)
            total = sum((message.vectors[0] for message in w.receive()), total)
            yield from w.gossip(w.x)
        yield w.wait(3)
        w.x = sum((message.vectors[0] for message in w.receive()), total)
        yield from idle(w)

    world, _, rows = run(worker, **AVERAGING, topology="ring")
    assert (rows[-1] == 3).all()
    assert world.summary().messages_lost == 0


def test_all_mean_has_the_time_and_the_bytes_of_a_ring_at_the_true_size():
    def worker(w):
        w.log("scalar", (yield from w.all_mean(w.x.sum())))
        w.log("number", (yield from w.all_mean(w.index)))
        w.x = yield from w.all_mean(w.x)
        w.log("vector", 0)
        yield from idle(w)

    network = {"latency_s": 0.1, "bandwidth_bytes_per_s": 100.0, "sharing": "none"}
    world, stats, rows = run(worker, **AVERAGING | {"network": network})
    np.testing.assert_allclose(rows[-1], [np.mean(STARTS, axis=0)] * 4)
    logs = logs_of(world).query("worker == 2")
    assert logs.value.tolist() == [np.sum(STARTS) / 4, 1.5, 0]
    assert logs.time_s.tolist() == pytest.approx(np.cumsum([6 * (0.1 + size / 4 / 100) for size in (8, 8, 16)]))
    assert stats[-1].bytes_sent == 6 * (8 + 8 + 16)


def test_a_trigger_sends_exactly_the_messages_of_a_numpy_loop():
    def worker(w):
        sent = w.x
        while True:
            w.step((yield from w.compute_gradient()))
            for message in w.receive():
                w.x = (w.x + message.vectors[0]) / 2
            if (yield from w.read((w.x - sent).norm())) > 0.3:
                sent = w.x
                w.send((w.index + 1) % w.workers, sent)

    x, sent, inbox, messages = np.zeros((4, 2)), np.zeros((4, 2)), {}, 0
    for _ in range(40):
        x = x - 0.05 * np.array([1, 4]) * (x - STARTS)
        for receiver, vector in inbox.items():
            x[receiver] = (x[receiver] + vector) / 2
        moved = np.flatnonzero(np.linalg.norm(x - sent, axis=1) > 0.3)
        sent[moved] = x[moved]
        inbox = {(index + 1) % 4: x[index].copy() for index in moved}
        messages += len(moved)
    messages -= len(inbox)  # these have taken no time, and are not merged yet
    model = {"name": "quadratic", "dim": 2, "spectrum": [1, 4], "optimum": STARTS}
    for reference in (False, True):
        _, stats, rows = run(
            worker, reference, problem={"model": model}, compute={"time_s": 1.0}, until={"time_s": 40.0}
        )
        np.testing.assert_allclose(rows[-1], x, atol=1e-13)
        assert 20 < stats[-1].messages_sent == messages < 160
        assert stats[-1].bytes_sent == 16 * messages


def two_calls(method):
    def worker(w):
        yield from getattr(w, method)(w.zeros() + 7)  # only once, so a recovering worker must not wait for it
        while True:
            yield from w.compute_gradient()
            one = yield from getattr(w, method)(w.zeros() + 1)
            yield from w.compute_gradient()
            if w.index:
                two = yield from getattr(w, method)(w.zeros() + 2)
            else:
                two = yield from getattr(w, method)(2 + w.zeros())
            w.log("error", abs(one.mean() - 1) + abs(two.mean() - 2))

    return worker


@pytest.mark.parametrize("method", ["gossip", "all_mean"])
def test_a_recovering_worker_joins_the_same_call_as_the_others(method):
    network = {"latency_s": 0.01, "bandwidth_bytes_per_s": None, "loss": 0.05}
    world, _, _ = run(two_calls(method), faults=CHURN, network=network, topology="ring", until={"time_s": 35.0})
    logs = logs_of(world)
    assert logs.value.max() < 1e-12
    assert logs.query("time_s > 25").groupby("worker").size().min() >= 3
    assert logs.query("time_s > 25").worker.nunique() == 4


@pytest.mark.parametrize("parameters", ["kept", "fetched"])
def test_a_recovering_worker_that_misses_an_all_mean_does_not_block_gossip(parameters):
    def worker(w):
        while True:
            yield from w.compute_gradient()
            one = yield from w.gossip(1.0)
            two = yield from w.all_mean(2.0)
            w.log("error", abs(one - 1) + abs(two - 2))

    network = {"latency_s": 0.05, "bandwidth_bytes_per_s": None, "loss": 0.1}
    faults = [CHURN[0] | {"parameters": parameters, "mean_up_s": 4.0}]
    world, _, _ = run(worker, faults=faults, network=network, topology="ring", until={"time_s": 60.0})
    logs = logs_of(world)
    assert logs.value.max() < 1e-12
    assert logs.query("time_s > 50").worker.nunique() == 4


def test_all_mean_leaves_out_a_failed_worker_after_the_timeout():
    def worker(w):
        yield from w.all_mean(0, timeout_s=2.0)
        yield w.wait(1.0)
        w.log("mean", (yield from w.all_mean(w.index, timeout_s=2.0)))
        yield from idle(w)

    network = {"latency_s": 0.0, "bandwidth_bytes_per_s": None}
    faults = [{"name": "crash", "workers": [3], "at_s": 0.5}]
    logs = logs_of(run(worker, **AVERAGING | {"network": network}, faults=faults)[0])
    assert logs.value.tolist() == [1, 1, 1]
    assert set(logs.time_s) == {2.5}


def test_a_server_has_vectors_a_mailbox_and_reads():
    def worker(w):
        while True:
            w.send(w.server(), (yield from w.compute_gradient()))
            yield w.news()
            w.x = w.receive()[0].vectors[0]

    def serve(self, server):
        while True:
            gradients = []
            while len(gradients) < server.workers:
                yield server.news()
                gradients += [message.vectors[0] for message in server.receive()]
            mean = sum(gradients) / len(gradients)
            server.log("norm", (yield from server.read(mean.norm())))
            server.step(mean)
            for index in range(server.workers):
                server.send(index, server.x)

    def synchronous(w):
        while True:
            w.step((yield from w.all_mean((yield from w.compute_gradient()))))

    sections = {"network": {"latency_s": 0.0, "bandwidth_bytes_per_s": None}, "until": {"time_s": 2.0}}
    sections["optimizer"] = {"learning_rate": 0.05, "momentum": 0.9}
    world, _, rows = run(worker, members={"servers": 1, "serve": serve}, **sections)
    torch.testing.assert_close(rows[-1][-1], run(synchronous, **sections)[2][-1][0])
    assert set(logs_of(world).worker) == {4}


def asking(w):
    while True:
        w.step((yield from w.compute_gradient()))
        if not w.alone:
            answer = yield w.ask(w.random_peer(), "closer", w.x, timeout_s=0.5)
            for message in filter(None, [answer, *w.receive()]):
                w.x = message.vectors[0]


def closer(self, other, message, reply):
    mean = (other.x + message.vectors[0]) / 2
    if (yield from other.read(other.loss(mean) - other.loss())) < 0:
        other.x = mean
    reply(mean)


def pushing(w):
    while True:
        w.step((yield from w.compute_gradient()))
        for message in w.receive():
            total = w.alpha + message.alpha
            w.x = (w.alpha * w.x + message.alpha * message.vectors[0]) / total
            w.alpha = total
        if not w.alone:
            w.push(w.random_peer(), w.x)


def averaging(w):
    while True:
        w.step((yield from w.compute_gradient()))
        w.x = yield from w.gossip(w.x)
        if (yield from w.read((yield from w.all_mean(w.x.norm())))) > 0.5:
            w.x = yield from w.all_mean(w.x)


@pytest.mark.parametrize("faults", [pytest.param(False, marks=pytest.mark.slow), True])
@pytest.mark.parametrize(
    ("worker", "members"), [(asking, {"closer": closer}), (pushing, {"weighted": True}), (averaging, {})]
)
def test_check_algorithm_accepts_algorithms_on_vectors(worker, members, faults):
    check_algorithm(algorithm_of(worker, **members), faults=faults, clusters=1 if faults else 8)


def test_probes_score_the_output_that_was_assigned_last():
    def worker(w):
        yield w.wait(1.0 + w.index)
        w.output = w.x * 2
        yield from idle(w)

    _, stats, rows = run(worker, **AVERAGING | {"probe": {"every_s": 2.5}})
    assert [probe.served for probe in stats[:2]] == [False, True]
    assert rows[1][-1].tolist() == [0, 16]
    assert rows[-1][-1].tolist() == [-4, 6]


def test_an_integer_beside_a_vector_is_a_number_and_not_a_row():
    def worker(w):
        answer = yield w.ask((w.index + 1) % 4, "count", [w.x, 3])
        w.log("count", answer.vectors[0])
        yield from idle(w)

    def count(self, other, message, reply):
        reply(2, other.x, message.vectors[1])

    world, stats, _ = run(worker, members={"count": count}, **AVERAGING)
    assert logs_of(world).value.tolist() == [2] * 4
    assert stats[-1].bytes_sent == 4 * (24 + 32)


@pytest.mark.slow
def test_check_algorithm_tells_a_bounded_history_from_a_leak():
    def keeping(length):
        def worker(w):
            history = deque(maxlen=length)
            while True:
                g = yield from w.compute_gradient()
                history.append(g.norm())
                w.step(g)

        return algorithm_of(worker)

    check_algorithm(keeping(40), clusters=3)
    with pytest.raises(AssertionError, match="do not keep every vector, scalar or message"):
        check_algorithm(keeping(None), clusters=1)


@pytest.mark.sample("low_rank")
@pytest.mark.parametrize("name", COMPRESSED)
def test_a_compressed_vector_has_its_compressed_size(name):
    options, size_bytes = COMPRESSED[name]

    def worker(w):
        g = yield from w.compute_gradient()
        for _ in range(3):
            compressed = w.compress(g, COMPRESSIONS[name](**options))
            w.send((w.index + 1) % w.workers, compressed)
            w.log("alignment", compressed @ g)
        yield from idle(w)

    problem = {"model": {"name": "logistic"}, "data": {"name": "digits"}, "batch_size": 8}
    world, stats, _ = run(worker, problem=problem, until={"time_s": 1.0})
    assert stats[-1].bytes_sent == 12 * size_bytes
    assert (logs_of(world).value > 0).all()


def test_a_short_timeout_does_not_drop_a_message_that_is_on_its_way():
    def worker(w):
        yield w.wait(2.0 * (w.index == 1))
        for _ in range(2):
            w.x = yield from w.gossip(w.x, timeout_s=0.01)
        yield from idle(w)

    late_crash = [{"name": "crash", "workers": [0], "at_s": 9.9}]
    rows = run(worker, **AVERAGING, topology="ring", faults=late_crash)[2]
    ring = (np.eye(4) + np.roll(np.eye(4), 1, 0) + np.roll(np.eye(4), -1, 0)) / 3
    np.testing.assert_allclose(rows[-1], ring @ ring @ STARTS)


def test_a_server_invites_the_clients_of_its_choice():
    matches = []

    def serve(self, server):
        while True:
            chosen = server.rng.choice(4, 2, replace=False)
            updates = yield from server.invite(None, server.x, clients=chosen)
            matches.append([message.sender for _, message in updates] == sorted(chosen))

    def worker(w):
        while True:
            invited = yield from w.invitation(1)
            invited.reply((yield from w.compute_gradient()))

    run(worker, members={"servers": 1, "serve": serve})
    assert set(matches) == {True}


@pytest.mark.parametrize("keeps_rest", [False, True])
def test_gossip_averages_a_part(keeps_rest):
    def worker(w):
        w.x = yield from w.gossip(w.x, part=Fragment(0, 2), keeps_rest=keeps_rest)
        yield from idle(w)

    np.testing.assert_allclose(run(worker, **AVERAGING)[2][-1], [[0.75, y if keeps_rest else 0] for _, y in STARTS])


@pytest.mark.parametrize("period", [None, 12])
def test_only_a_gossip_that_is_never_collected_gets_a_warning(period):
    def worker(w):
        while True:
            pending = w.gossip(w.x, wait=False)
            yield from w.local_steps(period)
            w.x = yield from pending

    mistakes = run(worker, until={"gradient_steps": 90})[0].summary().mistakes
    assert any("test_communication.py, line" in text for text in mistakes) == (period is None)
