"""Rounded parameters: sums stay, the mean of what is random is right, sizes are as stated, nothing may be left out."""

from __future__ import annotations

import math
from typing import Any

import numpy as np
import pytest
import torch

from gossim import ScenarioError
from gossim.algorithms._compression import QuantizeFunction
from gossim.testing import check_executors, trajectory
from support.algorithms import ALGORITHMS, WEIGHTED, can_compress, on_a_ring
from support.engine import applied, random_key, random_stream
from support.ledger import ledger
from support.published import BRIEF, ETA, IMMEDIATE, RING, K, M, Run, Vectors
from support.registry import ALGORITHMS as REGISTRY
from support.scenarios import only_arm, world_of
from support.several import Several

ROUNDING = sorted(name for name, cls in REGISTRY.items() if can_compress(cls) and cls.sends_parameters)


def rounded(name: str, bits: int = 4, **more: Any) -> dict[str, Any]:
    return {**ALGORITHMS[name], "compression": {"name": "quantize", "bits": bits, "chunk": 50}, **more}


@pytest.mark.sample("fedasync", "gosgd_pull", "hop", "prague")
@pytest.mark.parametrize("name", ROUNDING)
def test_executors_and_clock_agree(name: str) -> None:
    arm = only_arm(algorithm=rounded(name), topology=on_a_ring(name))
    check_executors(arm)
    assert ledger(arm, 0, True, 50) == ledger(arm, 0, False, 50)


@pytest.mark.sample("gosgd_push")
@pytest.mark.parametrize("name", WEIGHTED)
def test_the_weighted_sum_stays_on_average(name: str) -> None:
    """Without steps all workers stay at x⁰ but for the roundings: Σ α x = x⁰ within five standard errors, and not in
    each run.
    """
    arm = only_arm(algorithm=rounded(name, bits=2), optimizer={"learning_rate": 0.0}, until={"gradient_steps": 16})
    problem, sums = Several(4), []
    for seed in range(60):
        _, stats, rows = trajectory(arm, seed=seed, problem=problem)
        alpha = torch.tensor([float(each) for each in stats[-1].by_worker.alpha], dtype=torch.float64)
        sums.append((alpha @ rows[-1] / alpha.sum()).numpy())
    off = np.array(sums) - problem.start.numpy()
    assert abs(off).max() > 0.01
    assert (abs(off.mean(axis=0)) <= 5 * off.std(axis=0, ddof=1) / math.sqrt(len(sums)) + 1e-12).all()


WHOLE, SMALL = 800, 66
"""Of 100 numbers of 64 bits 4 bits each, and a number for each 50: 50 + 16 bytes in place of 800."""
ANSWERED_WHOLE = ("easgd", "fedasync")
"""Their server's answers are not rounded."""


@pytest.mark.parametrize("name", sorted(set(ROUNDING) - {"gossip_pga", "slowmo", "hierarchical", "sparta"}))
def test_messages_have_the_size_of_their_numbers(name: str) -> None:
    """In groups of two, each sends one vector, whether vectors are added up on the way or not."""
    worlds = [
        world_of(only_arm(algorithm=algorithm, topology=on_a_ring(name), network=IMMEDIATE, until={"time_s": 1.05}))
        for algorithm in (ALGORITHMS[name], rounded(name))
    ]
    for world in worlds:
        list(world.event_loop(100, 10**9))
    whole, small = (world.network.bytes_sent for world in worlds)
    assert whole > 0
    assert small * 2 * WHOLE == whole * (WHOLE + SMALL if name in ANSWERED_WHOLE else 2 * SMALL)


def test_averages_over_all_and_rounds_with_neighbours_have_their_own_sizes() -> None:
    """Four workers, ten steps: in every third all vectors go to all others, in the rest each to two neighbours."""
    for name in ("gossip_pga", "slowmo"):
        arm = only_arm(
            algorithm=rounded(name), topology="ring", compute={"time_s": 0.1}, network=IMMEDIATE, until={"time_s": 1.05}
        )  # fmt: skip
        world = world_of(arm)
        list(world.event_loop(100, 10**9))
        assert world.network.bytes_sent == (3 * 4 * 3 + 7 * 4 * 2) * SMALL


def test_a_fragment_is_quantized_separately() -> None:
    """Of 100 numbers 30, of 4 bits each, and one of 64 bits: 23 bytes, from each of four workers to all others."""
    world = world_of(
        only_arm(algorithm=rounded("sparta"), compute={"time_s": 0.1}, network=IMMEDIATE, until={"time_s": 1.05})
    )
    list(world.event_loop(100, 10**9))
    assert world.network.bytes_sent == 10 * 4 * 3 * 23


def test_only_messages_between_groups_are_quantized() -> None:
    algorithm = rounded("hierarchical", push_probability=1.0)
    world = world_of(only_arm(algorithm=algorithm, compute={"time_s": 0.1}, network=BRIEF, until={"time_s": 1.05}))
    list(world.event_loop(100, 10**9))
    assert world.network.bytes_sent == 10 * 4 * (WHOLE + SMALL)


@pytest.mark.parametrize("name", ROUNDING)
@pytest.mark.parametrize("compression", ["sign", {"name": "top_k", "fraction": 0.4}])
def test_sparsifying_parameters_is_rejected(name: str, compression: Any) -> None:
    with pytest.raises(ScenarioError, match="must be quantize, or none: the parameters themselves are sent"):
        only_arm(algorithm={**ALGORITHMS[name], "compression": compression})


class Rounded:
    """Rounds a row of each worker, with the random numbers that the worker draws for the same purpose."""

    def __init__(self, bits: int):
        self.bits, self.count = bits, 0

    def __call__(self, x: Vectors) -> Vectors:
        self.count += 1
        functions = [QuantizeFunction(self.bits, 512, random_key(7, "compression", m), self.count) for m in range(M)]
        return applied(functions, torch.tensor(x)).numpy()


ROUNDED = {"compression": {"name": "quantize", "bits": 4}}


def test_dpsgd_adds_differences_of_rounded_parameters() -> None:
    """x_i ← x_i + Σ_j W_ij (Q(x_j) − Q(x_i)) − η g_i."""
    run, q = Run({"name": "dpsgd", "order": "combine_then_adapt", **ROUNDED}), Rounded(4)
    x = run.start
    for k in range(K):
        sent = q(x)
        x = x + RING @ sent - sent - ETA * run.checked_gradients(k, x)


def test_noloco_rounds_changes_and_anchors() -> None:
    """Δ = Q(θ − φ), δ ← α δ + β mean(Δ) + γ (mean(Q(φ)) − Q(φ)), in pairs drawn each time."""
    alpha, beta, gamma, period = 0.5, 0.6, 0.4, 3
    rates = {"outer_momentum": alpha, "outer_rate": beta, "consensus_rate": gamma}
    run, q = Run({"name": "noloco", "period": period, **rates, **ROUNDED}), Rounded(4)
    theta = phi = run.start
    delta = np.zeros_like(phi)
    for k in range(K):
        theta = theta - ETA * run.checked_gradients(k, theta)
        if (k + 1) % period == 0:
            order, mean = random_stream(7, "matching", k // period).permutation(M), np.zeros((M, M))
            for begin in range(0, M, 2):
                pair = order[begin : begin + 2]
                mean[np.ix_(pair, pair)] = 1 / len(pair)
            change, anchor = q(theta - phi), q(phi)
            delta = alpha * delta + beta * mean @ change + gamma * (mean @ anchor - anchor)
            theta = phi = phi + delta


def test_slowmo_keeps_all_workers_at_one_point() -> None:
    """x̄ is the mean of the rounded parameters, the same for all, so that each period begins at one x."""
    run = Run({**rounded("slowmo"), "period": 4, "base": "local_sgd"})
    for k in range(0, K, 4):
        points = run.problem.points(k)
        assert torch.equal(points, points[:1].expand_as(points))
