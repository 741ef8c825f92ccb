"""`event_triggered`, `dynamic_averaging` and `scaffold` against plain torch loops, with their messages and bytes."""

from __future__ import annotations

import ast
import inspect
import textwrap
from collections import Counter

import numpy as np
import pytest
import torch

import gossim
from gossim.testing import check_algorithm, trajectory
from support.algorithms import ALGORITHMS as PARAMETERS
from support.algorithms import READING
from support.averaging import IN_STEP, Quadratics, averaging, iterates, ring
from support.engine import by_the_reference, gradients_of, random_stream
from support.registry import ALGORITHMS
from support.scenarios import only_arm, scenario

M = 5
RATE = 0.2
STEPS = 24
VECTOR_BYTES = 650 * 8
W = torch.from_numpy(ring(M))
DATA = {"name": "digits", "partition": {"name": "dirichlet", "alpha": 0.3}}
PROBLEM = {"model": {"name": "logistic"}, "data": DATA, "batch_size": 8}
EXECUTORS = pytest.mark.parametrize("run", [trajectory, pytest.param(by_the_reference, marks=pytest.mark.slow)])


def arm_of(algorithm, **sections):
    shared = {**IN_STEP, "workers": M, "problem": PROBLEM, "optimizer": {"learning_rate": RATE}}
    return only_arm(algorithm=algorithm, **{**shared, "until": {"time_s": STEPS}, **sections})


def assert_equal(actual, expected):
    torch.testing.assert_close(actual, expected, rtol=0, atol=1e-12)


def all_gradients(problem, x, step):
    return torch.stack([problem.gradient(row, m, step) for m, row in enumerate(x)])


def event_triggered_loop(problem, threshold, decay, gamma, factor):
    x = problem.initial().repeat(M, 1)
    sent = x.clone()
    broadcasts = M
    for k in range(1, STEPS + 1):
        x = x + gamma * (W @ sent - sent) - RATE * factor(k - 1) * all_gradients(problem, x, k - 1)
        triggered = (x - sent).norm(dim=1) > factor(k - 1) * threshold / k**decay + 1e-12  # f may be 0
        sent[triggered] = x[triggered]
        if k < STEPS:  # the last ones are still under way
            broadcasts += int(triggered.sum())
    return x, broadcasts


@EXECUTORS
@pytest.mark.parametrize(("threshold", "decay", "gamma"), [(0.6, 0.0, 1.0), (2.0, 0.5, 0.4)])
def test_event_triggered_matches_its_loop(run, threshold, decay, gamma, eta):
    algorithm = {"name": "event_triggered", "threshold": threshold, "threshold_decay": decay, "consensus_step": gamma}
    network = {"latency_s": 1.0, "bandwidth_bytes_per_s": None}  # the longest with which every copy is in time
    arm = arm_of(algorithm, topology="ring", network=network, optimizer=eta.section(RATE))
    x, broadcasts = event_triggered_loop(gradients_of(arm), threshold, decay, gamma, eta.factor)
    _, stats, rows = run(arm)
    assert 2 * M < broadcasts < M * STEPS * 0.8
    assert_equal(rows[-1], x)
    assert stats[-1].messages_sent == 2 * broadcasts
    assert stats[-1].bytes_sent == 2 * broadcasts * VECTOR_BYTES


@pytest.mark.parametrize("trigger", [{"threshold": 0}, {"send_probability": 1}])
def test_a_broadcast_in_every_step_is_dpsgd(trigger):
    sections = {**Quadratics(M).sections, "topology": "ring"}
    triggered = iterates(8, algorithm={"name": "event_triggered", **trigger}, **sections)
    dpsgd = {"name": "dpsgd", "order": "combine_then_adapt"}
    np.testing.assert_allclose(triggered, iterates(8, algorithm=dpsgd, **sections), atol=1e-12)


@pytest.mark.parametrize(("latency_s", "keeps_mean"), [(1.0, True), (1.5, False)])
def test_the_trigger_keeps_the_mean_only_if_messages_arrive_within_a_step(latency_s, keeps_mean):
    algorithm = {"name": "event_triggered", "threshold": 0.3, "consensus_step": 0.5}
    network = {"latency_s": latency_s, "bandwidth_bytes_per_s": None}
    x = iterates(20, algorithm=algorithm, topology="ring", network=network, **averaging([0, 1, 2, 4, 13]))
    assert (np.abs(x.mean(axis=1) - 4).max() < 1e-12) == keeps_mean
    assert x[-1].std() < 0.5


def test_random_broadcasts_have_their_probability_and_need_no_gradients():
    algorithm = {"name": "event_triggered", "send_probability": 0.3}
    sections = {**IN_STEP, "workers": M, "until": {"time_s": 40}, "topology": "ring"}
    results = gossim.run(scenario(algorithm=algorithm, **sections), gradients=False, quiet=True)
    drawn = sum(int((random_stream(0, "peers", m).random(39) < 0.3).sum()) for m in range(M))
    assert results.probes["messages_sent"].iloc[-1] == 2 * (M + drawn)


@pytest.mark.parametrize(
    ("fields", "message"),
    [({}, "needs a threshold"), ({"threshold": 1, "send_probability": 0.5}, "replaces the threshold")],
)
def test_exactly_one_trigger_is_needed(fields, message):
    with pytest.raises(gossim.ScenarioError, match=message):
        arm_of({"name": "event_triggered", **fields})


def dynamic_averaging_loop(problem, threshold, linear, factor):
    last = problem.initial()
    x = last.repeat(M, 1)
    direction = torch.zeros_like(last)
    averages = 0
    for step in range(STEPS):
        x = x - RATE * factor(step) * all_gradients(problem, x, step)
        if (x - last).square().sum(dim=1).mean() - linear * ((x - last) @ direction).mean() ** 2 > threshold:
            direction = torch.nn.functional.normalize(x.mean(dim=0) - last, dim=0)
            last = x.mean(dim=0)
            x = last.repeat(M, 1)
            averages += 1
    return x, averages


@EXECUTORS
@pytest.mark.parametrize("estimate", ["naive", "linear"])
def test_dynamic_averaging_matches_its_loop(run, estimate, eta):
    algorithm = {"name": "dynamic_averaging", "threshold": 0.15, "estimate": estimate}
    latency_s = 1 / 64
    network = {"latency_s": latency_s, "bandwidth_bytes_per_s": None}
    problem = {**PROBLEM, "data": {"name": "digits"}}  # with IID data, the drifts have a common direction
    loops = {
        form: dynamic_averaging_loop(
            gradients_of(arm_of(algorithm, problem=problem)), 0.15, form == "linear", eta.factor
        )
        for form in ("naive", "linear")
    }
    assert eta.start is not None or not torch.equal(loops["naive"][0], loops["linear"][0])
    x, averages = loops[estimate]
    end_s = STEPS + (STEPS + averages) * 2 * (M - 1) * latency_s
    arm = arm_of(algorithm, problem=problem, network=network, until={"time_s": end_s}, optimizer=eta.section(RATE))
    world, stats, rows = run(arm)
    assert 2 <= averages < STEPS / 2
    assert_equal(rows[-1], x)
    assert world.summary().activity_s["computing"] == [STEPS] * M  # the next gradient begins exactly at the end
    numbers = 2 if estimate == "linear" else 1
    assert stats[-1].messages_sent == (STEPS + averages) * 2 * (M - 1) * M
    assert stats[-1].bytes_sent == 2 * (M - 1) * (STEPS * numbers * 8 + averages * VECTOR_BYTES)


@pytest.mark.parametrize("estimate", ["naive", "linear"])
def test_dynamic_averaging_bounds_the_variance(estimate):
    algorithm = {"name": "dynamic_averaging", "threshold": 0.5, "estimate": estimate}
    variances = iterates(30, algorithm=algorithm, **Quadratics(M).sections).var(axis=1).sum(axis=1)
    assert 0.1 < variances.max() <= 0.5


@pytest.mark.parametrize("compression", ["none", {"name": "top_k", "fraction": 0.5}])
def test_dynamic_averaging_without_a_threshold_is_local_sgd(compression):
    sections = Quadratics(M, dim=4).sections
    dynamic = {"name": "dynamic_averaging", "threshold": 0, "compression": compression}
    periodic = {"name": "local_sgd", "period": 1, "compression": compression}
    expected = iterates(6, algorithm=periodic, **sections)
    np.testing.assert_allclose(iterates(6, algorithm=dynamic, **sections), expected, atol=1e-12)


def test_dynamic_averaging_gathers_the_factors_of_low_rank():
    algorithm = {"name": "dynamic_averaging", "threshold": 0, "compression": {"name": "low_rank", "rank": 1}}
    _, stats, rows = trajectory(arm_of(algorithm, until={"time_s": 2}))
    factors_and_bias = (10 + 64 + 10) * 8
    assert stats[-1].bytes_sent == 2 * (2 * (M - 1) * 8 + M * (M - 1) * factors_and_bias)
    assert_equal(rows[-1], rows[-1][:1].expand(M, -1))


def drawn(number, count, workers):
    random = random_stream(0, "clients", number)
    return list(dict.fromkeys(int(random.integers(workers)) for _ in range(100)))[:count]


def scaffold_loop(problem, samples, count, period, server_rate, factor):
    """Algorithm 1 of the paper with means that are weighted by `samples`. At a constant rate, it is option II."""
    x = problem.initial()
    variates = x.new_zeros(len(samples), len(x))
    batches = Counter()
    for number in range(STEPS // period):
        clients = drawn(number, count, len(samples))
        c = samples @ variates / samples.sum()
        y = x.repeat(len(samples), 1)
        for i in clients:
            gradients = []
            for step in range(number * period, (number + 1) * period):
                gradients.append(problem.gradient(y[i], i, batches[i]))
                y[i] -= RATE * factor(step) * (gradients[-1] - variates[i] + c)
                batches[i] += 1
            variates[i] = sum(gradients) / period
        x = x + server_rate * samples @ (y - x) / samples[clients].sum()
    return x


@EXECUTORS
@pytest.mark.parametrize(("workers", "count", "weighting"), [(50, 10, "equal"), (M, 3, "samples"), (M, None, "equal")])
def test_scaffold_matches_its_loop(run, workers, count, weighting, eta):
    algorithm = {"name": "scaffold", "period": 3, "clients_per_round": count, "server_rate": 0.8}
    network = {"latency_s": 0.25, "bandwidth_bytes_per_s": None}
    rounds = STEPS // 3
    problem = {**PROBLEM, "weighting": weighting}
    until = {"time_s": rounds * 3.5}
    arm = arm_of(algorithm, workers=workers, problem=problem, network=network, until=until, optimizer=eta.section(RATE))
    samples = arm.problem.sample_counts(workers, 0) if weighting == "samples" else [1] * workers
    count = count or workers
    _, stats, rows = run(arm)
    x = scaffold_loop(gradients_of(arm), torch.tensor(samples).double(), count, 3, 0.8, eta.factor)
    assert_equal(rows[-1][-1], x)
    messages = 2 * count * rounds
    assert stats[-1].gradient_steps == count * STEPS
    assert stats[-1].messages_sent == messages
    assert stats[-1].bytes_sent == messages * 2 * VECTOR_BYTES


def test_scaffold_reaches_the_exact_optimum_after_late_updates_and_a_failure():
    quadratics = Quadratics(M, rate=0.02)
    optimum = np.linalg.solve(
        quadratics.hessians.sum(0), np.einsum("mij,mj->i", quadratics.hessians, quadratics.optima)
    )
    algorithm = {"name": "scaffold", "period": 4, "clients_per_round": 3, "timeout_s": 0.5}
    network = {"latency_s": {"distribution": "uniform", "scale": 0.4}, "bandwidth_bytes_per_s": None}
    faults = [{"name": "crash", "workers": [1], "at_s": 30, "back_after_s": 10, "parameters": "kept"}]
    sections = {"network": network, "faults": faults, "until": {"time_s": 800}, "probe": {"every_s": 800}}
    world, _, rows = trajectory(arm_of(algorithm, **quadratics.sections, **sections))
    assert world.network.messages_lost > 5
    np.testing.assert_allclose(rows[-1][-1], optimum, atol=1e-6)


@pytest.mark.parametrize("name", READING)
@pytest.mark.parametrize("options", [{"gradients": False}, {"real": True}], ids=["timing-only", "real"])
def test_a_run_that_cannot_read_is_refused(name, options):
    with pytest.raises(gossim.InputError, match=f"'{name}' reads values"):
        gossim.run(scenario(algorithm=PARAMETERS[name]), **options)


def statements(function):
    """Return the number of statements in a function's body, without its docstring."""
    (definition,) = ast.parse(textwrap.dedent(inspect.getsource(function))).body
    return sum(isinstance(node, ast.stmt) for node in ast.walk(definition)) - 1 - bool(function.__doc__)


@pytest.mark.parametrize(
    ("name", "helpers", "loop"),
    [
        ("event_triggered", ["triggers"], event_triggered_loop),
        ("dynamic_averaging", ["variance_bound", "average"], dynamic_averaging_loop),
        ("scaffold", ["when_invited", "serve"], scaffold_loop),
    ],
)
def test_an_algorithm_is_at_most_twice_as_long_as_its_loop(name, helpers, loop):
    methods = [getattr(ALGORITHMS[name], method) for method in ("worker", *helpers)]
    assert sum(map(statements, methods)) <= 2 * statements(loop)


@pytest.mark.slow
@pytest.mark.parametrize(
    "algorithm",
    [
        {"name": "event_triggered", "send_probability": 0.5, "consensus_step": 0.3},
        {
            "name": "dynamic_averaging",
            "threshold": 0.01,
            "estimate": "linear",
            "timeout_s": 0.2,
            "collective": "ring_events",
        },
        {"name": "scaffold", "period": 2, "clients_per_round": 1, "timeout_s": 0.3},
    ],
    ids=lambda algorithm: algorithm["name"],
)
def test_the_shared_invariants_hold_with_failures(algorithm):
    check_algorithm(algorithm, faults=True, clusters=6)
