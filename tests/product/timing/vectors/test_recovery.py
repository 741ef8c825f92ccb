"""A recovered worker starts its method again, and must find its way back into the calls of the others."""

import itertools

import pytest

from support.on_vectors import idle, logs_of, run

NETWORK = {"latency_s": 0.02, "bandwidth_bytes_per_s": None}
METHODS = ("gossip", "all_mean")


def crash(worker, at_s, back_after_s):
    return {"name": "crash", "workers": [worker], "at_s": at_s, "back_after_s": back_after_s, "parameters": "kept"}


def average(w, method, number):
    mean = yield from getattr(w, method)(number)
    w.log(f"error of {number}", abs(mean - number))


def periodic(w, first, second):
    for step in itertools.count(1):
        yield from w.compute_gradient()
        yield from average(w, first, 1)
        if step % 3 == 0:
            yield from average(w, second, 2)


def after_a_warm_up(w, first, second):
    for _ in range(3):
        yield from average(w, first, 1)
    while True:
        yield from w.compute_gradient()
        yield from average(w, second, 2)


def alternating(w, first, second):
    while True:
        yield from average(w, first, 1)
        yield from w.compute_gradient()
        yield from average(w, second, 2)


@pytest.mark.parametrize("methods", list(itertools.product(METHODS, repeat=2)), ids="-".join)
@pytest.mark.parametrize("loop", [periodic, after_a_warm_up, alternating])
def test_only_the_same_calls_are_averaged_and_every_worker_goes_on(loop, methods):
    faults = [crash(1, 1.03, 0.33), crash(2, 2.0, 0.01)]
    world, _, _ = run(
        lambda w: loop(w, *methods), faults=faults, network=NETWORK, topology="ring", until={"time_s": 5.0}
    )
    logs = logs_of(world)
    assert logs.value.max() < 1e-12
    assert logs.query("time_s > 3.3 and name == 'error of 2'").worker.nunique() == 4


@pytest.mark.parametrize("method", METHODS)
def test_time_passes_while_the_only_running_worker_averages(method):
    def worker(w):
        while True:
            yield from average(w, method, 1)

    world, _, _ = run(worker, workers=2, faults=[crash(1, 0.1, 0.2)], network=NETWORK, until={"time_s": 0.5})
    assert logs_of(world).query("time_s > 0.4").worker.nunique() == 2


def test_a_sender_that_repeats_a_round_counts_once():
    def worker(w):
        if w.index == 2:
            yield w.wait(1.0)
        w.tell(w.x)
        mixed = yield from w.mix()
        w.log("senders", len(mixed))
        yield from idle(w)

    world, _, _ = run(worker, workers=3, faults=[crash(1, 0.1, 0.1)], network=NETWORK, until={"time_s": 2.0})
    assert logs_of(world).value.tolist() == [2, 2]


def test_a_worker_that_has_missed_all_messages_of_its_round_finds_the_call_of_the_others():
    """In the wrong call, its rounds would be odd, and the others would wait for it in the mean forever."""

    def worker(w):
        while True:
            yield from w.compute_gradient()
            yield from w.gossip(1)
            if w.index == 3:
                yield w.wait(1.0)
            yield from w.gossip(2)
            if w.round % 4 == 0:
                yield from average(w, "all_mean", 3)

    world, _, _ = run(worker, faults=[crash(1, 1.0, 0.5)], network=NETWORK, topology="ring", until={"time_s": 8.0})
    assert logs_of(world).query("time_s > 3").worker.nunique() == 4
