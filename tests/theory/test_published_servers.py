"""Asynchronous SGD with a server agrees with its pseudo-code, in NumPy, and with closed forms of its times."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import numpy as np
import pytest

from gossim import ScenarioError
from support.engine import table_rows
from support.published import ETA, IMMEDIATE, SAME, TOP, UNEVEN, Cluster, K, M, Memory, Rate, Run, Vectors, ends, taken
from support.scenarios import only_arm, world_of
from support.several import DIM, observed

STEPS = K * M


@pytest.mark.sample(
    "constant-2-True-True", "constant-4-False-False", "from_zero-4-False-True", "constant-1000-False-False"
)
@pytest.mark.parametrize("compresses", [False, True])
@pytest.mark.parametrize("stop", [True, False])
@pytest.mark.parametrize("bound", [2, 4, 1000])
def test_ringmaster_follows_its_published_pseudo_code(bound: int, stop: bool, compresses: bool, eta: Rate) -> None:
    """Maranjyan et al. 2025: x ← x − γ g; the delays of others grow by 1; those that reach R stop, or are dropped."""
    algorithm = {"name": "ringmaster", "delay_bound": bound, "stop": stop, "gradient_scale": 0.5}
    algorithm, memory = {**algorithm, **(TOP if compresses else {})}, Memory(compresses, DIM)
    run = Run(algorithm, eta, network=IMMEDIATE, until={"gradient_steps": STEPS})
    x, cluster, delays, stopped, steps = run.start[0], Cluster(), [0] * M, 0, 0
    at = [x] * M
    for m in range(M):
        cluster.begin(m)
    for m, number in cluster.ends():
        gradient = taken(run.problem, m, number, at[m])
        sent = memory.sent(m, gradient, counts=delays[m] < bound)
        if delays[m] < bound:
            x = x - eta(steps / M) * 0.5 * sent
            steps += 1
            delays = [delay + 1 for delay in delays]
        if steps == STEPS:
            break
        late = [other for other in range(M) if stop and other != m and delays[other] >= bound]
        stopped += len(late)
        for other in [m, *late]:
            delays[other], at[other] = 0, x
            cluster.begin(other)
    np.testing.assert_allclose(run.rows.numpy()[-1], x, **SAME)
    assert (stopped > 10) == (stop and bound < 1000)


@pytest.mark.parametrize("compresses", [False, True])
@pytest.mark.parametrize("stop", [True, False])
def test_rennala_follows_its_published_pseudo_code(stop: bool, compresses: bool, eta: Rate) -> None:
    """Tyurin, Richtárik 2023: gradients at x^k are collected until there are B; others are dropped, or given up."""
    batch = 4
    algorithm = {"name": "rennala", "batch_gradients": batch, "stop": stop, **(TOP if compresses else {})}
    memory = Memory(compresses, DIM)
    run = Run(algorithm, eta, network=IMMEDIATE, until={"gradient_steps": STEPS})
    x, cluster, version, buffer, dropped = run.start[0], Cluster(), 0, [], 0
    at = [(x, 0)] * M
    for m in range(M):
        cluster.begin(m)
    while version < math.ceil(STEPS / batch):
        m, number = next(cluster.ends())
        point, of = at[m]
        gradient = taken(run.problem, m, number, point)
        dropped += of != version
        sent = memory.sent(m, gradient, counts=of == version)
        buffer += [sent] if of == version else []
        anew = [m]
        if len(buffer) == batch:
            x, version, buffer = x - eta(version * batch / M) * np.mean(buffer, axis=0), version + 1, []
            anew = list(range(M)) if stop else anew
        for other in anew:
            at[other] = x, version
            cluster.begin(other)
    np.testing.assert_allclose(run.rows.numpy()[-1], x, **SAME)
    assert (dropped > 10) == (not stop)


def test_single_worker_rennala_steps_along_mean_gradients(eta: Rate) -> None:
    problem, world, _ = observed(
        algorithm={"name": "rennala", "batch_gradients": 3}, workers=1, optimizer=eta.section()
    )
    x = problem.initial().numpy()
    for k in range(0, 36, 3):
        x = x - eta(k // 3) * np.mean([taken(problem, 0, k + i, x) for i in range(3)], axis=0)
    assert world.gradient_steps == 42


def test_delay_adaptive_downpour_scales_its_rate_as_published(eta: Rate) -> None:
    """Mishchenko et al. 2022: a rate of γ M/max(M, δ), here with a worker that is 12.5 times slower than the others."""
    slow = {"stragglers": [{"workers": [0], "factor": 12.5}], **UNEVEN["compute"]}
    algorithm = {"name": "downpour", "delay_adaptive": True}
    run = Run(algorithm, eta, network=IMMEDIATE, until={"gradient_steps": STEPS}, compute=slow)
    x, version, cluster, held_back = run.start[0], 0, Cluster(), 0
    cluster.seconds[0] = (12.5 * seconds for seconds in cluster.seconds[0])
    at = [(x, 0)] * M
    for m in range(M):
        cluster.begin(m)
    while version < STEPS:
        m, number = next(cluster.ends())
        point, known = at[m]
        stale = version - known
        held_back += stale > M
        x, version = x - eta(version / M) * M / max(M, stale) * taken(run.problem, m, number, point), version + 1
        at[m] = x, version
        cluster.begin(m)
    np.testing.assert_allclose(run.rows.numpy()[-1], x, **SAME)
    assert held_back >= 2


def test_delay_adaptive_and_staleness_aware_cannot_be_combined() -> None:
    with pytest.raises(ScenarioError, match="cannot be combined with staleness_aware"):
        only_arm(algorithm={"name": "downpour", "delay_adaptive": True, "staleness_aware": True})


def versions(algorithm: dict[str, Any], workers: int, time_s: Any, end_s: float) -> int:
    """Steps of the server in that time, of which messages take none."""
    arm = only_arm(
        algorithm=algorithm, workers=workers, compute={"time_s": time_s}, network=IMMEDIATE, until={"time_s": end_s},
        probe={"every_s": 1e6},
    )  # fmt: skip
    world = world_of(arm, with_gradients=False)
    for _ in world.event_loop(10**6, 10**9):
        pass
    return world.servers[0].version


@pytest.mark.slow
def test_k_batch_sync_takes_the_published_time() -> None:
    """E[T] = K/(Pμ) for exponential times (arXiv:1803.01113): T is the sum of K exponential times of mean 1/(Pμ)."""
    workers, batch, mean_s, end_s = 6, 4, 0.1, 100.0
    count = versions(
        {"name": "rennala", "batch_gradients": batch, "stop": True}, workers,
        {"distribution": "expon", "scale": mean_s}, end_s,
    )  # fmt: skip
    expected = batch * mean_s / workers
    assert end_s / count == pytest.approx(expected, abs=5 * expected / math.sqrt(batch * count))


def test_with_constant_times_ringmaster_of_one_is_the_fastest_worker_alone() -> None:
    """Others never end a gradient: they are stopped before. And with R = M nobody is."""
    compute = {"time_s": 0.1, "stragglers": [{"workers": [1, 2, 3], "factor": 3}]}
    arm = only_arm(
        algorithm={"name": "ringmaster", "delay_bound": 1}, compute=compute, network=IMMEDIATE, until={"time_s": 5.05}
    )
    world = world_of(arm, with_gradients=False)
    for _ in world.event_loop(10**6, 10**9):
        pass
    assert [worker.steps for worker in world.workers] == [50, 0, 0, 0]


def test_rennala_of_equal_workers_is_synchronous() -> None:
    """B = M, constant times, and what is late given up: a step in each 0.1 s, of all."""
    assert versions({"name": "rennala", "batch_gradients": 5, "stop": True}, 5, 0.1, 5.05) == 50


def local_steps_with(algorithm: dict[str, Any], server: Callable[[Any, Any, Any, int], Any], eta: Rate) -> None:
    """Compare a run with workers that take local steps and a `server(x, x at which one began, y, staleness)`, which
    returns its new x, or x itself where it does not move."""
    run = Run(algorithm, eta, network=IMMEDIATE, until={"gradient_steps": STEPS})
    x, cluster, version = run.start[0], Cluster(), 0
    begun, y, known, count = [x] * M, [x] * M, [0] * M, [0] * M
    for m in range(M):
        cluster.begin(m)
    for n in range(STEPS):
        m, number = next(cluster.ends())
        y[m] = y[m] - eta(n // M) * taken(run.problem, m, number, y[m])
        count[m] += 1
        if count[m] % algorithm["local_steps"] == 0:
            moved = server(x, begun[m], y[m], version - known[m])
            version += moved is not x
            x = begun[m] = y[m] = moved
            known[m] = version
        cluster.begin(m)
    np.testing.assert_allclose(run.rows.numpy()[-1], x, **SAME)
    assert version >= 10


@pytest.mark.parametrize("weight", ["square_root", "none"])
def test_fedbuff_follows_its_published_pseudo_code(weight: str, eta: Rate) -> None:
    """Nguyen et al. 2021, algorithm 1: x ← x − η_g Σ s(τ) Δ / K, for every K changes."""
    buffer: list[Any] = []

    def server(x: Any, begun: Any, y: Any, stale: int) -> Any:
        buffer.append((begun - y) / (math.sqrt(1 + stale) if weight == "square_root" else 1))
        if len(buffer) < 3:
            return x
        x = x - 0.8 * np.sum(buffer, axis=0) / 3
        buffer.clear()
        return x

    algorithm = {"name": "fedbuff", "local_steps": 2, "buffer": 3, "server_rate": 0.8, "staleness_weight": weight}
    local_steps_with(algorithm, server, eta)


@pytest.mark.parametrize("staleness", ["polynomial", "hinge", "constant"])
def test_fedasync_follows_its_published_equations(staleness: str, eta: Rate) -> None:
    """Xie et al. 2019: x ← (1 − α_τ) x + α_τ y."""
    weigh = {
        "polynomial": lambda stale: (1 + stale) ** -0.7,
        "hinge": lambda stale: 1 if stale <= 2 else 1 / (0.7 * (stale - 2) + 1),
        "constant": lambda stale: 1,
    }[staleness]

    def server(x: Any, begun: Any, y: Any, stale: int) -> Any:
        return (1 - 0.6 * weigh(stale)) * x + 0.6 * weigh(stale) * y

    local_steps_with({"name": "fedasync", "local_steps": 3, "staleness": staleness, "a": 0.7, "b": 2}, server, eta)


@pytest.mark.parametrize("spread", [0.0, 0.2])
def test_delayed_nesterov_follows_its_published_equations(spread: float, eta: Rate) -> None:
    """Liu et al. 2024, algorithm 3."""
    rate, beta, n = 0.5, 0.6, 3
    state: dict[str, Any] = {"t": 0, "m": np.zeros(DIM), "total": np.zeros(DIM)}

    def server(x: Any, begun: Any, y: Any, stale: int) -> Any:
        g = begun - y
        state["total"], state["t"] = state["total"] + g, state["t"] + 1
        if state["t"] % n == 0:
            state["m"], state["total"] = beta * state["m"] + state["total"] / n, np.zeros(DIM)
            return x - rate * ((1 - spread * n + spread) * beta * state["m"] + g / n)
        return x - rate * (spread * beta * state["m"] + g / n)

    algorithm = {
        "name": "async_local_sgd", "local_steps": 2, "delay": n, "server_rate": rate, "server_momentum": beta,
        "spread": spread,
    }  # fmt: skip
    local_steps_with(algorithm, server, eta)


NO_MOMENTUM = {"name": "async_local_sgd", "delay": 1, "server_rate": 0.2, "server_momentum": 0.0}


def changes_sent(time_s: float, end_s: float, factors: list[float], **sections: Any) -> list[int]:
    """Return how many changes each worker has sent if the number of its local steps follows its speed, with H = 6."""
    algorithm = {**NO_MOMENTUM, "local_steps": 6, "local_steps_by_speed": True}
    slower = [{"workers": [m], "factor": factor} for m, factor in enumerate(factors)]
    arm = only_arm(
        algorithm={**algorithm, **sections.pop("algorithm", {})}, workers=len(factors),
        compute={"time_s": time_s, "stragglers": slower}, until={"time_s": end_s}, **{"network": IMMEDIATE, **sections},
    )  # fmt: skip
    world = world_of(arm, with_gradients=False)
    for _ in world.event_loop(10**6, 10**9):
        pass
    sent = {row["sender"]: row["messages"] for row in table_rows(world, "exchanges") if row["receiver"] == len(factors)}
    return [sent[m] for m in range(len(factors))]


@pytest.mark.parametrize("time_s", [0.1, 1 / 3, 0.0123456789012345])
def test_slow_workers_take_fewer_local_steps(time_s: float) -> None:
    """⌊H v_m/max v⌋ of H = 6, after H at first, however times are rounded."""
    factors, end_s = [1.0, 2.0, 2.5, 3.0, 10.0], 300.5 * time_s
    expected = [
        1 + int((end_s - 6 * time_s * factor) / (time_s * factor * steps))
        for factor, steps in zip(factors, [6, 3, 2, 2, 1], strict=True)
    ]
    assert changes_sent(time_s, end_s, factors) == expected


def test_the_fastest_worker_that_is_up_takes_all_local_steps() -> None:
    """At 3 s the fastest, of 0.1 s, has gone. The others, of 0.2 s, took 3 steps of H = 6 before, and take 6 after."""
    crash = [{"name": "crash", "workers": [0], "at_s": 3.05}]
    _, *others = changes_sent(0.1, 30.05, [1, 2, 2], faults=crash, algorithm={"timeout_s": 1.0})
    assert others == [1 + 4 + 22] * 2  # at 1.2 s; 1.8, 2.4, 3.0, 3.6 s; and then every 1.2 s until 30 s


def test_a_late_reply_sets_the_number_of_local_steps() -> None:
    """All answers come after the timeout, with the x and the number of steps that the next local steps begin with."""
    late = {"latency_s": 0.02, "bandwidth_bytes_per_s": None}
    _, slow = changes_sent(0.1, 60.0, [1, 6], network=late, algorithm={"timeout_s": 0.01})
    assert slow > 80  # one of 6 steps, then one of every step of 0.6 s


def test_updates_within_the_grace_period_give_the_same_parameters() -> None:
    """Gradients of 0.1 and 0.14 s, answered 0.05 s after the first: all go on from the same x, every 0.15 s, with the
    sum of their changes."""
    slower = [{"workers": [1, 3], "factor": 1.4}]
    run = Run(
        {**NO_MOMENTUM, "local_steps": 1, "grace_s": 0.05},
        compute={"time_s": 0.1, "stragglers": slower}, network=IMMEDIATE, until={"time_s": K * 0.15 + 0.01},
    )  # fmt: skip
    x = run.start
    for k in range(K):
        x = x - 0.2 * ETA * run.checked_gradients(k, x).sum(axis=0)
    assert run.problem.whole_steps == K + 1


def test_a_change_at_the_end_of_the_grace_period_is_in_time() -> None:
    """Gradients of 0.1 and 0.15 s, and 0.05 s of grace: both are answered at 0.15 s, and so on."""
    algorithm = {"local_steps": 1, "local_steps_by_speed": False, "grace_s": 0.05}
    assert changes_sent(0.1, 3.01, [1, 1.5], algorithm=algorithm) == [20, 20]


def test_k_batch_async_takes_the_published_time() -> None:
    """E[T] = K E[X]/P for every distribution of X (arXiv:1803.01113), here a log-normal one: no worker is stopped."""
    workers, batch, end_s = 5, 3, 60.0
    distribution = {"distribution": "lognorm", "s": 1.0, "scale": 0.1}
    algorithm = {"name": "fedbuff", "local_steps": 1, "buffer": batch, "staleness_weight": "none"}
    expected = batch * 0.1 * math.exp(0.5) / workers
    count = versions(algorithm, workers, distribution, end_s)
    spread = math.sqrt(math.e - 1)  # of X, in units of its mean
    assert end_s / count == pytest.approx(expected, abs=5 * expected * spread / math.sqrt(batch * count))


def test_ringleader_steps_once_for_each_worker_in_a_round(eta: Rate) -> None:
    """Algorithm 1: collect until all are in the table; then M steps, while a second table fills."""
    run = Run({"name": "ringleader", "gradient_scale": 0.5}, eta, network=IMMEDIATE)
    x, at, count, order = run.start[0], [*run.start], [0] * M, ends(7)
    table: list[list[Vectors]] = [[] for _ in range(M)]
    later: list[list[Vectors]] = [[] for _ in range(M)]
    waiting: set[int] = set()
    steps, used = 0, 0
    while used < (K + 5) * M:
        m = next(order)
        (later if waiting and m not in waiting else table)[m].append(taken(run.problem, m, count[m], at[m]))
        count[m] += 1
        if not waiting and all(table):
            waiting = set(range(M))
        if m in waiting:
            x = at[m] = x - 0.5 * eta(used / M) * np.mean([np.mean(own, axis=0) for own in table], axis=0)
            steps, used = steps + 1, sum(count) - sum(map(len, later))
            waiting.remove(m)
            if not waiting:
                table, later = later, [[] for _ in range(M)]
    assert run.world.gradient_steps == used > steps
    assert run.world.network.bytes_sent == (sum(count) + steps) * x.nbytes + sum(count) - steps
