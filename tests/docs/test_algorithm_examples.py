"""The example algorithms in docs/examples/ give the parameters, messages and times of plain torch loops."""

import ast
import inspect
import itertools
import re
import sys
import types
from functools import partial
from typing import NamedTuple

import numpy as np
import pytest
import torch
from sklearn.datasets import load_digits

import gossim
from gossim.testing import check_algorithm, trajectory
from support.averaging import ring
from support.commands import ROOT
from support.engine import by_the_reference, gradients_of, random_stream
from support.on_vectors import run
from support.scenarios import only_arm, scenario

pytestmark = pytest.mark.system

PAGE = (ROOT / "docs" / "tutorials" / "write_your_own_algorithm.md").read_text(encoding="utf-8")
SOURCES = {
    name: (ROOT / "docs" / "examples" / f"{name}.py").read_text(encoding="utf-8")
    for name in re.findall(r"examples/(\w+)\.py", PAGE)
}

DIGITS = load_digits()
X = torch.tensor(DIGITS.data[:100] / 16)
Y = torch.tensor(DIGITS.target[:100])

WORKERS = 5
STEPS = 12
BATCH = 4
RATE = 0.1
DIM = 385
COMPUTE_S = 0.3
LATENCY_S = 0.02
BYTES_PER_S = 1e5
VECTOR_BYTES = 8 * DIM
W = torch.tensor(ring(WORKERS))
LINKS = 2 * WORKERS


def data():
    return (X, Y), (X, Y)


def module():
    return torch.nn.Sequential(torch.nn.Linear(64, 5), torch.nn.Tanh(), torch.nn.Linear(5, 10))


SECTIONS = {
    "workers": WORKERS,
    "topology": "ring",
    "problem": {"model": module, "data": {"name": data, "partition": "disjoint"}, "batch_size": BATCH},
    "optimizer": {"learning_rate": RATE},
    "compute": {"time_s": COMPUTE_S},
    "network": {"latency_s": LATENCY_S, "bandwidth_bytes_per_s": BYTES_PER_S, "sharing": "none"},
}


@pytest.fixture(scope="module", autouse=True)
def examples():
    """Make each example that the tutorial links to a module."""
    with pytest.MonkeyPatch.context() as patch:
        for name, code in SOURCES.items():
            patch.setitem(sys.modules, name, types.ModuleType(name))
            exec(code, vars(sys.modules[name]))
        yield


@pytest.fixture(scope="module")
def problem():
    return gradients_of(only_arm(**SECTIONS))


def loss(x, samples):
    hidden = torch.tanh(X[samples] @ x[:320].view(5, 64).T + x[320:325])
    return torch.nn.functional.cross_entropy(hidden @ x[325:375].view(10, 5).T + x[375:], Y[samples])


def gradients(problem, x, step):
    return torch.stack([problem.gradient(x[m], m, step) for m in range(WORKERS)])


def neighbours(m):
    return sorted([(m - 1) % WORKERS, (m + 1) % WORKERS])


def transfer_s(size_bytes):
    return LATENCY_S + size_bytes / BYTES_PER_S


def adam_loop(problem, x):
    m = v = torch.zeros_like(x)
    for t in range(1, STEPS + 1):
        g = gradients(problem, x, t - 1)
        m = 0.9 * m + 0.1 * g
        v = 0.999 * v + 0.001 * g**2
        x = W @ (x - RATE * m / (1 - 0.9**t) / ((v / (1 - 0.999**t)).sqrt() + 1e-8))
        m, v = W @ m, W @ v
    return x


def sharpness_loop(problem, x, radius):
    for step in range(STEPS):
        g = gradients(problem, x, step)
        uphill = x + radius * g / (g.norm(dim=1, keepdim=True) + 1e-12)
        x = W @ (x - RATE * gradients(problem, uphill, step))
    return x


def control_loop(problem, x, distance, rounds):
    for step in range(STEPS):
        x = x - RATE * gradients(problem, x, step)
        for number in itertools.count(1):
            before, x = x, W @ x
            if (x - before).square().sum(dim=1).mean().sqrt() <= distance:
                rounds.append(number)
                break
    return x


def best_neighbour_loop(problem, x, shares):
    for step in range(STEPS):
        x = x - RATE * gradients(problem, x, step)
        losses = [{j: loss(x[j], shares[m]) for j in neighbours(m)} for m in range(WORKERS)]
        x = (x + x[[min(of_worker, key=of_worker.get) for of_worker in losses]]) / 2
    return x


def walk_loop(problem, x, streams, visits):
    m = 0
    for _ in range(WORKERS * STEPS):
        x = x - RATE * problem.gradient(x, m, visits[m])
        visits[m] += 1
        m = neighbours(m)[int(2 * streams[m].random())]
    return x


def private_loop(x, shares, streams, noise, clip, noise_multiplier):
    for step in range(STEPS):
        total = noise_multiplier * clip * noise[step]
        for m, _ in itertools.product(range(WORKERS), range(BATCH)):
            sample = shares[m][int(len(shares[m]) * streams[m].random())]
            g = torch.autograd.functional.jacobian(partial(loss, samples=[sample]), x[m])
            total[m] += g * min(1, clip / g.norm())
        x = W @ (x - RATE * total / BATCH)
    return x


class Expected(NamedTuple):
    """The state after all steps of a loop, and the time at which the next step is counted."""

    x: torch.Tensor
    messages: int
    size_bytes: int
    next_step_s: float


def start_of(problem):
    return problem.initial().expand(WORKERS, DIM)


def shares_of(problem):
    return [list(share[:]) for share in problem.assigned]


def peer_streams():
    return [random_stream(0, "peers", m) for m in range(WORKERS)]


def in_rounds(x, compute_s, vectors=1, scoring_s=0.0):
    """Return what is expected if each step is followed by one round of gossip."""
    messages = STEPS * LINKS
    round_s = compute_s + transfer_s(vectors * VECTOR_BYTES) + scoring_s
    return Expected(x, messages, messages * vectors * VECTOR_BYTES, STEPS * round_s + compute_s)


def adam(problem):
    return in_rounds(adam_loop(problem, start_of(problem)), COMPUTE_S, vectors=3)


def sharpness(problem, radius):
    return in_rounds(sharpness_loop(problem, start_of(problem), radius), 2 * COMPUTE_S)


def control(problem, distance):
    """A ring all-reduce passes 1/M of the number, of 8 bytes, 2(M − 1) times to each worker."""
    rounds = []
    x = control_loop(problem, start_of(problem), distance, rounds)
    assert len(set(rounds)) > 1
    passes = 2 * (WORKERS - 1)
    round_s = transfer_s(VECTOR_BYTES) + passes * transfer_s(8 / WORKERS)
    messages = sum(rounds) * (LINKS + passes * WORKERS)
    size_bytes = sum(rounds) * (LINKS * VECTOR_BYTES + passes * 8)
    return Expected(x, messages, size_bytes, sum(rounds) * round_s + (STEPS + 1) * COMPUTE_S)


def best_neighbour(problem):
    shares = shares_of(problem)
    scoring_s = 2 * len(shares[0]) / BATCH * COMPUTE_S / 3
    return in_rounds(best_neighbour_loop(problem, start_of(problem), shares), COMPUTE_S, scoring_s=scoring_s)


def walk(problem):
    x = walk_loop(problem, problem.initial(), peer_streams(), [0] * WORKERS)
    hops = WORKERS * STEPS
    return Expected(x, hops, hops * VECTOR_BYTES, hops * (COMPUTE_S + transfer_s(VECTOR_BYTES)) + COMPUTE_S)


def private(problem, lot, clip, noise_multiplier):
    """Another run draws the same noise, in the same order of the workers, and shows it as its parameters."""

    def draw_noise(w):
        while True:
            w.x = w.zeros().map(torch.randn_like)
            yield from w.compute_gradient()
            yield from w.gossip(w.x)

    round_s = COMPUTE_S + transfer_s(VECTOR_BYTES)
    _, _, noise = run(draw_noise, **SECTIONS, until={"time_s": STEPS * round_s}, probe={"every_s": round_s / 2})
    x = private_loop(start_of(problem), shares_of(problem), peer_streams(), noise[1::2], clip, noise_multiplier)
    return in_rounds(x, lot / BATCH * COMPUTE_S)


PRIVATE = {"lot": BATCH, "clip": 2.0, "noise_multiplier": 0.5}
EXAMPLES = {
    "gossip_adam:GossipAdam": ({}, adam, adam_loop),
    "sharpness:SharpnessAware": ({"radius": 0.1}, sharpness, sharpness_loop),
    "controlled:ConsensusControl": ({"distance": 0.023}, control, control_loop),
    "choosy:BestNeighbour": ({}, best_neighbour, best_neighbour_loop),
    "walk:RandomWalk": ({}, walk, walk_loop),
    "private:Private": (PRIVATE, private, private_loop),
}


def test_every_example_of_the_page_is_tested():
    assert [*(name.partition(":")[0] for name in EXAMPLES), "served"] == list(SOURCES)


@pytest.mark.parametrize("execute", [trajectory, pytest.param(by_the_reference, marks=pytest.mark.slow)])
@pytest.mark.parametrize("name", EXAMPLES)
def test_an_example_is_its_loop(name, execute, problem):
    """One probe is a nanosecond before the step that follows the loop, and one a nanosecond after it."""
    fields, expect, _ = EXAMPLES[name]
    expected = expect(problem, **fields)
    times = {"probe": {"every_s": expected.next_step_s - 1e-9}, "until": {"time_s": expected.next_step_s + 1e-9}}
    _, (_, before, after), (_, x, _) = execute(only_arm(algorithm={"name": name, **fields}, **SECTIONS, **times))
    error = (x - expected.x).abs().amax(dim=1)
    assert (error.min() if name == "walk:RandomWalk" else error.max()) < 1e-12
    assert (before.messages_sent, before.bytes_sent) == (expected.messages, expected.size_bytes)
    assert before.gradient_steps == WORKERS * STEPS < after.gradient_steps


def lines_of(source, name):
    """Return the number of lines in the body of the function `name`."""
    (function,) = (node for node in ast.walk(ast.parse(source)) if getattr(node, "name", "") == name)
    return function.end_lineno - function.lineno


@pytest.mark.parametrize("name", EXAMPLES)
def test_an_example_has_at_most_twice_the_lines_of_its_loop(name):
    loop = EXAMPLES[name][2]
    loop_lines = lines_of(inspect.getsource(loop), loop.__name__) - 1  # without `return`
    assert lines_of(SOURCES[name.partition(":")[0]], "worker") <= 2 * loop_lines


def test_probes_score_the_walking_model_and_only_its_holder_is_busy(problem):
    expected = walk(problem)
    until = {"time_s": expected.next_step_s - COMPUTE_S}
    results = gossim.run(
        scenario(algorithm={"name": "walk:RandomWalk"}, **SECTIONS, until=until, probe={"every_s": 99})
    )
    assert results.probes["test_loss"].iloc[-1] == pytest.approx(loss(expected.x, slice(None)).item(), abs=1e-12)
    assert results.workers["busy_s"].iloc[-WORKERS:].sum() == pytest.approx(WORKERS * STEPS * COMPUTE_S)


def test_an_epoch_of_private_gradients_has_each_workers_number_of_samples():
    _, stats, _ = trajectory(
        only_arm(algorithm={"name": "private:Private", **PRIVATE}, **SECTIONS, until={"epochs": 2})
    )
    assert stats[-1].gradient_steps == 2 * len(X) / BATCH


def test_the_server_example_gives_the_workers_the_parameters_of_downpour():
    arms = {"page": {"algorithm": {"name": "served:Asynchronous"}}, "built_in": {"algorithm": {"name": "downpour"}}}
    results = gossim.run(scenario(arms=arms, until={"time_s": 2.0}))
    np.testing.assert_allclose(results.values("page"), results.values("built_in"), atol=1e-12)


@pytest.mark.slow
@pytest.mark.parametrize("faults", [False, True])
@pytest.mark.parametrize("name", [*EXAMPLES, "served:Asynchronous"])
def test_an_example_keeps_the_invariants(name, faults):
    fields = EXAMPLES[name][0] if name in EXAMPLES else {"timeout_s": 1.0}
    sections = {"problem": SECTIONS["problem"]} if name == "private:Private" else {}
    alone_is_sgd = name not in ("gossip_adam:GossipAdam", "sharpness:SharpnessAware", "private:Private")
    options = {"clusters": 3, "faults": faults, "alone_is_sgd": alone_is_sgd, **sections}
    if name == "walk:RandomWalk" and faults:
        with pytest.raises(gossim.ScenarioError, match="loses its only model"):
            check_algorithm({"name": name}, **options)
    else:
        check_algorithm({"name": name, **fields}, **options)
