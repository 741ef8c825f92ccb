"""A mistake in an algorithm is reported at its line, with what to write instead."""

import math
import re

import numpy as np
import pytest
import torch

import gossim
from support.on_vectors import algorithm_of, idle, run
from support.scenarios import DIGITS, scenario

MISTAKES = {
    "comparison": (lambda w, g: g.norm() > 1, r"no value until it is read.*yield from w\.read"),
    "no weights": (lambda w, g: w.alpha / 2, "weighted = True"),
    "truth": (lambda w, g: bool(g), r"w\.read\(v\.norm\(\)\)"),
    "min": (lambda w, g: min(1.0, g.norm()), "clamp"),
    "math": (lambda w, g: math.exp(g.norm()), r"map\(function\)"),
    "torch": (lambda w, g: torch.tanh(g), r"v\.map\(torch\.tanh\)"),
    "numpy": (lambda w, g: np.linalg.norm(g), r"v\.map"),
    "index": (lambda w, g: g[0], "not a tensor"),
    "tensor": (lambda w, g: g + torch.ones(5), r"inside `v\.map"),
    "item": (lambda w, g: g.norm().item(), r"w\.read"),
    "in place": (lambda w, g: g.add_(g), "immutable"),
    "rows": (lambda w, g: w.row + w.row, "integer handle"),
    "row as a step": (lambda w, g: w.step(w.row), "row is a handle"),
    "vector and row": (lambda w, g: g + w.row, "row is a handle"),
    "sent row": (lambda w, g: w.tell(w.row), "row is a handle"),
    "output from a list": (lambda w, g: setattr(w, "output", []), "needs a vector"),
    "assigned rate": (lambda w, g: setattr(w, "learning_rate", 0.1), "set by the scenario"),
    "own optimizer state": (lambda w, g: setattr(w, "optimizer_state", 0), "the optimizer's vectors by name"),
    "x from a scalar": (lambda w, g: setattr(w, "x", g.norm()), "needs a vector"),
    "read without yield": (lambda w, g: w.read(g.norm()) > 1, r"write `yield from w\.read"),
    "gossip without yield": (lambda w, g: [w.gossip(g)], r"write `yield from w\.gossip"),
    "peer": (lambda w, g: w.send(4, g), "from 0 to 3, but is 4"),
    "list": (lambda w, g: w.send(1, [g, g]), r"unpack them with `\*`"),
    "free vector": (lambda w, g: w.send(1, note=g), "no size"),
    "size": (lambda w, g: w.send(1, g, size_bytes=-1), "size_bytes = -1"),
    "logged vector": (lambda w, g: w.log("g", g), r"log `v\.norm\(\)`"),
    "log order": (lambda w, g: w.log(1.0, "g"), "name first"),
    "batch": (lambda w, g: w.loss(g, "sam"), "did you mean 'same'"),
    "no samples": (lambda w, g: w.loss(g, [0]), "no data"),
    "map shape": (lambda w, g: w.step(g.map(lambda t: t[:2])), r"shape \(5,\), but returns \(2,\)"),
    "map number": (lambda w, g: w.step(g.map(torch.max)), r"v\.reduce"),
    "map None": (lambda w, g: w.step(g.map(lambda t: None)), "returns NoneType"),
    "map raises": (lambda w, g: w.step(g.map(lambda t: t.view(2, 2))), "RuntimeError: shape"),
    "map captures": (lambda w, g: w.step(g.map(lambda t: t * g)), r"v\.map\(function, \*others\)"),
}


@pytest.mark.parametrize("name", MISTAKES)
def test_a_mistake_names_its_line_and_the_correction(name):
    mistake, correction = MISTAKES[name]

    def worker(w):
        mistake(w, (yield from w.compute_gradient()))
        yield from idle(w)

    with pytest.raises((gossim.RunError, AttributeError)) as raised:
        run(worker, until={"time_s": 1.0})
    assert f"test_mistakes.py, line {mistake.__code__.co_firstlineno}: " in str(raised.value)
    assert re.search(correction, str(raised.value))


def test_an_unknown_method_gets_the_nearest_public_name():
    def worker(w):
        yield w.compute()

    with pytest.raises(AttributeError, match="did you mean 'compute_gradient'"):
        run(worker)


def test_a_sample_index_must_be_local():
    def worker(w):
        yield from w.compute_gradient(batch=[0, w.samples])

    with pytest.raises(gossim.RunError, match=r"batch: has \d+, but needs indices of worker 0's samples"):
        run(worker, problem={"model": {"name": "logistic"}, "data": DIGITS, "batch_size": 4})


def test_a_captured_tensor_must_not_change_before_the_function_runs():
    def worker(w):
        mask = torch.ones(5)
        w.x = w.x.map(lambda t: t + mask)
        mask.zero_()
        yield from idle(w)

    with pytest.raises(gossim.RunError, match="modified in place after the call"):
        run(worker, until={"time_s": 1.0})


@pytest.mark.parametrize("method", ["gossip", "all_mean"])
def test_workers_must_average_the_same_kind_of_value(method):
    def worker(w):
        yield from getattr(w, method)(w.x if w.index else w.x.norm())
        yield from idle(w)

    with pytest.raises(gossim.RunError, match="same calls in the same order"):
        run(worker)


def test_a_call_that_takes_no_time_needs_no_yield():
    def worker(w):
        yield from w.step((yield from w.compute_gradient()))

    with pytest.raises(gossim.RunError, match=r"line \d+: `w.step\(…\)` takes no simulated time: call it without"):
        run(worker)


def test_the_traceback_of_any_other_exception_ends_at_the_users_line():
    def worker(w):
        yield from w.compute_gradient()
        w.x = {}["missing"]

    with pytest.raises(KeyError) as raised:
        run(worker)
    assert raised.traceback[-1].name == "worker"


def test_a_step_limit_needs_gradients():
    with pytest.raises(gossim.RunError, match="has not computed a gradient.* set until.time_s"):
        run(idle, workers=1, until={"gradient_steps": 5})


def test_local_steps_report_that_they_bypass_a_replaced_step():
    def worker(w):
        w.step = lambda gradient: None
        yield from w.local_steps()

    (entry,) = gossim.run(scenario(algorithm=algorithm_of(worker))).manifest["runs"]
    assert any("has no effect on `w.local_steps`" in text for text in entry["warnings"])


def test_a_deadlock_names_the_waiting_line_even_if_only_the_last_probe_follows():
    def worker(w):
        yield from w.compute_gradient()
        yield w.news()

    place = f"worker 0 waits at test_mistakes.py, line {worker.__code__.co_firstlineno + 2}"
    with pytest.raises(gossim.RunError, match=place):
        run(worker)
    with pytest.raises(gossim.RunError, match=place):
        run(worker, until={"time_s": 3.0}, probe={"every_s": 3.0})
