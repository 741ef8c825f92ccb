"""A function in `map` runs later, but must see its variables as they were at the call."""

from collections import OrderedDict
from functools import partial

import numpy as np
import pytest
import torch

import gossim
from support.on_vectors import idle, run

SHORT = {"until": {"time_s": 1.0}, "workers": 1, "compute": {"time_s": 0.1}}
LEVEL = 0
TABLE = {"level": 0}


class State:
    def __init__(self):
        self.level = 0

    def add(self, t):
        return t + self.level

    def __call__(self, t):
        return self.add(t)


class Layer(torch.nn.Module):
    level = 0

    def forward(self, t):
        return t + self.level


def add_global(t):
    return t + LEVEL


def add_steps(t, w):
    return t + w.steps


def add_level(t, state):
    return t + state.level


def test_every_kind_of_variable_keeps_its_value():
    def worker(w):
        global LEVEL
        state = State()
        layer = Layer()
        ordered = OrderedDict()
        array = np.zeros(1)
        for level in (1, 2, 3):
            yield from w.compute_gradient()
            LEVEL = TABLE["level"] = state.level = layer.level = ordered["level"] = array[0] = level
            calls = [
                (add_global,),
                (lambda t: add_global(t),),
                (lambda t: t + TABLE["level"],),
                (state,),
                (state.add,),
                (lambda t: state.add(t),),
                (add_level, state),
                (partial(add_level, state=state),),
                (add_steps, w),
                (lambda t: add_steps(t, w),),
                (layer,),
                (lambda t, *, table=ordered: t + table["level"],),
                (lambda t: t + array[0],),
            ]
            for number, call in enumerate(calls):
                w.log(str(number), w.zeros().map(*call).mean())
        yield from idle(w)

    assert run(worker, **SHORT)[0].summary().logs["value"] == [1] * 13 + [2] * 13 + [3] * 13


def keeping(kind):
    memory = {}
    state = State()
    count = 0

    def in_a_dictionary(t):
        memory["last"] = t
        return t

    def in_an_object(t):
        state.level += 1
        return t

    def in_a_variable(t):
        nonlocal count
        count += 1
        return t

    return (in_a_dictionary, in_an_object, in_a_variable)[kind]


@pytest.mark.parametrize("kind", range(3))
def test_state_that_would_be_lost_is_an_error(kind):
    def worker(w):
        w.x = w.x.map(keeping(kind))
        yield from idle(w)

    with pytest.raises(gossim.RunError, match=r"variables\.py, line \d+: .* changes a variable outside itself"):
        run(worker, **SHORT)


def test_a_module_whose_parameters_change_before_it_runs_is_an_error():
    def worker(w):
        layer = torch.nn.Linear(5, 5).double()
        w.x = w.x.map(layer)
        torch.nn.init.zeros_(layer.weight)
        yield from idle(w)

    with pytest.raises(gossim.RunError, match="modified in place after the call"):
        run(worker, **SHORT)
