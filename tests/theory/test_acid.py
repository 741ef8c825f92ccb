"""A²CiD² (Nabli et al. 2023) agrees with its equations, computed again in NumPy."""

from __future__ import annotations

import heapq
import math
from typing import Any

import numpy as np
import pytest
import scipy.linalg
import torch

from gossim import ScenarioError
from gossim.algorithms.acid import AcceleratedPair
from support.engine import random_stream
from support.graphs import acid_constants
from support.published import K, M, Rate, Run
from support.scenarios import only_arm
from support.several import advance, scattered

UNIT_S, IMMEDIATE = 0.1, {"latency_s": 0.0, "bandwidth_bytes_per_s": None}


def constants(workers: int, rate: float) -> tuple[float, float]:
    """η and α̃ on a ring: L = 2e (I − A/2), and an edge with rate e in parallel with M − 1 others in a row."""
    chi_1 = 1 / (2 * rate * (1 - math.cos(2 * math.pi / workers)))
    chi_2 = (workers - 1) / workers / rate / 2
    return 1 / (2 * math.sqrt(chi_1 * chi_2)), math.sqrt(chi_1 / chi_2) / 2


def run(algorithm, seed, start, units):
    arm = only_arm(
        algorithm=algorithm, workers=len(start), topology="ring", compute={"time_s": UNIT_S}, network=IMMEDIATE,
        optimizer={"learning_rate": 0.0}, until={"time_s": units * UNIT_S}, probe={"every_s": 1e6},
    )  # fmt: skip
    world, reference = scattered(arm, seed, start)
    while not world.finished:
        advance(world, reference)
    return world, reference


def both(world, reference, eta):
    """x and x̃ of all workers, brought up to the end."""
    x = np.stack([reference.rows[w.row].numpy() for w in world.workers])
    pairs = [w.state(AcceleratedPair) for w in world.workers]
    rows = [pair.companion.lease().row for pair in pairs]
    reference.run(world.program.take())
    tilde = np.stack([reference.rows[row].numpy() for row in rows])
    since = np.array([[(world.clock.now_s - pair.mixed_at_s) / UNIT_S] for pair in pairs])
    over = (1 - np.exp(-2 * eta * since)) / 2
    return (1 - over) * x + over * tilde, (1 - over) * tilde + over * x


@pytest.mark.slow
@pytest.mark.parametrize("eta", [0.0, None])
def test_the_slowest_mode_decays_as_expected(eta: float | None) -> None:
    """E[(x, x̃)] along an eigenvector of L follows d/dt (x, x̃) = ([[−η, η], [η, −η]] − [[λ/2, 0], [α̃λ, 0]]) (x, x̃).

    On a ring of 32 the slower of the two rates is then about √(λ₂ χ₂⁻¹)/2, where without momentum it is λ₂/2.
    """
    workers, units, repeats = 32, 6.0, 10
    mode = np.cos(2 * np.pi * np.arange(workers) / workers)
    second = 2 * (1 - math.cos(2 * math.pi / workers))
    own, strength = constants(workers, 1.0)
    rate = own if eta is None else eta
    flow = np.array([[-rate - second / 2, rate], [rate - strength * second, -rate]])
    expected = scipy.linalg.expm(flow * units) @ [1.0, 1.0]
    found = []
    for seed in range(repeats):
        world, reference = run({"name": "acid", "eta": eta}, seed, torch.tensor(mode[:, None]), units)
        x, tilde = both(world, reference, rate)
        found.append([mode @ x[:, 0], mode @ tilde[:, 0]] / (mode @ mode))
    error = np.std(found, axis=0, ddof=1) / math.sqrt(repeats)
    measured = slice(None) if eta is None else slice(1)  # without momentum nothing reads x̃
    assert (np.abs(np.mean(found, axis=0) - expected) < 5 * error)[measured].all()
    assert error[0] < 0.06
    rates = -np.linalg.eigvals(flow).real
    if eta is None:
        assert rates.min() > 6 * second / 2
        assert np.mean(found, axis=0)[0] < 0.75
    else:
        assert np.mean(found, axis=0)[0] > 0.85


def test_exchanges_keep_the_sum_of_both() -> None:
    start = torch.randn(6, 3, dtype=torch.float64, generator=torch.Generator().manual_seed(1))
    world, reference = run({"name": "acid", "exchanges_per_gradient": 2.0}, 3, start, 10.0)
    x, tilde = both(world, reference, 0.3)
    assert world.network.messages_sent > 100
    np.testing.assert_allclose((x + tilde).sum(axis=0), 2 * start.numpy().sum(axis=0), atol=1e-12)
    assert np.abs(x - x.mean(axis=0)).max() < 0.2 * np.abs(start.numpy() - start.numpy().mean(axis=0)).max()


def test_without_momentum_it_is_adpsgd_with_exchanges_at_random_times() -> None:
    """Each exchange, in its order, gives both the mean; the steps are along gradients from before."""
    arm = only_arm(
        algorithm={"name": "acid", "eta": 0.0}, workers=4, topology="ring", compute={"time_s": UNIT_S},
        network=IMMEDIATE, optimizer={"learning_rate": 0.05}, until={"gradient_steps": 60}, probe={"every_s": 1e6},
    )  # fmt: skip
    world, reference = scattered(arm, 5)
    problem: Any = reference.problem
    x = [reference.rows[w.row].numpy().copy() for w in world.workers]
    taken, talked = [0] * 4, 0
    while not world.finished:
        before = {pair: each.messages for pair, each in world.network.exchanges.items()}
        steps = [w.taken for w in world.workers]
        advance(world, reference)
        pairs: set[frozenset[Any]] = {
            frozenset(pair) for pair, each in world.network.exchanges.items() if each.messages > before.get(pair, 0)
        }
        for m, worker in enumerate(world.workers):
            if worker.taken > steps[m]:
                x[m] = x[m] - 0.05 * problem.seen[m, taken[m]][1].numpy()
                taken[m] += 1
        if len(pairs) == 1:
            (i, j), talked = tuple(next(iter(pairs))), talked + 1
            if talked % 2:  # the request; the answer comes next
                x[i] = x[j] = (x[i] + x[j]) / 2
    assert talked > 30
    np.testing.assert_allclose([reference.rows[w.row].numpy() for w in world.workers], x, rtol=1e-10, atol=1e-11)


def test_acid_follows_its_published_pseudo_code(eta: Rate) -> None:
    """Algorithm 1, in no time: (x, x̃) ← exp(s [[−η, η], [η, −η]]) (x, x̃) before each event, which is a gradient of one
    worker or an exchange of two. The unit of time is the mean of the gradients that a worker has finished."""
    exchanges = 1.5
    run = Run({"name": "acid", "exchanges_per_gradient": exchanges}, eta, network=IMMEDIATE)
    mixing, alpha = constants(M, exchanges)
    x, tilde, since, at = run.start.copy(), run.start.copy(), np.zeros(M), run.start.copy()
    uniform = [iter(random_stream(7, "peers", m).random(4096)) for m in range(M)]
    took = [0.1 * np.exp(0.4 * random_stream(7, "compute", m).standard_normal(512)) for m in range(M)]
    count, talked = [0] * M, 0

    def unit(m: int) -> float:
        return float(np.mean(took[m][: max(1, count[m])]))

    def mix(m: int, now: float) -> None:
        over = (1 - math.exp(-2 * mixing * (now - since[m]) / unit(m))) / 2
        x[m], tilde[m] = (1 - over) * x[m] + over * tilde[m], (1 - over) * tilde[m] + over * x[m]
        since[m] = now

    def following(m: int, now: float) -> tuple[float, int, bool]:
        """The next event that a worker begins: an exchange, or the end of its gradient if that comes first."""
        exchange, end = now - math.log1p(-next(uniform[m])) / exchanges * unit(m), took[m][: count[m] + 1].sum()
        return min(exchange, end), m, exchange < end

    queue = sorted(following(m, 0.0) for m in range(M))
    while min(count) < K:
        now, m, exchange = heapq.heappop(queue)
        count[m] += not exchange
        mix(m, now)
        if exchange:
            peer = sorted([(m - 1) % M, (m + 1) % M])[int(next(uniform[m]) * 2)]
            mix(peer, now)
            apart, talked = x[peer] - x[m], talked + 1
            x[m], x[peer] = x[m] + apart / 2, x[peer] - apart / 2
            tilde[m], tilde[peer] = tilde[m] + alpha * apart, tilde[peer] - alpha * apart
        else:
            point, gradient = (each.numpy() for each in run.problem.seen[m, count[m] - 1])
            np.testing.assert_allclose(point, at[m], rtol=1e-8, atol=1e-9)  # the clock counts whole picoseconds
            step = eta((sum(count) - 1) // M) * gradient
            x[m], tilde[m] = x[m] - step, tilde[m] - step
            at[m] = x[m]
        heapq.heappush(queue, following(m, now))
    assert talked > K * M


def test_the_constants_are_those_of_the_graph() -> None:

    for rate in (1.0, 2.5):
        assert acid_constants(only_arm(topology="ring", workers=12), rate) == pytest.approx(constants(12, rate))


def test_a_graph_that_changes_has_no_constants() -> None:
    with pytest.raises(ScenarioError, match="changes from round to round"):
        only_arm(algorithm={"name": "acid"}, topology={"name": "base_k", "degree": 1})
