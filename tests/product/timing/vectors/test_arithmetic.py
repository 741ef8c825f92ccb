"""Vectors and scalars give the numbers of the same expressions in PyTorch."""

import copy
import gc

import numpy as np
import pytest
import torch
from hypothesis import given, settings
from hypothesis import strategies as st

from gossim.testing import trajectory
from support.engine import gradients_of
from support.on_vectors import algorithm_of, idle, logs_of, rows_allocated, run
from support.scenarios import DIGITS, only_arm

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("short_previews")]

SHORT = {"until": {"time_s": 1.0}, "workers": 2, "compute": {"time_s": 0.1}}
MLP = {"model": {"name": "mlp", "hidden": [6]}, "data": DIGITS, "batch_size": 8}

EXPRESSIONS = {
    "linear": lambda a, b: 3 * a - b / 7 + (a + b) * 0.3 - (-b) + sum([a, b, a, b, a, b]),
    "with numbers": lambda a, b: (1 + a) * (b - 2) + (2 - a) / (3 + b * b) + 1 / (a * a + 1),
    "powers": lambda a, b: a**2 + abs(b) ** 0.7 + 2**a + b.abs() ** a + (a * a).sqrt() * b.sign(),
    "scalars as coefficients": lambda a, b: a / b.norm() - a.dot(b) * b + (1 - a.norm() / (a @ a + 1)) ** 2 * a,
    "reductions": lambda a, b: a - a.mean() + b.sum() * a / (a.max() - a.min()) + (-a.sum()).abs().sqrt(),
    "clamp": lambda a, b: a.clamp(-0.1, 0.2) + b * (0.3 / b.norm()).clamp(max=1) + a.clamp(min=b),
    "numpy numbers": lambda a, b: np.float64(0.5) * a + b * np.int64(3) + np.float32(2) - a,
    "a long scalar": lambda a, b: a * sum(0.9**k * (a + k * b).norm() for k in range(30)),
}


def final_x(worker, **sections):
    return run(worker, **SHORT | sections)[2][-1]


def two_gradients(worker, **sections):
    problem = gradients_of(only_arm(**SHORT | sections))
    return [problem.gradient(problem.initial(), worker, step) for step in (0, 1)]


def computing(expression):
    def worker(w):
        a = yield from w.compute_gradient()
        b = yield from w.compute_gradient()
        w.x = expression(a, b)
        yield from idle(w)

    return worker


@pytest.mark.parametrize("reference", [False, True])
@pytest.mark.parametrize("name", EXPRESSIONS)
def test_an_expression_equals_that_of_torch(name, reference):
    x = final_x(computing(EXPRESSIONS[name]), reference=reference)
    for worker in range(2):
        torch.testing.assert_close(x[worker], EXPRESSIONS[name](*two_gradients(worker)), rtol=1e-13, atol=1e-13)


def test_workers_may_compute_different_expressions_in_one_batch():
    def worker(w):
        a = yield from w.compute_gradient()
        w.x = a * (w.index + 2) ** a if w.index else (a + 5) / a
        yield from idle(w)

    first, second = final_x(worker)
    a, b = two_gradients(0)[0], two_gradients(1)[0]
    torch.testing.assert_close(first, (a + 5) / a)
    torch.testing.assert_close(second, b * 3**b)


def test_a_vector_keeps_its_value_when_x_changes():
    def worker(w):
        w.x = w.zeros() + 1
        before = w.x
        alias = before
        alias += before
        w.step((yield from w.compute_gradient()))
        w.x = copy.deepcopy(before)
        yield from idle(w)

    assert (final_x(worker) == 1).all()


@settings(max_examples=15, deadline=None, derandomize=True)
@given(
    st.lists(
        st.tuples(st.integers(0, 99), st.integers(0, 99), st.sampled_from([1, -1, 0.5, 0.3, -7.1]), st.booleans()),
        min_size=4,
        max_size=25,
    )
)
def test_logging_a_sum_changes_no_bit_of_a_later_one(steps):
    def algorithm(logs):
        def worker(w):
            values = [(yield from w.compute_gradient()), (yield from w.compute_gradient())]
            for first, second, factor, is_logged in steps:
                left, right = values[first % len(values)], values[-1 - second % len(values)]
                values.append(left * factor if first % 4 == 3 else left + factor * right)
                if logs and is_logged:
                    w.log("norm", values[-1].norm())
            w.x = sum(values)
            yield from idle(w)

        return worker

    assert torch.equal(final_x(algorithm(True), dtype="float32"), final_x(algorithm(False), dtype="float32"))


@pytest.mark.parametrize("reference", [False, True])
def test_map_takes_any_function_of_flat_tensors(reference):
    def in_place(a, b, norm, shift):
        return a.mul_(b.flip(0)).div_(norm) + shift + (b > 0)

    def expression(a, b):
        return a.map(in_place, b, a.norm(), 4) + a + b * a.reduce(torch.median) * b.norm().map(torch.exp)

    a, b = two_gradients(1)
    expected = in_place(a.clone(), b, a.norm(), 4) + a + b * a.median() * b.norm().exp()
    torch.testing.assert_close(final_x(computing(expression), reference=reference)[1], expected)


def test_map_tensors_sees_the_shapes_of_the_model():
    def centred(a, b):
        return a - a.mean(dim=0) + b / b.norm() * a.dim()

    x = final_x(computing(lambda a, b: a.map_tensors(centred, b)), problem=MLP)
    shapes = [(6, 64), (6,), (10, 6), (10,)]
    a, b = (vector.split([384, 6, 60, 10]) for vector in two_gradients(0, problem=MLP))
    parts = [centred(p.view(shape), q.view(shape)).flatten() for p, q, shape in zip(a, b, shapes, strict=True)]
    torch.testing.assert_close(x[0], torch.cat(parts))


def test_a_mapped_function_sees_its_variables_as_they_were_at_the_call():
    def worker(w):
        history, array = [], np.zeros(1)
        for count in range(1, 4):
            yield from w.compute_gradient()
            history.append(count)
            array[0] = count
            w.x = w.x.map(lambda t: t + count + 10 * w.steps + 100 * len(history) + 1000 * array[0])  # noqa: B023
        yield from idle(w)

    assert (final_x(worker) == 6666).all()


def test_random_numbers_in_map_follow_the_seed_and_differ_between_calls():
    def worker(w):
        w.x = w.zeros().map(torch.randn_like) + w.zeros().map(lambda t: t + np.random.rand())  # noqa: NPY002
        yield from idle(w)

    arm = only_arm(algorithm=algorithm_of(worker), **SHORT)
    state = torch.get_rng_state()
    first, again, other = (trajectory(arm, seed=seed)[2][-1] for seed in (0, 0, 1))
    assert torch.equal(first, again)
    assert torch.equal(state, torch.get_rng_state())
    assert not torch.equal(first, other)
    assert not torch.equal(first[0], first[1])


def test_reads_logs_and_prints_give_the_same_numbers(capsys):
    def worker(w):
        g = yield from w.compute_gradient()
        norm = g.norm()
        w.log("scalar", norm)
        w.print("g is", g, 7)
        number, vector, same = yield from w.read(norm, g, 2.5)
        w.log("number", number)
        w.log("from the vector", np.linalg.norm(vector) * same / 2.5)
        w.log("afterwards", norm * 1)
        yield from idle(w)

    logs = logs_of(run(worker, **SHORT)[0])
    assert set(logs.time_s) == {0.1}
    for index, logged in logs.groupby("worker"):
        g = two_gradients(index)[0]
        assert logged.value.tolist() == pytest.approx([float(g.norm())] * 4, rel=1e-14)
        assert index or f"0.1 s, worker 0: g is {g.numpy()} 7" in capsys.readouterr().out


def with_state(w, in_cycles=False):
    mean, scale = w.zeros(), 0.0
    while True:
        g = yield from w.compute_gradient()
        mean = mean + g
        scale = 0.9 * scale + g.norm()
        if in_cycles:
            cycle = [g]
            cycle.append(cycle)
        w.send((w.index + 1) % w.workers, g, scale)
        w.receive()
        w.log("scale", scale)
        w.step((yield from w.gossip(g)) / (yield from w.all_mean(scale)))


def test_memory_does_not_grow_with_the_length_of_a_run():
    short, long = (run(with_state, until={"gradient_steps": steps})[0] for steps in (200, 800))
    assert rows_allocated(long) <= 1.1 * rows_allocated(short)


def test_rows_do_not_depend_on_the_garbage_collector(monkeypatch):
    monkeypatch.setattr("gossim.timing.world.MAX_UNCOLLECTED", 150)
    thresholds = gc.get_threshold()
    worlds = []
    try:
        for threshold in (50, 0):
            gc.set_threshold(threshold, 10**6, 10**6)
            worlds.append(run(lambda w: with_state(w, in_cycles=True), until={"gradient_steps": 240})[0])
    finally:
        gc.set_threshold(*thresholds)
    often, never = worlds
    assert rows_allocated(often) == rows_allocated(never)
    assert often.context.leases.count == never.context.leases.count < 240


def test_a_workers_random_numbers_do_not_depend_on_the_order_of_events():
    def worker(w):
        for _ in range(3):
            yield from w.compute_gradient()
            w.x += w.zeros().map(torch.randn_like)
        yield from idle(w)

    slow = {"time_s": 0.1, "stragglers": [{"workers": [0], "factor": 3}]}
    assert torch.equal(final_x(worker), final_x(worker, compute=slow))


def test_random_numbers_do_not_depend_on_the_spelling_of_a_function():
    def drawn_with(function):
        def worker(w):
            w.x = w.x.map(function) + w.zeros().map(function)
            yield from idle(w)

        return final_x(worker)

    noise = torch.randn_like
    assert torch.equal(drawn_with(noise), drawn_with(lambda t: noise(t)))
