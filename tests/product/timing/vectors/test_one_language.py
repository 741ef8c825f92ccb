"""A custom algorithm has the abilities and the rules of the built-in ones."""

from __future__ import annotations

import random
import re
from typing import Literal

import numpy as np
import pytest

import gossim
from gossim import ScenarioError
from gossim.algorithms import COMPRESSIONS, Capability, capabilities_of, shared_rng
from support.on_vectors import algorithm_of
from support.scenarios import estimated_events, scenario

pytestmark = pytest.mark.system

CLUSTER = {
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.3, "scale": 1}},
    "network": {"latency_s": 0.05, "bandwidth_bytes_per_s": None},
    "problem": {"model": {"name": "quadratic", "dim": 4, "gradient_noise": 1}},
    "until": {"time_s": 30},
    "probe": {"every_s": 5, "values": True},
}
CRASH = [{"name": "crash", "workers": [1], "at_s": 5.5}]
WARM_UP = {"learning_rate": 0.05, "schedule": {"name": "warmup", "over_steps": 20}}


def described(algorithm, **sections):
    return scenario(algorithm=algorithm_of(algorithm) if callable(algorithm) else algorithm, **CLUSTER | sections)


def assert_same_run(algorithm, built_in, **sections):
    mine, original = (gossim.run(described(each, **sections)) for each in (algorithm, built_in))
    np.testing.assert_allclose(mine.values(), original.values(), atol=1e-12)
    assert mine.probes["bytes_sent"].equals(original.probes["bytes_sent"])


def plain(w):
    while True:
        w.step((yield from w.compute_gradient()))
        w.x = yield from w.gossip(w.x)


def by_hand(w):
    while True:
        gradient = yield from w.compute_gradient()
        w.x -= w.learning_rate * gradient
        w.x = yield from w.gossip(w.x)


def test_an_update_by_hand_follows_the_schedule():
    assert_same_run(by_hand, plain, optimizer=WARM_UP)


def test_an_update_by_hand_is_told_that_it_ignores_momentum(caplog):
    gossim.run(described(plain, optimizer={"learning_rate": 0.05, "momentum": 0.5}))
    gossim.run(described(by_hand))
    assert not caplog.messages
    gossim.run(described(by_hand, optimizer={"learning_rate": 0.05, "momentum": 0.5}))
    assert "never calls `w.step`" in caplog.text


def test_the_schedule_of_a_server_advances_once_per_m_gradients():
    def worker(w):
        while True:
            gradient = yield from w.compute_gradient()
            w.x = (yield w.ask(w.server(), "apply", gradient)).vectors[0]

    def apply(self, server, message, reply):
        server.step(message.vectors[0])
        reply(server.x)

    assert_same_run(algorithm_of(worker, apply=apply, servers=1), "downpour", optimizer=WARM_UP)


def test_a_group_gives_backup_workers_and_error_feedback():
    top_k = COMPRESSIONS["top_k"](fraction=0.25)

    def worker(w):
        group = yield from w.group(backup=1, compression=top_k, error_feedback=1.0)
        while True:
            gradient = yield from w.compute_gradient(group=group)
            w.step((yield from w.all_mean(gradient, group=group)))

    assert_same_run(worker, {"name": "allreduce", "backup": 1, "compression": top_k.model_dump(), "error_feedback": 1})


def test_a_checkpoint_restores_the_vectors_that_it_was_given():
    def worker(w):
        group = yield from w.group()
        total = w.zeros()
        while True:
            (total,) = yield from w.checkpoint(total)
            gradient = yield from w.compute_gradient(group=group)
            total = 0.5 * total + (yield from w.all_mean(gradient, group=group))
            w.step(total)

    failing = {
        "faults": [{"name": "failures", "mean_time_to_failure_s": 40.0, "repair_s": 1}],
        "restart": {"checkpoint_every_s": 3, "load_s": 0, "save_s": 0},
    }
    mine = gossim.run(described(algorithm_of(worker, uses_restart=lambda self: True), **failing))
    original = gossim.run(described("allreduce", optimizer={"learning_rate": 0.05, "momentum": 0.5}, **failing))
    assert mine.activities["down_s"].sum() > 0
    np.testing.assert_allclose(mine.values(), original.values(), atol=1e-12)


class Fixed(gossim.Algorithm):
    name: Literal["fixed"] = "fixed"

    def worker(self, w):
        yield from plain(w)


DIRECTED = {"name": "edge_list", "edges": [[0, 1], [0, 2], [1, 2], [2, 3], [3, 0]], "directed": True}


@pytest.mark.parametrize(
    "sections", [{"faults": CRASH}, {"network": CLUSTER["network"] | {"loss": 0.1}}, {"topology": DIRECTED}]
)
def test_a_custom_class_gets_the_reason_for_which_a_built_in_one_is_rejected(sections):
    with pytest.raises(ScenarioError) as rejected:
        described("dpsgd", **sections)
    (reason,) = [violation.rule for violation in rejected.value.details()]
    assert any(reason in warning for warning in described(plain, **sections).warnings)
    with pytest.raises(ScenarioError) as also_rejected:
        described({"name": f"{__name__}:Fixed"}, **sections)
    assert reason in str(also_rejected.value)


SEEN = []


def with_a_global(w):
    SEEN.append(w.index)
    yield from plain(w)


def in_a_late_branch(w):
    while w.steps < 5000:
        yield from w.compute_gradient()
    yield from plain(w)


@pytest.mark.parametrize("worker", [with_a_global, in_a_late_branch])
def test_a_call_that_was_not_previewed_is_checked_when_it_is_made(worker, caplog):
    SEEN.clear()
    settings = described(
        worker, faults=CRASH, until={"time_s": 5400 if worker is in_a_late_branch else 150}, probe={"every_s": 1000}
    )
    assert (settings.warnings, SEEN) == ([], [])
    gossim.run(settings)
    assert caplog.text.count("must have a timeout_s") == 1


def test_the_messages_of_gossip_are_estimated():
    estimates = [estimated_events(described(each, workers=500).arms["arm"]) for each in (plain, "dpsgd")]
    assert estimates[0] == estimates[1]


def test_capabilities_follow_from_the_code():
    shortcuts = Capability.PLANNED_STEPS | Capability.STATELESS
    plain_class, with_state = (type(described(each).arms["arm"].algorithm) for each in (plain, with_a_global))
    assert shortcuts in capabilities_of(plain_class)
    assert not shortcuts & capabilities_of(with_state)


@pytest.mark.parametrize("faults", [[], [CRASH[0] | {"back_after_s": 3, "parameters": "kept"}]])
def test_a_handler_may_change_x_and_draw_during_planned_steps(faults):
    def worker(w):
        while True:
            if (yield from w.local_steps_until(0.3)):
                yield w.ask(w.random_peer(), "pull_towards", w.x, 1.0)
            w.receive()

    def pull_towards(self, other, message, reply):
        other.x += other.rng.random() * (message.vectors[0] - other.x)
        reply(other.x)

    def stepwise(w):
        assert w.context  # which turns planning off
        yield from worker(w)

    network = {"latency_s": 0.05, "bandwidth_bytes_per_s": 1e4, "sharing": "fair"}
    runs = [
        gossim.run(described(algorithm_of(each, pull_towards=pull_towards), network=network, faults=faults))
        for each in (worker, stepwise)
    ]
    kinds = [capabilities_of(run.scenario.arms["arm"].algorithm) for run in runs]
    assert [Capability.PLANNED_STEPS in kind for kind in kinds] == [True, False]
    np.testing.assert_allclose(runs[0].values(), runs[1].values(), atol=1e-12)
    assert runs[0].exchanges.equals(runs[1].exchanges)


def test_weights_do_not_underflow_in_a_merge_by_hand():
    def worker(w):
        while True:
            for message in w.receive():
                total = w.alpha + message.alpha
                w.x = w.alpha / total * w.x + message.alpha / total * message.vectors[0]
                w.alpha = total
            yield from w.compute_gradient()
            w.alpha /= 2
            w.send(w.random_peer(), w.x, alpha=w.alpha)

    network = CLUSTER["network"] | {"loss": 0.6}
    settings = described(
        algorithm_of(worker, weighted=True), network=network, until={"time_s": 3000}, probe={"every_s": 1e3}
    )
    assert np.isfinite(gossim.run(settings, quiet=True).probes["train_loss"]).all()


def forgets_to_assign(w):
    while True:
        w.step((yield from w.compute_gradient()))
        yield from w.gossip(w.x)


def assigns_another_name(w):
    while True:
        w.step((yield from w.compute_gradient()))
        w.params = yield from w.gossip(w.x)


def draws_globally(w):
    while True:
        w.step((yield from w.compute_gradient()), scale=random.random())


def draws_from_numpy(w):
    while True:
        w.step((yield from w.compute_gradient()), scale=float(np.random.rand()))  # noqa: NPY002


@pytest.mark.parametrize(
    ("worker", "said"),
    [
        (forgets_to_assign, r"test_one_language.py, line \d+: the result of `w.gossip"),
        (assigns_another_name, r"test_one_language.py, line \d+: `w.params = …` has no effect"),
        (draws_globally, "draw from `w.rng`"),
        (draws_from_numpy, "draw from `w.rng`"),
    ],
)
def test_a_silent_mistake_causes_a_warning(worker, said, caplog):
    gossim.run(described(worker))
    (message,) = caplog.messages
    assert re.search(said, message)


class StateInAlgorithm(gossim.Algorithm):
    def worker(self, w):
        self._m = w.zeros()
        yield from plain(w)


def test_state_on_the_algorithm_causes_a_warning(caplog):
    gossim.run(described({"name": StateInAlgorithm}))
    assert "all workers share the algorithm" in caplog.text


def test_numpy_functions_norms_and_draws():
    def worker(w):
        v = (yield from w.compute_gradient()) * np.float64(2)
        values, signs, one, largest = yield from w.read(v, np.sign(v), v.norm(1), v.norm(np.inf))
        np.testing.assert_allclose(
            [*signs, one, largest], [*np.sign(values), np.abs(values).sum(), np.abs(values).max()]
        )
        w.log("own", w.rng.normal() + w.rng.choice(w.neighbours()))
        w.log("shared", shared_rng(w.seed, "test", 3).normal())

    first, again = (gossim.run(described(worker)).logs for _ in range(2))
    assert first.equals(again)
    assert first.groupby("name")["value"].nunique().to_dict() == {"own": 4, "shared": 1}


def two_kinds_of_group(w):
    yield from w.group()
    yield from w.group(backup=1)


def two_pending_averages(w):
    group = yield from w.group()
    first = w.all_mean(w.x, group=group, wait=False)
    second = w.all_mean(w.x, group=group, wait=False)
    yield from first
    yield from second


def two_groups_with_pending_averages(w):
    groups = [(yield from w.group()), (yield from w.group())]
    pending = [w.all_mean(w.x, group=group, wait=False) for group in groups]
    yield from pending[0]


def gossip_never_taken(w):
    while True:
        w.gossip(w.x, wait=False)
        yield from w.local_steps(1)


def average_taken_twice(w):
    pending = w.gossip(w.x, wait=False)
    w.x = yield from pending
    w.x = yield from pending


def two_gradients_at_once(w):
    pending = w.compute_gradient(wait=False)
    w.step((yield from w.compute_gradient()))
    w.step((yield from pending))


def waits_for_pending_call(w):
    w.step((yield from w.compute_gradient(wait=False)))


def collective_by_name(w):
    yield from w.group("ring")


def aggregate_by_name(w):
    w.x = yield from w.gossip(w.x, aggregate="median")


def compression_as_mapping(w):
    w.compressor({"name": "top_k", "fraction": 0.5})
    yield from w.local_steps(1)


def group_as_list(w):
    w.x = yield from w.all_mean(w.x, group=[0, 1, 2, 3])


def unknown_member(w):
    yield from w.group(members=range(5))


@pytest.mark.parametrize(
    ("worker", "said"),
    [
        (two_kinds_of_group, "needs the same options"),
        (two_pending_averages, "before these members average again"),
        (two_groups_with_pending_averages, "before these members average again"),
        (gossip_never_taken, "before the next round starts"),
        (average_taken_twice, "has already been taken"),
        (two_gradients_at_once, "one gradient at a time"),
        (waits_for_pending_call, "returns at once"),
        (collective_by_name, "collective = 'ring': must be a collective"),
        (aggregate_by_name, "aggregate = 'median': must be"),
        (compression_as_mapping, "must be a compression"),
        (group_as_list, "must be the result of `yield from w.group"),
        (unknown_member, "must be distinct workers, 0 to 3"),
    ],
)
def test_a_mistake_stops_the_run_at_its_line(worker, said):
    with pytest.raises(gossim.RunError, match=rf"test_one_language.py, line \d+: .*{re.escape(said)}"):
        gossim.run(described(worker))


def test_a_finished_gradient_can_be_taken_after_later_work():
    def worker(w):
        while True:
            pending = w.compute_gradient(wait=False)
            yield pending.event
            later = yield from w.compute_gradient()
            w.step(later + (yield from pending))

    assert gossim.run(described(worker)).probes["gradient_steps"].iloc[-1] > 80


TOP_K = COMPRESSIONS["top_k"](fraction=0.5)


def compressor_in_the_loop(w):
    while True:
        compress = w.compressor(TOP_K, error_feedback=1.0)
        w.step(compress((yield from w.compute_gradient())))


def group_in_the_loop(w):
    while True:
        group = yield from w.group(compression=TOP_K, error_feedback=1.0)
        w.step((yield from w.all_mean((yield from w.compute_gradient()), group=group)))


def group_only_for_the_gradient(w):
    group = yield from w.group()
    while True:
        w.step((yield from w.all_mean((yield from w.compute_gradient(group=group)))))


def backups_without_entering(w):
    group = yield from w.group(backup=1)
    while True:
        w.step((yield from w.all_mean((yield from w.compute_gradient()), group=group)))


def rest_of_low_rank(w):
    group = yield from w.group(compression=COMPRESSIONS["low_rank"](rank=1))
    while True:
        w.step((yield from w.compute_gradient()))
        w.x = yield from w.all_mean(w.x, group=group, keeps_rest=True)


def fractional_steps(w):
    yield from w.local_steps(2.5)


@pytest.mark.parametrize(
    ("worker", "said"),
    [
        (compressor_in_the_loop, "error feedback is lost"),
        (group_in_the_loop, "error feedback is lost"),
        (group_only_for_the_gradient, "no gradient has counted as a step"),
        (backups_without_entering, "has missed a round of its group"),
        (rest_of_low_rank, "`keeps_rest` does not restore"),
        (fractional_steps, "fractional number of steps"),
    ],
)
def test_a_mistake_that_changes_the_result_causes_a_warning(worker, said, caplog):
    gossim.run(described(worker))
    assert said in caplog.text


class TwoMinibatches(gossim.Algorithm):
    def worker(self, w):
        while True:
            first = yield from w.compute_gradient(counts=False)
            second = yield from w.compute_gradient()
            w.step((first + second) / 2)


class StrictTwoMinibatches(TwoMinibatches):
    name: Literal["strict_two"] = "strict_two"

    def worker(self, w):
        yield from super().worker(w)


class StrictBackup(gossim.Algorithm):
    name: Literal["strict_backup"] = "strict_backup"

    def worker(self, w):
        group = yield from w.group(backup=1)
        while True:
            gradient = yield from w.compute_gradient(group=group)
            w.step((yield from w.all_mean(gradient, group=group)))


@pytest.mark.parametrize(
    ("algorithm", "steps", "warns"),
    [(TwoMinibatches, 20, False), (StrictTwoMinibatches, 40, True), (StrictBackup, 40, False)],
)
def test_minibatches_that_until_epochs_does_not_count_cause_a_warning(algorithm, steps, warns, caplog):
    data = (np.eye(40), np.arange(40) % 2)
    problem = {"model": "logistic", "data": (data, data), "batch_size": 2}
    sections = {"workers": 2, "problem": problem, "optimizer": {"learning_rate": 0.1}, "until": {"epochs": 2}}
    results = gossim.run(CLUSTER | sections | {"arms": {"a": {"algorithm": algorithm}}})
    assert results.probes["gradient_steps"].max() == pytest.approx(steps, abs=1)
    assert ("until.epochs counted only one per step" in caplog.text) == warns


def test_gradients_that_are_lost_in_crashes_cause_no_warning_about_epochs(caplog):
    churn = [{"name": "churn", "mean_up_s": 3.0, "mean_down_s": 1.0, "parameters": "kept"}]
    problem = {"model": "logistic", "data": "digits", "batch_size": 8}
    sections = {"workers": 4, "problem": problem, "optimizer": {"learning_rate": 0.1}, "until": {"epochs": 1}}
    arms = {"a": {"algorithm": {"name": "dpsgd", "timeout_s": 1}}}
    gossim.run(CLUSTER | sections | {"faults": churn, "arms": arms})
    assert "until.epochs" not in caplog.text


def test_a_run_whose_gradients_never_count_does_not_wait_for_its_steps_forever():
    with pytest.raises(gossim.RunError, match="no gradient has counted as a step"):
        gossim.run(described(group_only_for_the_gradient, until={"gradient_steps": 10}, probe={"every_s": 2}))


class OnlyGradients(gossim.Algorithm):
    def worker(self, w):
        group = yield from w.group(timeout_s=3)
        while True:
            gradient = yield from w.compute_gradient(group=group)
            w.step((yield from w.all_mean(gradient, group=group)))


def test_an_average_of_gradients_must_bring_back_its_workers(caplog):
    gossim.run(described({"name": OnlyGradients}))
    assert not caplog.messages
    gossim.run(described({"name": OnlyGradients}, faults=[CRASH[0] | {"back_after_s": 3, "parameters": "kept"}]))
    assert "brings_back" in caplog.text
