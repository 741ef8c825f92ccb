"""Invariants that hold at every event on any cluster."""

from __future__ import annotations

from fractions import Fraction
from typing import Any

import pytest
import torch
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from gossim.testing import trajectory
from support.algorithms import ALGORITHMS, KEPT_ROWS
from support.cases import in_turn
from support.clusters import clusters
from support.engine import by_the_reference, events_of, rows_following, run_to_end
from support.optimizers import OPTIMIZERS
from support.scenarios import DIGITS, only_arm, world_of

RATE = {"learning_rate": 0.3}
MANY = settings(max_examples=20, deadline=None, suppress_health_check=list(HealthCheck))


@MANY
@given(cluster=clusters(), probability=st.floats(0, 1), seed=st.integers(0, 2**32))
def test_weights_sum_to_one_exactly_at_every_event(
    weighted: dict[str, Any], cluster: dict[str, Any], probability: float, seed: int
) -> None:
    algorithm = {key: probability if key.endswith("probability") else value for key, value in weighted.items()}
    world = world_of(only_arm(algorithm=algorithm, **cluster), seed, one=Fraction(1))
    before = 0.0
    while not world.finished:
        world.clock.step()
        assert sum(worker.alpha for worker in world.workers) + world.alpha_in_flight() == Fraction(1)
        assert all(worker.alpha >= 0 for worker in world.workers)
        assert world.clock.now >= before
        before = world.clock.now


UNEVEN_GRAPHS = {
    "unequal degrees": {"name": "star"},
    "directed": {"name": "static_exponential"},
    "rounds without a peer": {"name": "base_k", "degree": 1},  # with an odd number of workers
}


@pytest.mark.parametrize("graph", UNEVEN_GRAPHS)
def test_weights_sum_to_one_on_uneven_graphs(weighted, graph):
    workers = 5 * weighted.get("group_size", 1)
    arm = only_arm(algorithm=weighted, workers=workers, topology=UNEVEN_GRAPHS[graph], until={"gradient_steps": 150})
    world = world_of(arm, one=Fraction(1))
    for _ in events_of(world):
        assert sum(worker.alpha for worker in world.workers) + world.alpha_in_flight() == 1


@pytest.mark.sample("hierarchical")
@MANY
@given(cluster=clusters(), seed=st.integers(0, 2**32))
def test_communication_keeps_the_weighted_sum(weighted: dict[str, Any], cluster: dict[str, Any], seed: int) -> None:
    """With learning rate 0, Σ α_m x_m, in flight included, stays what it was, event by event."""
    optimizer = {**cluster.pop("optimizer"), "learning_rate": 0.0}
    arm = only_arm(algorithm=weighted, optimizer=optimizer, **cluster)
    world = world_of(arm, seed)
    rows, next_event = rows_following(world, arm, seed)
    generator = torch.Generator().manual_seed(seed)
    for worker in world.workers:  # they all start at one point; here each gets its own
        rows[worker.row] = torch.randn(len(rows[worker.row]), dtype=torch.float64, generator=generator)

    def weighted_sum() -> torch.Tensor:
        held = [(worker.alpha, worker.row) for worker in world.workers]
        flying = [(message.alpha, message.row) for message in world.network.in_flight]
        return torch.stack([alpha * rows[row] for alpha, row in held + flying]).sum(dim=0)

    start = weighted_sum()
    while not world.finished:
        next_event()
        torch.testing.assert_close(weighted_sum(), start, rtol=0, atol=1e-12)


STATES = {"momentum": 1, "adam with decay": 3}
"""Rows that an optimizer keeps for each worker."""


@pytest.mark.sample(
    "acid-momentum", "diloco-adam with decay", "extra-adam with decay", "hop-momentum", "swift-adam with decay"
)
@pytest.mark.parametrize(("name", "optimizer"), in_turn(sorted(ALGORITHMS), STATES))
def test_rows_are_bounded_by_workers_and_messages(name: str, optimizer: str) -> None:
    """However long the run: for each worker and server parameters, gradient, the optimizer's state, a probe's copy and
    the rows that the algorithm keeps; and those of messages."""
    arm = only_arm(
        algorithm=ALGORITHMS[name],
        workers=6,
        until={"gradient_steps": 300},
        optimizer=OPTIMIZERS[optimizer],
        network={"latency_s": 0.3, "bandwidth_bytes_per_s": None},
    )
    world = world_of(arm)
    world.context.leases.sums = []  # as for large rows; with small ones, a sum holds its terms
    most_in_flight = 0
    for _ in events_of(world):
        most_in_flight = max(most_in_flight, sum(len(message.rows) for message in world.network.in_flight))
    nodes = arm.workers + len(world.servers)
    assert len(world.program.rows) <= (3 + STATES[optimizer] + KEPT_ROWS.get(name, 0)) * nodes + 2 + most_in_flight
    assert most_in_flight < (150 if name in ("swift", "event_triggered") else 100)  # they send to all, and never wait


@pytest.mark.sample("local_sgd-trajectory")
@pytest.mark.parametrize("run", [by_the_reference, trajectory])
def test_a_probe_changes_nothing_else(algorithm: dict[str, Any], run) -> None:
    """To the bit, in single precision, where the company in which a gradient is computed may change its rounding."""
    steps, often_s = (80, 0.02) if run is trajectory else (25, 0.01)
    problem = {"model": {"name": "mlp", "hidden": [33, 17]}, "data": DIGITS, "batch_size": 3}
    common = {"algorithm": algorithm, "problem": problem, "workers": 7, "dtype": "float32", "optimizer": RATE}
    arms = [
        only_arm(**common, until={"gradient_steps": steps}, probe={"every_s": every_s}) for every_s in (1000.0, often_s)
    ]
    (_, stats, rows), (_, more_facts, more_rows) = (run(arm, window=50) for arm in arms)
    assert len(more_rows) > 10 * len(rows)
    assert more_facts[-1] == stats[-1]
    assert torch.equal(more_rows[-1], rows[-1])


@pytest.mark.sample("decoupled_diloco", "gosgd_pull")
def test_a_timeline_changes_nothing_else(algorithm: dict[str, Any]) -> None:
    arm = only_arm(algorithm=algorithm)
    (without, stats, rows), (with_it, same_stats, same_rows) = (
        by_the_reference(arm, timeline_limit=limit) for limit in (0, 10_000)
    )
    assert not without.timeline.intervals
    assert len(with_it.timeline.intervals) > 40
    assert same_stats == stats
    assert all(map(torch.equal, rows, same_rows))


@pytest.mark.sample("decoupled_diloco", "rennala")
def test_arms_are_paired(algorithm: dict[str, Any]) -> None:
    """A worker's k-th gradient takes the same time under every algorithm and network, but for those given up."""
    if algorithm["name"] in ("ringmaster", "rennala"):
        algorithm = {**algorithm, "stop": False}

    def computing(**sections: Any) -> dict[int, list[float]]:
        world = run_to_end(world_of(only_arm(until={"time_s": 12}, **sections), timeline_limit=10**6))
        intervals = [i for i in world.timeline.intervals if i.activity == "computing" and i.end_s < 12]
        return {m: [i.end_s - i.start_s for i in intervals if i.worker == m] for m in range(4)}

    plain = computing(algorithm={"name": "sgd"})
    other = computing(
        algorithm=algorithm,
        network={
            "latency_s": {"distribution": "expon", "scale": 0.05},
            "bandwidth_bytes_per_s": 1e4,
            "sharing": "none",
        },
    )
    for worker in range(4):
        both = min(len(plain[worker]), len(other[worker]))
        assert both >= 5
        assert other[worker][:both] == pytest.approx(plain[worker][:both], rel=1e-9)
