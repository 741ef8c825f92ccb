"""Lockstep gives the tables of the event loop to the bit, and gives way to it wherever workers could differ."""

import itertools
import math
import tracemalloc
from functools import cache, cached_property
from unittest.mock import patch

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

import gossim
from gossim.algorithms import ALGORITHMS
from gossim.algorithms._examples import example_arm
from gossim.profiling import Stopwatch
from gossim.runner.checkpoint import Checkpoints
from gossim.runner.lockstep import LOCKSTEP
from gossim.runner.lockstep.executor import Matrices
from gossim.runner.plan import RunOptions, plan_run
from gossim.tables.columns import TABLES
from support.interrupted import table_bytes
from support.runs import tune

pytestmark = pytest.mark.system


class Mine(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()))
            w.x = yield from w.gossip(w.x)


class Elaborate(gossim.Algorithm):
    def worker(self, w):
        w.x = yield from w.gossip(w.x)
        w.velocity = w.zeros()
        for _ in range(5):
            pending = w.gossip(w.x, w.x.norm(), 3, wait=False)
            gradient = yield from w.compute_gradient(at=w.x - 0.1 * w.velocity)
            yield from w.local_steps(2, proximal_mu=0.1)
            mixed, norm, three = yield from pending
            computing = w.compute_gradient(wait=False)
            w.velocity = yield from w.gossip(0.9 * w.velocity + gradient, size_bytes=7)
            mean, size = yield from w.all_mean((yield from computing), norm)
            w.x = mixed - w.learning_rate * (w.velocity + mean.abs() ** 1.5) / (three + size)


QUALIFYING = {
    "allreduce": {},
    "choco": {"compression": {"name": "top_k", "fraction": 0.5}, "consensus_step": 0.3},
    "d2": {},
    "decentlam": {},
    "diloco": {"period": 3, "outer": {"learning_rate": 0.7, "momentum": 0.9}},
    "dpsgd": {},
    "exact_diffusion": {},
    "extra": {},
    "gossip_pga": {"period": 3},
    "gradient_tracking": {},
    "local_sgd": {"period": 3},
    "qg_dsgdm": {},
    "sgd": {},
    "slowmo": {"period": 3},
}
SECTIONS = {name: {"name": name, **fields} for name, fields in QUALIFYING.items()} | {
    "gossip_rounds": {"name": "dpsgd", "gossip_rounds": 3},
    "adapt_first": {"name": "dpsgd", "order": "adapt_then_combine", "local_steps": 2},
    "compressed": {"name": "allreduce", "compression": "sign", "error_feedback": 1.0, "timeout_s": 2},
    "mine": {"name": Mine},
    "elaborate": {"name": Elaborate},
}


def samples(classes):
    rng = np.random.default_rng(0)
    inputs = rng.normal(size=(430, 23))
    targets = rng.integers(classes, size=430) if classes else rng.normal(size=430)
    return (inputs[:401], targets[:401]), (inputs[401:], targets[401:])


def on_data(model, classes, batch_size, **more):
    data = {"name": samples, "classes": classes, "partition": "disjoint"}
    return {"model": model, "data": data, "batch_size": batch_size, **more}


QUADRATIC = {"model": {"name": "quadratic", "dim": 19, "condition_number": 3, "gradient_noise": 1}}
PROBLEMS = [
    QUADRATIC,
    on_data("logistic", 3, 4),
    on_data({"name": "logistic", "binary": True, "bias": False}, 2, "all", l2=0.1),
    on_data({"name": "logistic", "binary": True}, 2, 1),
    on_data("linear", 0, "all", weighting="samples"),
    on_data("linear", 0, "all"),
    on_data({"name": "mlp", "hidden": [5]}, 3, 3, start="independent"),
]
OPTIMIZERS = [
    {},
    {"weight_decay": 0.1},
    {"momentum": 0.5, "nesterov": True, "accumulate": 2},
    {"name": "adam", "clip_norm": 0.5},
    {"schedule": {"name": "cosine", "over_steps": 9}},
]
MATCHINGS = {"name": "matchings", "base": "ring", "activation_probability": 0.5}
SETTINGS = {
    "workers": st.sampled_from([5, 2, 3, 8, 9, 16]),
    "problem": st.sampled_from(PROBLEMS),
    "optimizer": st.sampled_from([{"learning_rate": 0.03, **each} for each in OPTIMIZERS]),
    "topology": st.sampled_from(["ring", "star", "complete", "one_peer_exponential", MATCHINGS]),
    "until": st.sampled_from([{"steps": 7}, {"time_s": 6.5}, {"time_s": 150}, {"gradient_steps": 31}]),
    "probe": st.sampled_from([{"every_s": 2, "values": True}, {"every_s": 3.7, "values": True, "gradient_gap": True}]),
    "compute": st.sampled_from([{"time_s": 1}, {"time_s": 0.7}]),
    "dtype": st.sampled_from(["float32", "float64"]),
}


def scenario_of(algorithm, **sections):
    shared = {"workers": 4, "topology": "ring", "until": {"steps": 12}, "problem": QUADRATIC, "unused": "warn"}
    shared |= {"optimizer": {"learning_rate": 0.05}, "compute": {"time_s": 1}, "device": "cpu"}
    shared |= {"network": {"latency_s": 0, "bandwidth_bytes_per_s": None}}
    return shared | {"arms": {"arm": {"algorithm": algorithm}}} | sections


def event_loop_only():
    return patch("gossim.runner.lockstep.choice.obstacle", return_value="it is the reference")


def run(scenario, **options):
    """Return the results, even of a run that fails, and its paths."""
    stopwatch = Stopwatch()
    try:
        results = gossim.run(scenario, quiet=True, jobs=1, stopwatch=stopwatch, **options)
    except gossim.RunError as error:
        results = error.results
    return results, "; ".join(stopwatch.paths)


def assert_same(results, expected):
    for name in TABLES:
        pd.testing.assert_frame_equal(getattr(results, name), getattr(expected, name), check_exact=True, obj=name)
    assert results.manifest["runs"] == expected.manifest["runs"]


def path_if_same_as_event_loop(scenario, **options):
    results, path = run(scenario, **options)
    with event_loop_only():
        assert_same(results, run(scenario, **options)[0])
    return path


@pytest.mark.parametrize("examples", [3, pytest.param(25, marks=pytest.mark.slow)])
@pytest.mark.parametrize("name", SECTIONS)
def test_all_tables_equal_those_of_the_event_loop(name, examples):
    @settings(max_examples=examples)
    @given(st.fixed_dictionaries(SETTINGS))
    def compare(sections):
        try:
            scenario = gossim.load(scenario_of(SECTIONS[name], **sections))
        except gossim.InputError:
            assume(False)
        assert path_if_same_as_event_loop(scenario) == LOCKSTEP

    compare()


@pytest.mark.parametrize("key", SETTINGS)
def test_every_drawn_setting_is_valid_for_some_algorithm(key):
    for value in SETTINGS[key].elements:
        assert gossim.load(scenario_of(SECTIONS["local_sgd"], **{key: value})).arms


@pytest.mark.slow
def test_no_other_algorithm_qualifies():
    qualifying = set()
    for name in ALGORITHMS.keys() - QUALIFYING.keys():
        arms = {"arm": example_arm(ALGORITHMS[name])}
        if run(scenario_of(None, workers=16, topology="complete", until={"steps": 60}, arms=arms))[1] == LOCKSTEP:
            qualifying.add(name)
    assert not qualifying


@pytest.mark.parametrize("name", ["sgd", "dpsgd", "local_sgd", "gradient_tracking"])
def test_a_full_timeline_ends_within_a_round(name):
    with patch("gossim.runner.simulate.TIMELINE_INTERVALS", 30):
        assert path_if_same_as_event_loop(scenario_of(SECTIONS[name], repeats=2, until={"steps": 14})) == LOCKSTEP


@pytest.mark.parametrize("algorithm", ["dpsgd", "local_sgd", "extra"])
def test_averaging_in_numpy(algorithm):
    graph = "complete" if algorithm == "local_sgd" else nx.karate_club_graph()
    scenario = gossim.average(np.random.default_rng(0).normal(size=(34, 3)), graph, 9, algorithm).scenario
    assert path_if_same_as_event_loop(scenario, executor="numpy") == LOCKSTEP


class Departs(gossim.Algorithm):
    how: str
    after: int = 300

    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()))
            w.x = yield from w.gossip(w.x)
            if w.steps == self.after:
                yield from self.depart(w)

    def depart(self, w):
        if self.how == "w.index" and w.index == 1:
            w.x = w.zeros()
        if self.how == "w.rng":
            try:
                w.x *= w.rng.random()
            except BaseException:
                w.x = w.zeros()
        if self.how == "w.log":
            w.log("norm", w.x.norm())
        if self.how == "MapFunction":
            w.x = w.x.map(abs)
        if self.how == "barrier":
            group = yield from w.group(backup=1)
            w.x = yield from w.all_mean(w.x, group=group)
        if self.how == "diverges":
            w.x *= math.inf
        if self.how == "fails":
            w.x = 1.0


@pytest.mark.parametrize("how", ["w.index", "w.rng", "w.log", "MapFunction", "barrier", "diverges", "fails"])
@pytest.mark.sample("w.index", "diverges", "fails")
def test_a_late_difference_restarts_the_task(how):
    path = path_if_same_as_event_loop(scenario_of(Departs(how=how), until={"steps": 600}))
    assert path.startswith("not in lockstep")
    assert how in path or how in ("diverges", "fails")


CALLS = []


class Appends(Mine):
    def worker(self, w):
        CALLS.append(None)
        yield from super().worker(w)


def test_code_with_effects_runs_once_for_each_worker():
    assert "effects" in run(scenario_of(Appends))[1]
    assert len(CALLS) == 4


class CachesCounter(gossim.Algorithm):
    @cached_property
    def counter(self):
        return itertools.count(1)

    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()) / next(self.counter))


@cache
def shared_counter():
    return itertools.count(1)


class SharesCounter(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()) / next(shared_counter()))


@pytest.mark.parametrize(("algorithm", "name"), [(CachesCounter, "counter"), (SharesCounter, "shared_counter")])
def test_workers_that_share_a_cached_object_are_all_simulated(algorithm, name):
    assert f"it uses `{name}`" in run(scenario_of(algorithm))[1]


def test_the_profile_names_the_variable_and_line_that_rule_out_lockstep():
    line = SharesCounter.worker.__code__.co_firstlineno + 2
    path = run(scenario_of(SharesCounter))[1]
    assert path.startswith("not in lockstep")
    assert path.endswith(f"it uses `shared_counter` (test_lockstep.py, line {line})")


def test_a_modified_cached_result_gives_the_numbers_of_a_plain_variable(monkeypatch):
    shared_counter.cache_clear()
    cached, _ = run(scenario_of(SharesCounter, repeats=2))
    counter = itertools.count(1)
    monkeypatch.setitem(globals(), "shared_counter", lambda: counter)
    assert_same(cached, run(scenario_of(SharesCounter, repeats=2))[0])
    assert cached.manifest["status"] == "complete"


@pytest.mark.parametrize(("after", "saves"), [(10**6, 3), (600, 3), (150, 5)])
@pytest.mark.sample("600-3")
def test_an_interrupted_run_resumes(tmp_path, after, saves):
    scenario = scenario_of(Departs(how="w.index", after=after), until={"steps": 900})
    with event_loop_only():
        run(scenario, out=tmp_path / "whole")
    save = Checkpoints.save
    remaining = iter(range(saves - 1, -1, -1))

    def save_and_stop(self, *arguments):
        save(self, *arguments)
        if not next(remaining):
            raise KeyboardInterrupt

    with (
        patch.object(Checkpoints, "is_due", return_value=True),
        patch.object(Checkpoints, "save", save_and_stop),
        pytest.raises(KeyboardInterrupt),
    ):
        run(scenario, out=tmp_path / "stopped")
    with patch.object(Checkpoints, "_restore", autospec=True, side_effect=Checkpoints._restore) as restore:
        results, _ = run(scenario, out=tmp_path / "stopped")
    assert restore.call_count == 1
    assert not results.manifest["runs"][0].get("warnings")
    assert table_bytes(tmp_path / "stopped") == table_bytes(tmp_path / "whole")


@pytest.mark.parametrize("after", [5, 10**6])
@pytest.mark.sample("1000000")
def test_a_pruned_search_has_the_same_trials(after):
    scenario = gossim.load(
        scenario_of(Departs(how="w.index", after=after), until={"steps": 80}, target={"train_loss": 0.3})
    )
    over = {"optimizer.learning_rate": [0.01, 0.05, 5.0]}
    with patch.object(Matrices, "run", autospec=True, side_effect=Matrices.run) as windows:
        found = tune(scenario, over, prune=True, jobs=1)
    assert windows.called or after == 5
    with event_loop_only():
        pd.testing.assert_frame_equal(found.trials, tune(scenario, over, prune=True, jobs=1).trials, check_exact=True)


def peak_bytes(scenario):
    tracemalloc.start()
    try:
        assert run(scenario)[1] == LOCKSTEP
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.mark.slow
def test_memory_does_not_grow_with_the_rounds():
    sections = {"workers": 64, "topology": MATCHINGS, "probe": {"every_s": 10**6}}
    _, short, long = (peak_bytes(scenario_of("dpsgd", until={"steps": n}, **sections)) for n in (2, 400, 2400))
    assert long < 1.2 * short


@pytest.mark.slow
def test_a_large_ring_needs_no_dense_matrix():
    scenario = scenario_of("dpsgd", workers=10_000, until={"steps": 3})
    assert path_if_same_as_event_loop(scenario) == LOCKSTEP
    assert peak_bytes(scenario) < 10_000**2


@pytest.mark.parametrize(("changes", "jobs"), [({}, 1), ({"until.steps": 10**5}, 3), ({"problem.batch_size": 4}, 3)])
def test_a_run_that_is_short_in_lockstep_starts_no_processes(changes, jobs, pretend, tmp_path):
    pretend.cores(4, tmp_path)
    plan = plan_run(gossim.load("convex").override({"repeats": 1} | changes), None, RunOptions(limits=False, jobs=None))
    assert plan._default_jobs("cpu") == jobs
