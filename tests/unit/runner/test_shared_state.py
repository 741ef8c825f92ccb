"""If workers share state, the code of each runs exactly once, in the order of the event loop."""

import dataclasses
import enum
import functools
from typing import ClassVar, NamedTuple
from unittest.mock import patch

import numpy as np
import pandas as pd
import pydantic
import pytest
import torch
from torch import poisson as draw

import gossim
from gossim.algorithms import Capability, capabilities_of
from gossim.algorithms._preview import preview
from gossim.profiling import Stopwatch
from gossim.runner.lockstep import LOCKSTEP
from gossim.timing.inspection.effects import is_self_contained
from support.interrupted import NEVER, Stopped, table_bytes

pytestmark = pytest.mark.system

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

    @dataclasses.dataclass(frozen=True, slots=True)
    class Rules:
        rule: object

    rules = Rules(function)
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

    class DefaultFactory(Route):
        @dataclasses.dataclass
        class State:
            value: float = dataclasses.field(default_factory=function)

        def scale(self, w):
            return self.State().value

    class Slot(Route):
        def scale(self, w):
            return rules.rule()

    class ClassPattern(Route):
        rule: ClassVar = staticmethod(function)

        def scale(self, w):
            match self:
                case Scaled(rule=found):
                    return found()

    class SpecialName(Route):
        __rules__ = (function,)

        def scale(self, w):
            return self.__rules__[0]()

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


def scenario_of(algorithm):
    algorithm.__qualname__ = algorithm.__name__  # a scenario needs a class at the top level of its module
    globals()[algorithm.__name__] = algorithm
    return {
        "workers": WORKERS,
        "topology": "ring",
        "until": {"steps": 3},
        "problem": {"model": {"name": "quadratic", "dim": 3}},
        "optimizer": {"learning_rate": 0.05},
        "device": "cpu",
        "arms": [algorithm],
    }


def path_of(algorithm):
    CALLS.clear()
    stopwatch = Stopwatch()
    gossim.run(scenario_of(algorithm), quiet=True, jobs=1, stopwatch=stopwatch)
    (path,) = stopwatch.paths
    return path


WITH_STATE = routes_to(counted)
WITHOUT_STATE = routes_to(constant)
NOT_FOLLOWED = {"Descriptor", "FrozenModel", "LibraryCallback", "Wrapper"}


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


def test_an_algorithm_that_is_not_frozen_is_shared():
    class Unfrozen(Scaled, frozen=False):
        started: int = 0

        def scale(self, w):
            self.started += 1
            return 1 / self.started

    assert path_of(Unfrozen) != LOCKSTEP


def counting_on(shared, first_step):
    """Return an algorithm that keeps a counter on an object, through a name that does not show what it refers to."""

    def count(state, w):
        state.count = 1 if w.steps == first_step else state.count + 1
        state.calls = state.calls + 1 if hasattr(state, "calls") else 1
        return state.count

    class Aliased(gossim.Algorithm):
        def worker(self, w):
            while True:
                yield from w.local_steps(1)
                own = 1 / count(shared, w) if w.steps >= first_step else 0
                w.x = own * w.x + (1 - own) * (yield from w.gossip(w.x))

    return Aliased


SHARED_OBJECTS = {
    "class": lambda: type("Stats", (), {}),
    "function": lambda: lambda: None,
    "enum": lambda: enum.Enum("Mode", "ONE").ONE,
}
CLUSTERS = {
    "lockstep": {},
    "planned steps": {"compute": {"time_s": 1}, "network": {"latency_s": 0.1, "bandwidth_bytes_per_s": None}},
}
CLUSTERS["shared buffer"] = CLUSTERS["planned steps"] | {"repeats": 3}


def without_faster_paths():
    return patch("gossim.timing.inspection.effects._is_pure", return_value=False)


@pytest.mark.sample("lockstep-class-200", "lockstep-class-1", "planned steps-function-1", "shared buffer-enum-1")
@pytest.mark.parametrize(("kind", "first_step"), [("class", 200), *((kind, 1) for kind in SHARED_OBJECTS)])
@pytest.mark.parametrize("cluster", CLUSTERS)
def test_an_assignment_that_only_the_run_shows_restarts_it(kind, cluster, first_step):
    def run(is_overlooked):
        shared = SHARED_OBJECTS[kind]()
        algorithm = counting_on(shared, first_step)
        assert is_self_contained(algorithm) == is_overlooked
        scenario = scenario_of(algorithm) | CLUSTERS[cluster] | {"until": {"steps": first_step + 100}}
        return gossim.run(scenario, quiet=True, jobs=1).probes, shared.calls

    probes, calls = run(is_overlooked=True)
    with without_faster_paths():
        expected_probes, expected_calls = run(is_overlooked=False)
    pd.testing.assert_frame_equal(probes, expected_probes, check_exact=True)
    assert calls == expected_calls


class Posts(gossim.Algorithm):
    board: dict[str, list] = pydantic.Field(default_factory=lambda: {"steps": []})

    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            self.board["steps"].append(w.steps)
            w.x = (1 - 1 / len(self.board["steps"])) * (yield from w.gossip(w.x))


@pytest.mark.sample("lockstep")
@pytest.mark.parametrize("cluster", CLUSTERS)
def test_a_modified_hyperparameter_has_the_changes_of_the_event_loop(cluster):
    def run():
        scenario = gossim.load(scenario_of(Posts) | CLUSTERS[cluster] | {"until": {"steps": 300}})
        (arm,) = scenario.arms.values()
        assert arm.algorithm.board["steps"] == []
        return gossim.run(scenario, quiet=True, jobs=1).probes

    assert Capability.STATELESS in capabilities_of(Posts())
    probes = run()
    with without_faster_paths():
        expected_probes = run()
    pd.testing.assert_frame_equal(probes, expected_probes, check_exact=True)


def test_a_run_that_has_restarted_resumes_from_its_checkpoint(tmp_path):
    def run(folder, **options):
        scenario = scenario_of(Posts) | {"until": {"time_s": 600}}
        gossim.run(scenario, tmp_path / folder, quiet=True, jobs=1, **options)

    run("whole")
    with pytest.raises(KeyboardInterrupt):
        run("resumed", checkpoint_every_s=0, progress=Stopped(0, 300))
    progress = Stopped(NEVER)
    run("resumed", progress=progress)
    assert progress.resumed_after
    assert table_bytes(tmp_path / "resumed") == table_bytes(tmp_path / "whole")


def test_the_profile_names_the_shared_attribute():
    stopwatch = Stopwatch()
    scenario = scenario_of(counting_on(SHARED_OBJECTS["class"](), 200)) | {"until": {"steps": 210}}
    gossim.run(scenario, quiet=True, jobs=1, stopwatch=stopwatch)
    assert list(stopwatch.paths) == ["not in lockstep: the workers share `Stats.calls`, `Stats.count`"]


def test_a_function_that_is_redefined_between_runs_is_inspected_again(monkeypatch):
    algorithm = scaled_by(lambda w: constant())
    assert path_of(algorithm) == LOCKSTEP
    monkeypatch.setitem(globals(), "constant", counted)
    assert path_of(algorithm) != LOCKSTEP
    assert len(CALLS) == WORKERS


def exchange(w):
    w.x = yield from w.gossip(w.x)


def test_a_preview_is_repeated_only_after_a_redefinition(monkeypatch):
    class Exchanges(gossim.Algorithm):
        def worker(self, w):
            yield from exchange(w)

    def previewed():
        (arm,) = gossim.load(scenario_of(Exchanges)).arms.values()
        return preview(arm.algorithm, arm)

    first = previewed()
    assert "gossip" in first.methods
    assert previewed() is first
    monkeypatch.setitem(globals(), "exchange", train)
    assert "gossip" not in previewed().methods


def train(w):
    yield from w.local_steps(1)


def train_without_yield_from(w):
    train(w)
    yield from train(w)


def test_an_error_goes_away_when_its_function_is_redefined(monkeypatch):
    class Delegates(gossim.Algorithm):
        def worker(self, w):
            while True:
                yield from train_without_yield_from(w)

    with pytest.raises(gossim.RunError, match="write `yield from train"):
        path_of(Delegates)
    monkeypatch.setitem(globals(), "train_without_yield_from", train)
    assert path_of(Delegates) == LOCKSTEP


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


def test_the_search_calls_no_property():
    @dataclasses.dataclass(frozen=True, init=False)
    class Computed:
        value: float = property(lambda self: counted())

    computed = Computed()
    CALLS.clear()
    assert not is_self_contained(scaled_by(lambda w: computed.value))
    assert not CALLS


def test_everything_in_the_random_module_of_numpy_counts_as_state():
    for name in np.random.__all__:
        algorithm = scaled_by(getattr(np.random, name))
        assert not is_self_contained(algorithm), name
