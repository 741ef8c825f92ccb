"""Code runs once for all workers only if they share no state, by whichever route the code could reach it."""

import enum
import functools
from typing import ClassVar, NamedTuple

import numpy as np
import pydantic
import pytest
import torch
from torch import poisson as draw

import gossim
from gossim.profiling import Stopwatch
from gossim.runner.lockstep import LOCKSTEP
from gossim.sim.state.inspection import is_self_contained, may_share_a_cache

WORKERS = 4
CALLS = []


def counted():
    CALLS.append(None)
    return 0.5


def constant():
    return 0.5


class Scaled(gossim.Algorithm):
    def worker(self, w):
        scale = self.scale(w)
        while True:
            w.step(scale * (yield from w.compute_gradient()))
            w.x = yield from w.gossip(w.x)


def routes_to(function):
    """Return algorithms whose workers each call the function once, by name."""

    class Parent:
        def factor(self):
            return function()

    class Child(Parent):
        pass

    class Config(pydantic.BaseModel, Parent, frozen=True):
        pass

    class Choice(Parent, enum.Enum):
        ONE = 1

    class Pair(NamedTuple):
        first: int = 1

        def factor(self):
            return self.first * function()

    wrapper = functools.wraps(float)(lambda: function())
    config = Config()
    choice = Choice.ONE
    pairs = ((Pair(),),)

    class Route(Scaled):
        pass

    class InheritedMethod(Route):
        def scale(self, w):
            return Child().factor()

    class ComputedName(Route):
        rule: str = "a"

        def rule_a(self):
            return function()

        def scale(self, w):
            return getattr(self, f"rule_{self.rule}")()

    class FrozenModel(Route):
        def scale(self, w):
            return config.factor()

    class EnumMember(Route):
        def scale(self, w):
            return choice.factor()

    class NestedTuple(Route):
        def scale(self, w):
            return pairs[0][0].factor()

    class KeywordDefault(Route):
        def scale(self, w, *, rule=function):
            return rule()

    class NestedClass(Route):
        class Helper(Parent):
            pass

        def scale(self, w):
            return self.Helper().factor()

    class SpecialMethod(Route):
        def __call__(self):
            return function()

        def scale(self, w):
            return self()

    class Descriptor(Route):
        scale: ClassVar = functools.partialmethod(lambda self, w, factor: factor * function(), factor=1)

    class Hyperparameter(Route):
        rule: Choice = Choice.ONE

        def scale(self, w):
            return self.rule.factor()

    class PrivateAttribute(Route):
        def model_post_init(self, context):
            self._rule = function

        def scale(self, w):
            return self._rule()

    class LibraryCallback(Route):
        class Layer(torch.nn.Module):
            def forward(self):
                return function()

        def scale(self, w):
            return self.Layer()()

    class Wrapper(Route):
        def scale(self, w):
            return wrapper()

    return {route.__name__: route for route in Route.__subclasses__()}


def path_of(algorithm):
    algorithm.__qualname__ = algorithm.__name__  # a scenario needs a class at the top level of its module
    globals()[algorithm.__name__] = algorithm
    scenario = {
        "workers": WORKERS,
        "topology": "ring",
        "until": {"steps": 3},
        "problem": {"model": {"name": "quadratic", "dim": 3}},
        "optimizer": {"learning_rate": 0.05},
        "device": "cpu",
        "arms": [algorithm],
    }
    loaded = gossim.load(scenario)
    CALLS.clear()
    stopwatch = Stopwatch()
    gossim.run(loaded, quiet=True, jobs=1, stopwatch=stopwatch)
    (path,) = stopwatch.paths
    return path


WITH_STATE = routes_to(counted)
WITHOUT_STATE = routes_to(constant)
NOT_FOLLOWED = {"Descriptor", "FrozenModel", "Hyperparameter", "LibraryCallback", "PrivateAttribute", "Wrapper"}


@pytest.mark.parametrize("route", WITH_STATE)
def test_each_worker_reaches_shared_state(route):
    assert path_of(WITH_STATE[route]) != LOCKSTEP
    assert len(CALLS) == WORKERS


@pytest.mark.parametrize("route", sorted(WITHOUT_STATE.keys() - NOT_FOLLOWED))
def test_the_same_route_to_a_pure_function_keeps_lockstep(route):
    assert path_of(WITHOUT_STATE[route]) == LOCKSTEP


def test_a_class_attribute_that_the_run_creates_is_shared():
    class Counts(Scaled):
        def scale(self, w):
            kind = type(self)
            kind.started = getattr(self, "started", 0) + 1
            return 1

    path_of(Counts)
    assert Counts.started == WORKERS


def scaled_by(function):
    class Mine(Scaled):
        def scale(self, w):
            return float(function(w))

    return Mine


@pytest.mark.parametrize(
    "function",
    [
        lambda w: torch.empty(1).uniform_(),
        lambda w: draw(torch.ones(1)),
        lambda w: torch.nn.init.orthogonal_(torch.empty(1, 1)),
    ],
)
def test_draws_from_the_generator_of_torch_are_separate_and_get_a_warning(function, caplog):
    assert path_of(scaled_by(function)) != LOCKSTEP
    assert "global random generator" in caplog.text


def test_a_deterministic_function_of_torch_keeps_lockstep():
    assert path_of(scaled_by(lambda w: torch.ones(1).sigmoid())) == LOCKSTEP


@pytest.mark.parametrize("identify", [id, hash, str])
def test_the_identity_of_a_worker_is_its_own(identify):
    assert path_of(scaled_by(lambda w: bool(identify(w)))) != LOCKSTEP


def test_everything_in_the_random_module_of_numpy_counts_as_state():
    for name in np.random.__all__:
        algorithm = scaled_by(getattr(np.random, name))
        assert not is_self_contained(algorithm), name
        assert not may_share_a_cache(algorithm), name
