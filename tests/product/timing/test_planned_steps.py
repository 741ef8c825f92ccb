"""Planning steps ahead changes no number: the same run with one event per step agrees."""

from __future__ import annotations

from typing import Any, ClassVar

import pytest

from gossim import Algorithm, RunError
from gossim.algorithms import Capability, declare
from gossim.testing import trajectory
from support.algorithms import ALGORITHMS, UNRELIABLE
from support.cases import in_turn
from support.engine import by_the_reference, table_rows
from support.present import present
from support.scenarios import only_arm, world_of

pytestmark = pytest.mark.system

PLANNING = ("sgd", "gosgd_push", "gosgd_pull", "local_sgd", "diloco", "moshpit", "easgd")
"""Algorithms in which some steps need not be events of their own."""

CASES: dict[str, dict[str, Any]] = {
    "as it is": {},
    "all at the same instants": {
        "compute": {"time_s": 0.1},
        "network": {"latency_s": 0.1, "bandwidth_bytes_per_s": None},
    },
    "messages that take no time": {
        "compute": {"time_s": 0.1},
        "network": {"latency_s": 0.0, "bandwidth_bytes_per_s": None},
    },
    "a number of steps": {"until": {"gradient_steps": 333}},
    "a number of steps at the same instants": {"until": {"gradient_steps": 333}, "compute": {"time_s": 0.1}},
    "few steps": {"until": {"gradient_steps": 5}},
    "fewer steps than workers": {"until": {"gradient_steps": 3}},
    "gradients that take too long to be planned, now and then": {
        "until": {"time_s": 5e4},
        "compute": {"time_s": {"distribution": "expon", "scale": 500.0}},
        "probe": {"every_s": 2e3},
    },
    "weight decay": {"optimizer": {"learning_rate": 0.05, "weight_decay": 0.1}},
    "momentum": {"optimizer": {"learning_rate": 0.05, "momentum": 0.9}},
    "slow links": {"network": {"latency_s": 0.02, "bandwidth_bytes_per_s": 1e3, "sharing": "fifo"}},
    "stragglers of every kind": {
        "compute": {
            "time_s": {"distribution": "expon", "scale": 0.1},
            "stragglers": [
                {"name": "random_slowdown", "probability": 0.1, "factor": 5},
                {"workers": [0], "factor": 3},
                {"name": "bursty", "mean_between_s": 1, "mean_length_s": 1, "factor": 3, "workers": [1]},
            ],
        }
    },
    "failures": {
        "faults": [{"name": "churn", "mean_up_s": 2.0, "mean_down_s": 0.5, "parameters": "fetched"}],
        "network": {"latency_s": 0.02, "bandwidth_bytes_per_s": 1e4, "sharing": "none", "loss": 0.1},
    },
    "failures at the same instants": {
        "compute": {"time_s": 0.1},
        "faults": [{"name": "crash", "workers": [1], "at_s": 2.0, "back_after_s": 1.0, "parameters": "reset"}],
        "network": {"latency_s": 0.1, "bandwidth_bytes_per_s": None, "loss": 0.1},
    },
}


def arm_of(name, case):
    algorithm = (UNRELIABLE if "failures" in case else ALGORITHMS)[name]
    return only_arm(**{"until": {"time_s": 4}, **CASES[case]}, algorithm=algorithm)


def same(one, other):
    (world, stats, rows), (other_world, other_stats, other_rows) = one, other
    assert stats == other_stats
    assert max(float((x - y).abs().max()) for x, y in zip(rows, other_rows, strict=True)) < 1e-9
    assert world.network.exchanges == other_world.network.exchanges
    assert table_rows(world, "activities") == table_rows(other_world, "activities")


@pytest.mark.sample(
    "as it is-sgd",
    "all at the same instants-gosgd_push",
    "stragglers of every kind-diloco",
    "failures-moshpit",
    "failures at the same instants-easgd",
)
@pytest.mark.parametrize(("case", "name"), in_turn(CASES, PLANNING, quick=2))
def test_steps_planned_together_or_one_by_one_agree(name: str, case: str) -> None:
    """On clusters that are drawn: tests/properties/test_executors.py."""
    arm = arm_of(name, case)
    unbatched = trajectory(arm, stepwise=True)
    if not CASES[case]:  # elsewhere tests/properties/test_executors.py has planned steps under both executors
        same(unbatched, by_the_reference(arm))
    same(unbatched, trajectory(arm, timeline_limit=40))


def test_planned_steps_need_far_fewer_events() -> None:
    """One for some fifteen steps at p = 0.02, and those of messages."""
    arm = only_arm(
        until={"time_s": 150.0}, probe={"every_s": 1000.0}, algorithm={"name": "gosgd_push", "push_probability": 0.02}
    )
    events = {}
    for stepwise in (True, False):
        world = world_of(arm, stepwise=stepwise)
        events[stepwise] = 0
        while not world.finished:
            world.clock.step()
            events[stepwise] += 1
    assert events[True] > 5000
    assert events[False] < events[True] / 8


def test_times_beyond_the_range_of_an_integer_array_are_exact() -> None:
    """Whole numbers of picoseconds outgrow those of an array."""
    for time_s, end_s, steps in ((1e4, 9e6, 900), (1e5, 2e8, 2000), (900.0, 9e6, 10_000)):
        arm = only_arm(workers=1, compute={"time_s": time_s}, until={"time_s": end_s}, probe={"every_s": 1e9})
        world = world_of(arm)
        for _ in world.event_loop(100, 10**9):
            """The clock runs."""
        assert (world.gradient_steps, world.clock.now_s) == (steps, end_s)


def test_staleness_of_a_failed_run_covers_only_processed_messages() -> None:
    def staleness(every_s: float) -> tuple[float | None, float | None]:
        faults = [{"name": "crash", "workers": [0, 1, 2, 3], "at_s": 20.0}]
        world = world_of(only_arm(until={"time_s": 50}, faults=faults, probe={"every_s": every_s}))
        with pytest.raises(RunError, match="every worker is down"):
            for _ in world.event_loop(100, 10**9):
                """The clock runs."""
        return world.staleness()

    steps, seconds = staleness(1.0)
    assert steps is not None
    assert seconds is not None
    assert 1 < steps < 6
    assert staleness(1000.0) == (None, seconds)


FAST = Capability.PLANNED_STEPS | Capability.STATELESS | Capability.EPOCHS_BY_STEPS


@declare(FAST)
class Odd(Algorithm):
    """Worker 0 plans its steps, the others do something to it meanwhile, or on their own."""

    name: str = "odd"
    what: str = ""

    def worker(self, w):
        if w.index == 0:
            yield from w.local_steps()
        while True:
            w.step((yield from w.compute_gradient()))
            first: Any = w.peers.workers[0]
            if self.what == "interfere":
                first.compute_gradient(wait=False)
            elif self.what == "compute":
                yield from first.local_steps(1)
            elif self.what == "ask" and first.steps % 2:
                w.x = w.x / 2 + first.x / 2


@pytest.mark.parametrize("what", ["interfere", "compute", "ask"])
def test_a_declaration_of_planned_steps_is_ignored(what: str) -> None:
    arm = only_arm(until={"time_s": 5}).model_copy(update={"algorithm": Odd(what=what)})
    assert world_of(arm).steps.stepwise
    same(trajectory(arm, stepwise=True), trajectory(arm))


@pytest.fixture
def planned(monkeypatch: pytest.MonkeyPatch) -> None:
    """Plan steps, as if the inspection had missed what rules them out."""
    monkeypatch.setattr("gossim.timing.state.context.capabilities_of", lambda _: FAST)


@pytest.mark.usefixtures("planned")
@pytest.mark.parametrize(
    ("what", "error", "wanted"),
    [
        ("interfere", RunError, "only one process"),
        ("compute", RunError, "only one process"),
    ],
)
def test_operations_that_conflict_with_planned_steps_are_rejected(what: str, error: Any, wanted: str) -> None:
    arm = only_arm(until={"time_s": 5}).model_copy(update={"algorithm": Odd(what=what)})
    with pytest.raises(error, match=wanted):
        trajectory(arm)


@pytest.mark.parametrize("until", [{"time_s": 20}, {"gradient_steps": 700}])
@pytest.mark.usefixtures("planned")
def test_reading_a_worker_during_planned_steps_changes_nothing(until: dict[str, Any]) -> None:
    arm = only_arm(until=until, probe={"every_s": 1000.0}).model_copy(update={"algorithm": Odd(what="ask")})
    unbatched = trajectory(arm, stepwise=True)
    same(unbatched, trajectory(arm))
    same(unbatched, trajectory(arm, window=10**9))


class Late(Algorithm):
    """Takes what has come only now and then."""

    weighted: ClassVar[bool] = True
    name: str = "late"

    def worker(self, w):
        while True:
            for _ in range(3):
                if (yield from w.local_steps_until(0.2)):
                    w.push(present(w.random_peer()))
            for message in w.receive():
                w.merge(message)


def test_a_message_in_the_mailbox_ends_local_steps_after_one() -> None:
    arm = only_arm(until={"time_s": 20}).model_copy(update={"algorithm": Late()})
    assert not world_of(arm).steps.stepwise
    same(trajectory(arm, stepwise=True), trajectory(arm, window=10**9))
