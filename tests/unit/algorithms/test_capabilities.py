"""What gossim does with an algorithm depends on its code and declarations, not on where its class is defined."""

from __future__ import annotations

import importlib
import inspect
import re
import warnings
from types import SimpleNamespace

import pytest
from pydantic import ValidationError, create_model

from gossim.algorithms import ALGORITHMS as REGISTRY
from gossim.algorithms import Algorithm, Capability, capabilities_of, declare
from gossim.algorithms._base import standard_parameter
from gossim.runner.real.controller import Controller
from support.algorithms import ALGORITHMS
from support.engine import events_of
from support.scenarios import only_arm, world_of

NONE = Capability(0)
FAST = Capability.PLANNED_STEPS | Capability.STATELESS | Capability.EPOCHS_BY_STEPS
STANDARD = Capability.STANDARD_COLLECTIVE | Capability.STANDARD_BUCKETS
STANDARD |= Capability.STANDARD_GROUP_SIZE | Capability.STANDARD_CLIENTS


def copy_of(name, folder):
    """Save the source of a built-in algorithm as a user's module, and return its section of a scenario."""
    source = inspect.getsource(inspect.getmodule(REGISTRY[name]))
    (folder / f"copy_of_{name}.py").write_text(source, encoding="utf-8")
    importlib.invalidate_caches()
    return {**ALGORITHMS[name], "name": f"copy_of_{name}:{REGISTRY[name].__name__}"}


def count_events(arm):
    return sum(1 for _ in events_of(world_of(arm)))


@pytest.mark.sample("acid", "diloco", "extra", "hierarchical", "rennala", "swift")
@pytest.mark.parametrize("name", REGISTRY)
def test_a_copy_of_a_built_in_algorithm_has_the_same_capabilities_and_events(name, folder):
    original, copy = (only_arm(algorithm=a, until={"time_s": 2}) for a in (ALGORITHMS[name], copy_of(name, folder)))
    assert capabilities_of(copy.algorithm) == capabilities_of(original.algorithm)
    assert count_events(copy) == count_events(original)


class TwoGradients(Algorithm):
    def worker(self, w):
        while True:
            yield from w.compute_gradient(counts=False)
            yield from w.local_steps(1)


@pytest.mark.parametrize(
    ("capabilities", "steps"),
    [(NONE, 50), (Capability.PLANNED_STEPS, 50), (FAST, 100)],
)
def test_epochs_count_gradients_unless_declared_otherwise(capabilities, steps, monkeypatch):
    algorithm = declare(capabilities)(create_model("Declared", __base__=TwoGradients))()
    arm = only_arm(workers=1, until={"gradient_steps": 100}).model_copy(update={"algorithm": algorithm})
    monkeypatch.setattr(type(arm), "gradients_in_epochs", lambda _: 100)
    world = world_of(arm)
    while not world.finished:
        world.clock.step()
    assert world.gradient_steps == steps


DRAWN = []


class KeepsState(Algorithm):
    def worker(self, w):
        while True:
            yield from w.local_steps(1)
            DRAWN.append(w.index)


def test_an_algorithm_with_outside_state_runs_stepwise_in_any_module():
    cls = create_model("Anywhere", __base__=KeepsState, __module__="gossim.algorithms.anywhere")
    world = world_of(only_arm().model_copy(update={"algorithm": cls()}))
    assert not capabilities_of(cls) & FAST
    assert world.steps.stepwise


@pytest.mark.parametrize(
    ("name", "inherited"),
    [
        ("dpsgd", NONE),
        ("fedbuff", Capability.STANDARD_CLIENTS),
        ("allreduce", Capability.STANDARD_COLLECTIVE | Capability.STANDARD_BUCKETS),
        ("moshpit", Capability.STANDARD_COLLECTIVE | Capability.STANDARD_GROUP_SIZE),
    ],
)
def test_subclasses_inherit_the_meanings_of_fields(name, inherited):
    class Overriding(REGISTRY[name]):
        def worker(self, w):
            yield from super().worker(w)

    assert capabilities_of(Overriding) & STANDARD == inherited


def test_overriding_or_patching_the_worker_method_voids_the_declaration(monkeypatch):
    declared = declare(FAST)(create_model("Declared", __base__=KeepsState))
    assert capabilities_of(declared) & FAST == Capability.EPOCHS_BY_STEPS  # the others are ignored

    class Overriding(declared):
        def worker(self, w):
            yield from super().worker(w)

    assert not capabilities_of(Overriding) & FAST
    monkeypatch.setattr(declared, "worker", TwoGradients.worker)
    assert not capabilities_of(declared) & FAST


@pytest.mark.parametrize("field", ["group_size", "buckets", "collective", "capabilities", "planned_steps", "declare"])
def test_a_field_of_a_user_declares_nothing_and_stays_required(field):
    with warnings.catch_warnings(action="error"):
        cls = create_model("WithField", __base__=TwoGradients, **{field: (int, ...)})
    assert capabilities_of(cls(**{field: 99})) == capabilities_of(TwoGradients)
    with pytest.raises(ValidationError, match=field):
        cls()


def test_a_field_has_its_standard_meaning_until_it_is_redefined():
    plain = create_model("Plain", __base__=TwoGradients, group_size=(int, 9))
    declared = declare(Capability.STANDARD_GROUP_SIZE)(create_model("Declared", __base__=plain))
    inheriting = create_model("Inheriting", __base__=declared)
    redefining = create_model("Redefining", __base__=declared, group_size=(int, 9))
    sizes = [standard_parameter(cls(), "group_size", 0) for cls in (plain, declared, inheriting, redefining)]
    assert sizes == [0, 9, 9, 0]


def test_declarations_add_up_and_need_a_capability():
    cls = create_model("Twice", __base__=KeepsState)
    declare(Capability.STATELESS)(declare(Capability.PLANNED_STEPS)(cls))
    assert capabilities_of(cls) == capabilities_of(KeepsState)  # both are ignored
    declare(Capability.EPOCHS_BY_STEPS)(declare(Capability.STANDARD_BUCKETS)(cls))
    assert Capability.EPOCHS_BY_STEPS | Capability.STANDARD_BUCKETS in capabilities_of(cls)
    with pytest.raises(TypeError, match=re.escape("such as Capability.EPOCHS_BY_STEPS")):
        declare(cls)


def test_a_real_run_averages_ahead_only_if_every_gradient_is_averaged(folder):
    def averages_ahead(arm):
        journal = SimpleNamespace(like=SimpleNamespace(nbytes=8))
        controller = Controller.__new__(Controller)
        vars(controller).update(arm=arm, world=world_of(arm), journal=journal)
        return controller._averages_ahead()

    copy = copy_of("allreduce", folder)
    assert averages_ahead(only_arm(algorithm=ALGORITHMS["allreduce"]))
    assert averages_ahead(only_arm(algorithm=copy))
    assert not averages_ahead(only_arm(algorithm={**copy, "backup": 1}))
    assert not averages_ahead(only_arm(algorithm=ALGORITHMS["local_sgd"]))
