"""Algorithms send the stated number of bytes, and their memory is bounded."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import pytest

from support import algorithms
from support.engine import random_stream, run_to_end
from support.published import BRIEF
from support.registry import ALGORITHMS
from support.scenarios import only_arm, world_of

K, M, N, DEGREE = 7, 8, 800, 2
"""Steps of each worker, workers, bytes of a parameter vector, and links of a worker in the ring."""
COLLECTIVE = 2 * (M - 1) * N


def exchanges() -> int:
    """Those that M workers begin at random times, one for each gradient in the mean, until half of the last is over."""
    count = 0
    for worker in range(M):
        drawn = iter(random_stream(0, "peers", worker).random(1000))
        for computed in [1.0] * K + [0.5]:
            left = computed + math.log1p(-next(drawn))
            while left > 0:
                next(drawn)  # with whom
                count += 1
                left += math.log1p(-next(drawn))
    return count


# For each algorithm: further parameters, and a function of all its parameters that returns the bytes of K steps.
SENT: dict[str, tuple[dict[str, Any], Callable[[dict[str, Any]], float]]] = {
    "sgd": ({}, lambda p: 0),
    "allreduce": ({}, lambda p: K * COLLECTIVE),
    "gosgd_push": ({"push_probability": 1.0}, lambda p: K * M * N),
    "gosgd_pull": ({"pull_probability": 1.0}, lambda p: K * M * N),
    "local_sgd": ({}, lambda p: K // p["period"] * COLLECTIVE),
    "timed_local_sgd": ({"period_s": 0.3}, lambda p: K // 3 * COLLECTIVE),
    "dpsgd": ({"order": "adapt_then_combine"}, lambda p: K * M * DEGREE * N),
    "gossip_pga": (
        {},
        lambda p: K // p["period"] * COLLECTIVE + (K - K // p["period"]) * M * DEGREE * N,
    ),
    "sgp": ({}, lambda p: K * M * DEGREE * N),
    # It sends while it computes: that of the step which has begun is on top.
    "osgp": ({}, lambda p: (K + 1) * M * DEGREE * N),
    # Likewise.
    "adpsgd": ({}, lambda p: (K + 1) * M * 2 * N),
    "downpour": ({}, lambda p: K * M * 2 * N),
    "hub": ({"local_steps": 2}, lambda p: K // p["local_steps"] * M * 2 * N),
    "ssp": ({}, lambda p: K * M * 2 * N),
    # Before the steps 0, τ, 2τ, …, of which there are K, and one that has begun.
    "easgd": ({}, lambda p: (K // p["period"] + 1) * M * 2 * N),
    "gradient_tracking": ({}, lambda p: K * M * DEGREE * 2 * N),
    "d2": ({}, lambda p: K * M * DEGREE * N),
    "exact_diffusion": ({}, lambda p: K * M * DEGREE * N),
    "extra": ({}, lambda p: (K + 1) * M * DEGREE * N),  # sent while it computes
    "qg_dsgdm": ({}, lambda p: K * M * DEGREE * N),
    "decentlam": ({}, lambda p: K * M * DEGREE * N),
    "gossipgrad": ({}, lambda p: K * M * N),
    "acid": ({}, lambda p: exchanges() * 2 * N),
    "slowmo": ({}, lambda p: K // p["period"] * COLLECTIVE + (K - K // p["period"]) * M * DEGREE * N),
    "noloco": ({}, lambda p: K // p["period"] * M * 2 * N),
    "fedbuff": ({}, lambda p: K // p["local_steps"] * M * 2 * N),
    "fedasync": ({}, lambda p: K // p["local_steps"] * M * 2 * N),
    "async_local_sgd": ({}, lambda p: K // p["local_steps"] * M * 2 * N),
    "ringmaster": ({"delay_bound": 100}, lambda p: K * M * 2 * N),
    "hop": ({}, lambda p: (K + 1) * M * DEGREE * N),  # sent while it computes
    "prague": ({}, lambda p: K // p["period"] * (M // p["group_size"]) * 2 * (p["group_size"] - 1) * N),
    "sparta": ({"fraction": 0.25}, lambda p: K * COLLECTIVE * p["fraction"]),
    "eager_sgd": ({}, lambda p: K * COLLECTIVE),
    # A fragment of each, and back to each, after every H/P steps.
    "decoupled_diloco": ({}, lambda p: K * p["fragments"] // p["period"] * M * 2 * N // p["fragments"]),
    "rennala": ({"batch_gradients": M}, lambda p: K * (M * 2 * N + (M - 1) * N)),
    "choco": (
        {"compression": {"name": "top_k", "fraction": 0.25}},
        lambda p: K * M * DEGREE * 2 * p["compression"]["fraction"] * N,
    ),
    "diloco": ({}, lambda p: K // p["period"] * COLLECTIVE),
    "moshpit": (
        {},
        lambda p: K // p["period"] * (M // p["group_size"]) * 2 * (p["group_size"] - 1) * N,
    ),
    "event_triggered": ({"threshold": 0}, lambda p: (K + 1) * M * DEGREE * N),  # and at the start
    "dynamic_averaging": ({"threshold": 0}, lambda p: K * (COLLECTIVE + 2 * (M - 1) * 2 * 4)),  # two numbers of 4 bytes
    "scaffold": ({}, lambda p: (2 * (K // p["period"]) + 1) * M * 2 * N),  # the next round has begun
    "swift": ({}, lambda p: K * M * DEGREE * N),
    "relay_sgd": ({}, lambda p: K * 2 * (M - 1) * N),
    "el_oracle": ({}, lambda p: K * M * math.log2(M) * N),
    # All virtual nodes are linked: each half goes to both of every other worker.
    "shatter": ({"degree": 2 * M - 1}, lambda p: K * M * 2 * (M - 1) * N),
    # One of the five numbers of the model, with its place.
    "demo": ({"top_k": 1}, lambda p: K * M * (M - 1) * 2 * N // 5),
    "epidemic": ({}, lambda p: K * M * p["peers"] * N),
    "hierarchical": (
        {"push_probability": 1.0},
        lambda p: K * ((M // p["group_size"]) * 2 * (p["group_size"] - 1) * N + M * N),
    ),
}
"""What to set, and the bytes that K steps of each worker send, from the algorithm's parameters."""


def sent(parameters: dict[str, Any], dtype: str = "float32", message_bytes: int = N) -> int:
    """Bytes after K gradients of 0.1 s, and the half of another. Every message arrives within that half."""
    arm = only_arm(
        algorithm=parameters,
        workers=M,
        compute={"time_s": 0.1},
        network=BRIEF,
        topology=algorithms.on_a_ring(parameters["name"]),
        until={"time_s": (K + 0.5) * 0.1},
        dtype=dtype,
    )
    world = run_to_end(world_of(arm, message_bytes=message_bytes))
    assert world.gradient_steps == K * M
    return world.network.bytes_sent


# The rounds of ringleader depend on the order of ties; its bytes are counted where it is replayed.
@pytest.mark.parametrize("name", sorted(set(ALGORITHMS) - {"ringleader"}))
def test_bytes_sent_are_what_the_docstring_says(name: str) -> None:
    own, formula = SENT[name]
    parameters = {**algorithms.ALGORITHMS[name], **own}
    assert sent(parameters) == formula(parameters)


def test_easgd_bytes_count_the_initial_elastic_update() -> None:
    assert sent({**algorithms.ALGORITHMS["easgd"], "order": "move_first"}) == K // 2 * M * 2 * N


def test_bytes_sent_while_computing_include_the_current_step() -> None:
    assert sent({"name": "dpsgd", "order": "combine_then_adapt"}) == (K + 1) * M * DEGREE * N
    assert sent({"name": "osgp", "outstanding": "many"}) == K * M * DEGREE * N


@pytest.mark.parametrize(("dtype", "item"), [("float32", 4), ("float64", 8)])
@pytest.mark.parametrize(
    "compression", ["none", "sign", {"name": "random_k", "fraction": 0.25}, {"name": "top_k", "fraction": 0.25}]
)
def test_compressed_messages_have_the_bytes_counted_by_hand(compression: Any, dtype: str, item: int) -> None:
    """Of 200 numbers of `item` bytes: all, a bit of each and their mean, 50 of them, 50 with their places."""
    numbers = 200
    kept = {"none": item * numbers, "sign": numbers / 8 + item, "random_k": item * 50, "top_k": 2 * item * 50}
    name = compression if isinstance(compression, str) else compression["name"]
    algorithm = {"name": "choco", "compression": compression, "consensus_step": 0.5}
    assert sent(algorithm, dtype=dtype, message_bytes=item * numbers) == K * M * DEGREE * kept[name]


@pytest.mark.sample("decoupled_diloco", "diloco", "eager_sgd", "gosgd_pull", "hop")
@pytest.mark.parametrize("name", sorted(ALGORITHMS))
def test_round_ledger_memory_is_bounded(name: str) -> None:
    """Who was heard in which round, however often a worker had to wait for a neighbour."""
    arm = only_arm(
        algorithm=algorithms.ALGORITHMS[name], topology=algorithms.on_a_ring(name), until={"gradient_steps": 500}
    )
    world = run_to_end(world_of(arm))
    assert all(len(worker.rounds.heard) <= 3 for worker in world.workers)
