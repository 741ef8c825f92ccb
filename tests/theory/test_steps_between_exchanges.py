"""With `local_steps`, each algorithm agrees with a plain loop whose gradients come from autograd."""

from __future__ import annotations

import itertools

import numpy as np
import pytest
import torch

import gossim
from gossim.testing import check_algorithm
from support import algorithms, published, registry
from support.engine import random_stream
from support.published import IMMEDIATE, UNEVEN, M, Rate, ends
from support.scenarios import scenario
from support.several import observed

pytestmark = pytest.mark.system

H, ROUNDS = 3, 6
W, EYE = torch.from_numpy(published.RING), torch.eye(M, dtype=torch.float64)


class Loop:
    """A run, and the gradients of a loop beside it, which must be taken at the same points."""

    def __init__(self, eta, name, sections=(), **parameters):
        self.eta = eta
        algorithm = {"name": name, "local_steps": H, **parameters}
        sections = {**UNEVEN, "until": {"gradient_steps": (ROUNDS + 4) * H * M}, "topology": "ring", **dict(sections)}
        sections.setdefault("optimizer", eta.section())
        self.problem = observed(seed=7, noise=0.0, algorithm=algorithm, **sections)[0]
        self.start, self.steps = self.problem.initial().repeat(M, 1), [0] * M

    def gradient(self, m, x):
        np.testing.assert_allclose(self.problem.seen[m, self.steps[m]][0], x, rtol=1e-10, atol=1e-11)
        self.steps[m] += 1
        x = x.clone().requires_grad_()
        ((self.problem.curvatures * (x - self.problem.optima[m]) ** 2).sum() / 2).backward()
        return x.grad

    def gradients(self, x):
        return torch.stack([self.gradient(m, row) for m, row in enumerate(x)])

    def rate(self):
        """Return the learning rate of the next step of all workers."""
        return self.eta(self.steps[0])

    def mean_rate(self, steps):
        """Return the mean learning rate of the last steps."""
        return np.mean([self.eta(self.steps[0] - 1 - back) for back in range(steps)])

    def descend(self, x, steps=H, drift=0, scale=1):
        for _ in range(steps):
            x = x - scale * self.rate() * self.gradients(x) + drift
        return x


def rotation(r):
    circle = random_stream(7, "rotation", r // 3).permutation(M).tolist()
    return (EYE + EYE[[circle[(circle.index(m) - 2 ** (r % 3)) % M] for m in range(M)]]) / 2


MEAN = torch.ones_like(W) / M
MATRICES = {
    "dpsgd": ({"order": "adapt_then_combine"}, lambda r: W),
    "choco": ({"compression": "none", "consensus_step": 0.5}, lambda r: (W + EYE) / 2),
    "gossip_pga": ({"period": 2}, lambda r: MEAN if r % 2 else W),
    "gossipgrad": ({}, rotation),
    "hierarchical": ({"group_size": M, "push_probability": 0.5}, lambda r: MEAN),
}


@pytest.mark.parametrize("name", MATRICES)
def test_steps_and_then_an_average(name, eta):
    parameters, matrix = MATRICES[name]
    loop = Loop(eta, name, **parameters)
    x = loop.start
    for r in range(ROUNDS):
        x = matrix(r) @ loop.descend(x)


@pytest.mark.parametrize(("name", "parameters"), [("dpsgd", {"order": "combine_then_adapt"}), ("hop", {"backup": 0})])
def test_an_average_during_the_last_step(name, parameters, eta):
    loop = Loop(eta, name, **parameters)
    x = loop.start
    for _ in range(ROUNDS):
        x = loop.descend(x, H - 1)
        x = W @ x - loop.rate() * loop.gradients(x)


def test_gradient_tracking_with_local_updates(eta):
    loop = Loop(eta, "gradient_tracking", order="combine_then_adapt")
    x = loop.start
    y = g = loop.gradients(x)
    for k, matrix in enumerate([EYE, EYE, W] * ROUNDS):
        x = matrix @ x - eta(k) * y
        old, g = g, loop.gradients(x)
        y = matrix @ y + g - old


@pytest.mark.parametrize(("name", "matrix"), [("d2", W), ("exact_diffusion", (W + EYE) / 2)])
def test_local_exact_diffusion(name, matrix, eta):
    loop = Loop(eta, name)
    x, y = loop.start, 0
    for _ in range(ROUNDS):
        phi = loop.descend(x, drift=-y / H)
        x = matrix @ phi
        y = y + phi - x


def test_extra(eta):
    loop = Loop(eta, "extra")
    x, c = loop.start, 0
    for _ in range(ROUNDS):
        x, c = loop.descend(x, drift=c / H) + W @ x - x, c + (W @ x - x) / 2


@pytest.mark.sample("extra")
@pytest.mark.parametrize("name", ["gradient_tracking", "d2", "exact_diffusion", "extra"])
def test_corrected_methods_still_reach_the_exact_optimum(name):
    sections = {"until": {"gradient_steps": 2500}, "optimizer": {"learning_rate": 0.025}}
    problem = Loop(Rate(), name, sections).problem
    assert (problem.points(problem.whole_steps - 1) - problem.optima.mean(dim=0)).abs().max() < 1e-4


def test_quasi_global_momentum(eta):
    loop = Loop(eta, "qg_dsgdm", beta=0.7)
    x, m = loop.start, 0
    for _ in range(ROUNDS):
        stepped = loop.descend(x)
        rate = loop.mean_rate(H)
        new = W @ (stepped - rate * 0.7 * m)
        x, m = new, 0.7 * m + 0.3 * (x - new) / rate


def test_decentlam(eta):
    loop = Loop(eta, "decentlam", beta=0.7)
    x, m = loop.start, 0
    for _ in range(ROUNDS):
        m = 0.7 * m + (x - W @ loop.descend(x)) / loop.mean_rate(H)
        x = x - loop.mean_rate(H) * m


def test_slowmo(eta):
    loop = Loop(eta, "slowmo", period=2)
    x, u = loop.start, 0
    for _ in range(ROUNDS // 2):
        u = 0.7 * u + (x - MEAN @ loop.descend(W @ loop.descend(x))) / loop.mean_rate(2 * H)
        x = x - loop.mean_rate(2 * H) * u


def test_gradient_push_on_a_star(eta):
    loop, links = Loop(eta, "sgp", {"topology": "star"}), EYE.clone()
    links[0] = links[:, 0] = 1
    u, w, push = loop.start, torch.ones(M, 1, dtype=torch.float64), links / links.sum(dim=0)
    for _ in range(ROUNDS):
        for _ in range(H):
            u = u - loop.rate() * loop.gradients(u / w)
        u, w = push @ u, push @ w


def test_overlapped_push(eta):
    loop = Loop(eta, "osgp")
    x = loop.start
    for _ in range(ROUNDS):
        x = loop.descend(x, scale=3) / 3 + (W - EYE / 3) @ x


ASYNCHRONOUS = {
    "epidemic": {"peers": 1},
    "adpsgd": {},
    "gosgd_push": {"push_probability": 0.7},
    "gosgd_pull": {"pull_probability": 0.7},
}


@pytest.mark.parametrize("name", ASYNCHRONOUS)
def test_workers_that_do_not_wait(name, eta):
    loop = Loop(eta, name, {"network": IMMEDIATE, "topology": "complete"}, **ASYNCHRONOUS[name])
    uniform = [iter(random_stream(7, "peers", m).random(4096)) for m in range(M)]
    x, at, alpha, came = [*loop.start], [*loop.start], [1 / M] * M, [[] for _ in range(M)]

    def peer(m):
        return [other for other in range(M) if other != m][int(next(uniform[m]) * (M - 1))]

    def gosgd(m):
        if next(uniform[m]) < 0.7:
            sender, receiver = (m, peer(m)) if name == "gosgd_push" else (peer(m), m)
            alpha[sender] /= 2
            came[receiver].append((alpha[sender], x[sender]))
        for weight, theirs in came[m]:
            x[m], alpha[m] = (alpha[m] * x[m] + weight * theirs) / (alpha[m] + weight), alpha[m] + weight
        came[m] = []

    for m in itertools.islice(ends(7), ROUNDS * H * M):
        x[m] = x[m] - eta(sum(loop.steps) // M) * loop.gradient(m, at[m])
        if name == "epidemic" and loop.steps[m] % H == 0:
            came[peer(m)].append(x[m])
            x[m], came[m] = torch.stack([x[m], *came[m]]).mean(dim=0), []
        if name.startswith("gosgd") and loop.steps[m] % H == 0:
            gosgd(m)
        at[m] = x[m]
        if name == "adpsgd" and loop.steps[m] % H == H - 1:
            other = peer(m)
            x[m] = x[other] = (x[m] + x[other]) / 2


@pytest.mark.parametrize("name", ["epidemic", "gosgd_push", "gosgd_pull"])
def test_a_topology_with_the_same_period_still_uses_all_its_links(name):
    algorithm = {"name": name, "local_steps": 3, **ASYNCHRONOUS[name]}
    asked = scenario(algorithm=algorithm, workers=8, topology="one_peer_exponential", until={"gradient_steps": 900})
    assert len(gossim.run(asked, gradients=False).exchanges) == 8 * 3


FIELDS = {name: kind.model_fields.get("local_steps") for name, kind in registry.ALGORITHMS.items()}


@pytest.mark.sample("gosgd_pull")
@pytest.mark.parametrize("name", [name for name, field in FIELDS.items() if field and field.default == 1])
def test_the_rules_of_every_algorithm_hold(name):
    algorithm = next(each for each in algorithms.ALGORITHMS.values() if each["name"] == name)
    check_algorithm(
        {**algorithm, "local_steps": H}, clusters=3, alone_is_sgd=name not in ("qg_dsgdm", "decentlam", "slowmo")
    )
