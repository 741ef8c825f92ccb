"""Runs the processes of one program as threads of this process."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from queue import SimpleQueue
from threading import Barrier, BrokenBarrierError
from typing import Any, TypeVar

import torch

from gossim import RunError
from gossim.numeric.batched import Batched
from gossim.numeric.distributed import Divided
from gossim.runner.checkpoint import rows_in_use
from gossim.scenario.derived import message_bytes, steps_limit
from gossim.tables.probe_rows import Measurements
from gossim.timing.world import World
from support.engine import gradients_of
from support.speed import LONGEST_S

Outcome = TypeVar("Outcome")


class Threads:
    """What the threads share: a queue for each ordered pair, and a table for exchanged objects."""

    def __init__(self, ranks: int):
        self.queues = {(a, b): SimpleQueue[torch.Tensor]() for a in range(ranks) for b in range(ranks)}
        self.table: list[Any] = [None] * ranks
        self.barrier = Barrier(ranks, timeout=LONGEST_S)


class ThreadExchange:
    """The connection of one thread with the others."""

    def __init__(self, shared: Threads, rank: int):
        self.shared, self.rank, self.ranks = shared, rank, len(shared.table)

    def send(self, rank: int, rows: torch.Tensor) -> None:
        self.shared.queues[self.rank, rank].put(rows)

    def receive(self, rank: int, rows: torch.Tensor) -> None:
        came = self.shared.queues[rank, self.rank].get(timeout=LONGEST_S)
        assert came.shape == rows.shape
        rows.copy_(came)

    def all(self, mine: Any) -> list[Any]:
        self.shared.table[self.rank] = mine
        self.shared.barrier.wait()
        given = list(self.shared.table)
        self.shared.barrier.wait()
        return given


def together(ranks: int, work: Callable[[ThreadExchange], Outcome]) -> list[Outcome]:
    """Run `work` in several threads. If one of them fails, all stop, and its error is raised."""
    shared = Threads(ranks)

    def guarded(rank: int) -> Outcome:
        try:
            return work(ThreadExchange(shared, rank))
        except BaseException:
            shared.barrier.abort()
            raise

    with ThreadPoolExecutor(ranks) as pool:
        running = [pool.submit(guarded, rank) for rank in range(ranks)]
    errors = [each.exception() for each in running]
    for error in sorted(filter(None, errors), key=lambda error: isinstance(error, BrokenBarrierError)):
        raise error
    return [each.result() for each in running]


class Seen:
    """A recorder for tests, which keeps the probed rows with their probe statistics."""

    def __init__(self, problem: Any):
        self.problem, self.observed = problem, self
        self.probes: list[tuple[Any, torch.Tensor]] = []

    def measure(self, rows: torch.Tensor, stats: Any) -> None:
        self.add(stats, self.evaluate_rows(rows, stats))

    def update_average(self, measured: Measurements, stats: Any) -> Measurements:
        return measured

    def evaluate_rows(self, rows: torch.Tensor, stats: Any) -> Measurements:
        distances: Any = rows.clone()
        return Measurements(distances, {})

    def add(self, stats: Any, measured: Any) -> None:
        self.probes.append((stats, measured.distances))


def same(one: Sequence[tuple[Any, torch.Tensor]], other: Sequence[tuple[Any, torch.Tensor]]) -> bool:
    """Return whether both have the same probes, to the byte."""
    return [stats for stats, _ in one] == [stats for stats, _ in other] and all(
        torch.equal(rows, others) for (_, rows), (_, others) in zip(one, other, strict=True)
    )


def probed(arm, window, exchange=None, seed=0):
    """Return what the probes of a run, or of this process's part, measure, and the error in which it ends."""
    assert not arm.algorithm.reads_values()
    seen = Seen(gradients_of(arm, seed))
    recorder: Any = seen
    executor = Divided(Batched, recorder, arm.workers, exchange) if exchange else Batched(seen.problem, seen.measure)
    world = World(arm, arm.algorithm, seed, message_bytes(arm), steps_limit(arm))
    try:
        for ops in world.event_loop(window, 10**9):
            executor.run(ops)
    except RunError as error:
        seen.probes.append((str(error), torch.zeros(0)))
    return seen.probes


def is_divided(arm, window, ranks, seed=0):
    """Check that the first process measures the same as a single one, and that the others record only errors."""
    first, *others = together(ranks, lambda exchange: probed(arm, window, exchange, seed))
    assert same(first, probed(arm, window, seed=seed))
    assert all(len(other) <= 1 for other in others)


def rows_to_save(world):
    """Return the numbers of the rows that a checkpoint would have now."""
    return rows_in_use(world)
