"""The schedule, the final average, recoveries and warnings follow what happened in a run."""

from __future__ import annotations

import numpy as np
import pytest

import gossim
from gossim.analysis import per_seed
from support.on_vectors import algorithm_of
from support.scenarios import scenario

pytestmark = pytest.mark.system

CLUSTER = {
    "workers": 4,
    "compute": {"time_s": 1},
    "network": {"latency_s": 0.1, "bandwidth_bytes_per_s": None},
    "problem": {"model": {"name": "quadratic", "dim": 4, "gradient_noise": 0.3}},
    "optimizer": {"learning_rate": 0.05},
    "until": {"time_s": 40},
    "probe": {"every_s": 2, "values": True},
}
WARM_UP = {"learning_rate": 0.05, "schedule": {"name": "warmup", "over_steps": 20}}
CLIPPED = {"learning_rate": 0.05, "clip_norm": 0.1}
VALUES = {"problem": {"model": {"name": "average", "values": [0, 1, 2, 3]}}, "optimizer": None, "topology": "ring"}


def run(worker, members=None, **sections):
    algorithm = algorithm_of(worker, **members or {}) if callable(worker) else worker
    return gossim.run(scenario(algorithm=algorithm, **CLUSTER | sections))


def crash(at_s, down_s):
    return [{"name": "crash", "workers": [1], "at_s": at_s, "back_after_s": down_s, "parameters": "kept"}]


@pytest.mark.parametrize("by_hand", [0, 7, 1000])
def test_the_schedule_continues_from_updates_by_hand_to_the_optimizer(by_hand):
    def worker(w):
        while True:
            gradient = yield from w.compute_gradient()
            if w.steps <= by_hand:
                w.x -= w.learning_rate * gradient
            else:
                w.skip_schedule_to(w.steps - 1)
                w.step(gradient)

    expected = run("sgd", optimizer=WARM_UP).values()
    np.testing.assert_allclose(run(worker, optimizer=WARM_UP).values(), expected, atol=1e-12)


def test_reading_the_rate_before_the_first_step_changes_only_a_warning(caplog):
    def values(reads):
        def worker(w):
            for _ in range(7):
                w.x -= 0.01 * (yield from w.compute_gradient())
                assert not reads or w.learning_rate >= 0
            while True:
                w.step((yield from w.compute_gradient()))

        return run(worker, optimizer=WARM_UP).values()

    expected = values(reads=False)
    assert not caplog.messages
    np.testing.assert_array_equal(values(reads=True), expected)
    assert "their rates repeat" in caplog.text


def test_logging_the_rate_does_not_move_the_schedule_of_an_optimizer():
    def worker(w):
        while True:
            total = (yield from w.compute_gradient()) + (yield from w.compute_gradient())
            w.log("rate", w.learning_rate)
            w.step(total / 2)

    expected = run("sgd", optimizer=WARM_UP | {"accumulate": 2}).values()
    np.testing.assert_allclose(run(worker, optimizer=WARM_UP).values(), expected, atol=1e-12)


@pytest.mark.parametrize(("output_from", "charge_s"), [(0, 0), (38, 0.2), (1000, 0.2)])
def test_the_final_average_is_free_only_while_an_output_is_set(output_from, charge_s):
    def worker(w):
        while True:
            yield from w.local_steps(1)
            if w.steps > output_from:
                w.output = w.x

    (row,) = per_seed(run(worker, target={"train_loss": 0.5})).itertuples()
    assert 0 < row.time_to_target_s < 38
    assert row.time_to_model_s - row.time_to_target_s == pytest.approx(charge_s)  # two latencies


@pytest.mark.parametrize(("at_s", "down_s"), [(0, 1), (1.5, 1), (1.5, 9), (12, 3)])
def test_a_group_brings_a_worker_back_whether_it_fails_before_or_after_the_first_call(at_s, down_s, caplog):
    def worker(w):
        while w.now_s < 6:
            w.step((yield from w.all_mean((yield from w.compute_gradient()), timeout_s=0.5)))
        group = yield from w.group(timeout_s=3, brings_back=True)
        while True:
            w.step((yield from w.all_mean((yield from w.compute_gradient(group=group)), group=group)))

    results = run(worker, faults=crash(at_s, down_s))
    assert results.workers["distance"].tail(4).tolist() == [0] * 4
    assert "brings_back" not in caplog.text


def with_mean(w):
    while True:
        w.step((yield from w.all_mean((yield from w.compute_gradient()), timeout_s=0.5)))


def with_mean_by_hand(w):
    while True:
        mean = yield from w.all_mean((yield from w.compute_gradient()), timeout_s=0.5)
        w.x -= w.learning_rate * mean


def gossiping(w):
    while True:
        yield from w.local_steps(1)
        w.x = yield from w.gossip(w.x)


def test_the_attribute_clips_the_mean_without_a_group():
    mine = run(with_mean, {"clips_mean": True}, optimizer=CLIPPED)
    np.testing.assert_allclose(mine.values(), run("allreduce", optimizer=CLIPPED).values(), atol=1e-12)


@pytest.mark.parametrize(
    ("worker", "members", "sections", "warning"),
    [
        (with_mean, {}, {"faults": crash(5, 5)}, "brings_back=True"),
        (with_mean_by_hand, {}, {"faults": crash(5, 5)}, "were equal until one recovered at 10 s"),
        (with_mean, {"brings_back": True}, {"faults": crash(5, 5)}, "without joining a group"),
        (with_mean_by_hand, {"clips_mean": True}, {"optimizer": CLIPPED}, "clip_norm has no effect"),
        (gossiping, {"uses_topology": False}, {"topology": "ring"}, "uses_topology = False"),
        (with_mean, {}, {"topology": "ring"}, "topology = ring: has no effect"),
    ],
)
def test_a_run_names_what_it_contradicts_or_leaves_unused(worker, members, sections, warning, caplog):
    run(worker)
    assert not caplog.messages
    run(worker, members, **sections)
    assert warning in caplog.text


@pytest.mark.parametrize("down_s", [3.0, 3.1, 3.25, 3.7])
@pytest.mark.parametrize("computes_first", [True, False])
@pytest.mark.parametrize("method", ["gossip", "all_mean"])
def test_two_averages_in_a_loop_stay_apart_after_a_recovery(method, computes_first, down_s):
    def worker(w):
        state = {"y": w.zeros() + 1000}
        while True:
            yield from w.local_steps(int(computes_first))
            state["x"] = w.x
            for key in ("x", "y"):
                state[key] = yield from getattr(w, method)(state[key], timeout_s=0.1)
            w.x = state["x"]
            yield from w.local_steps(int(not computes_first))

    results = run(worker, faults=crash(2.3, down_s), **VALUES)
    assert results.values().max() <= 3
    assert np.ptp(results.values()[-1]) < 1e-6
    assert "warnings" not in results.manifest["runs"][0]


@pytest.mark.parametrize("steps", [0, 1])
def test_averages_that_no_gradient_tells_apart_are_reported(steps, caplog):
    def worker(w):
        state = {"x": w.x, "y": w.zeros() + 1000}
        while True:
            for key in ("x", "y"):
                yield from w.local_steps(steps)
                state[key] = yield from w.gossip(state[key], timeout_s=0.1)
            w.x = state["x"]

    run(worker, faults=crash(2.3, 3), **VALUES)
    assert "several variables in turn" in caplog.text


@pytest.mark.parametrize("down_s", [3.0, 3.25, 4.2])
@pytest.mark.parametrize("form", ["sleeps", "one line"])
def test_averages_stay_apart_with_sleep_between_them_or_on_one_line(form, down_s):
    def worker(w):
        y = w.zeros() + 1000
        while True:
            yield from w.local_steps(1)
            for is_x in (True, False):
                if form == "sleeps":
                    yield w.wait(0.05)
                    mean = yield from w.gossip(w.x if is_x else y, timeout_s=0.1)
                else:
                    yield from w.local_steps(1)
                    mean = (yield from w.gossip(w.x, timeout_s=1)) if is_x else (yield from w.gossip(y, timeout_s=1))
                if is_x:
                    w.x = mean

    assert run(worker, faults=crash(2.3, down_s), **VALUES).values().max() <= 3


@pytest.mark.parametrize("method", ["gossip", "all_mean"])
def test_a_recovered_worker_that_seldom_computes_takes_part_in_every_average(method):
    def worker(w):
        while True:
            yield from w.local_steps(1)
            for _ in range(8 if w.index == 1 else 1):
                w.x = yield from getattr(w, method)(w.zeros() + (w.index == 1), timeout_s=0.5)

    later = run(worker, faults=crash(0.5, 5), **VALUES).values()[6:, 1]
    assert later.max() < 0.5


def test_different_calls_in_a_round_of_a_group_are_reported(caplog):
    def worker(w):
        group = yield from w.group(timeout_s=0.1)
        y = w.zeros() + 1000
        while True:
            yield from w.local_steps(1)
            w.x = yield from w.all_mean(w.x, group=group)
            y = yield from w.all_mean(y, group=group)

    mixed = []
    for down_s in np.arange(3, 5, 0.25):
        caplog.clear()
        mixed.append(run(worker, faults=crash(2.3, down_s), **VALUES).values().max() > 3)
        assert not mixed[-1] or "met another call" in caplog.text
    assert any(mixed)


def test_validation_gives_the_code_no_invented_sizes():
    def worker(w):
        while True:
            chosen = set()
            while len(chosen) < 3:
                chosen.add(w.random_peer())
            while len(chosen) < 7:
                chosen.add(-1 - int(w.rng.random() * w.dim))
            yield from w.local_steps(1)

    assert run(worker).probes["gradient_steps"].iloc[-1] == 4 * 40


@pytest.mark.parametrize("computes", [False, True])
def test_a_round_of_average_takes_a_second_whatever_the_code_mentions(computes):
    seen = []  # which prevents a preview

    def worker(w):
        seen.append(w.index)
        for _ in range(3):
            if computes:
                yield from w.compute_gradient()
            w.x = yield from w.gossip(w.x)

    mine, expected = (gossim.average([0, 3, 6, 9], "ring", 3, each) for each in (algorithm_of(worker), "dpsgd"))
    np.testing.assert_allclose(mine.values(), expected.values())


class Counting(gossim.Algorithm):
    _t: int = 0

    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            self._t += 1


def test_a_counter_on_the_algorithm_is_reported_with_its_line(caplog):
    run({"name": f"{__name__}:Counting"})
    (message,) = caplog.messages
    assert message.startswith("test_observed.py, line ")
    assert "`self._t = …`: all workers share" in message


def test_a_read_that_never_happens_allows_a_timing_only_run():
    def worker(w):
        while True:
            yield from w.local_steps(1)
            if w.index < 0:
                yield from w.read(w.x)

    results = gossim.run(scenario(algorithm=algorithm_of(worker), **CLUSTER), gradients=False)
    assert results.probes["gradient_steps"].iloc[-1] == 4 * 40


def test_a_mapped_function_sees_the_steps_of_its_call_under_any_spelling():
    def worker(w):
        name = "steps"
        while True:
            yield from w.compute_gradient()
            w.x = w.zeros().map(lambda zeros: zeros + getattr(w, name))

    assert run(worker).values()[:, 0, 0].tolist() == list(range(0, 41, 2))
