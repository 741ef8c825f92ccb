"""Measure whose data count: the share of each worker's gradients in the final model.

A worker's share is the sum of η·a over its gradients, divided by that sum over all workers. If the workers' data
differ, the shares decide which objective is minimized. They come from a replay with plain SGD, so that they exist for
every optimizer.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Iterable

import numpy as np
import pandas as pd

from ...base.errors import InputError, RunError
from ...cluster.faults import outages_of
from ...optimizers.sgd import LinearStandIn
from ...scenario.arm import Arm
from ...tables.manifest import TaskEntry
from ...tables.run_data import RunData
from ...timing.inspection.effects import effects_of
from ..measures.shares import UNFAIR, Shares
from ..measures.slow_workers import SLOW_FACTOR, STANDARD_ERRORS, slow_workers
from .gradient_weights import Unrolled, replayed, unroll
from .tape import NoWeights


def shares_of_run(results: RunData, name: str, seed: int) -> Shares:
    """Replay one arm and seed of a recorded run, and return its shares. Raises InputError."""
    arm, unrolled = replayed(results, name, seed, _unroll_with_plain_sgd)
    workers = unrolled.stats.by_worker
    try:
        return _shares(unrolled, slow_workers(arm, seed, workers.steps, workers.busy_s, unrolled.stats.time_s))
    except NoWeights as error:
        raise NoWeights(f"arm '{name}', seed {seed}: {error}") from None


def shares_entry(arm: Arm, seed: int, tables: Callable[[str], Iterable[pd.DataFrame]]) -> TaskEntry:
    """Measure the shares of a complete task for its diagnosis, if a worker with its own data falls behind.

    Args:
        arm: The arm of the task.
        seed: Its seed.
        tables: Yields the rows of one of its tables, in pieces.

    Returns:
        The keys to add to the task's entry in the manifest. There are none if the shares are not needed or undefined.
    """
    if arm.workers == 1 or (arm.is_iid and not arm.has_local_objectives):
        return {}
    probe = _last_rows(tables("probes"), 1)
    if not probe["bytes_sent"].item():
        return {}
    workers = _last_rows(tables("workers"), arm.workers)
    steps = workers["steps"].tolist()
    busy_s = workers["busy_s"].tolist()
    end_s = workers["time_s"].max()
    slow = slow_workers(arm, seed, steps, busy_s, end_s)
    behind = {*slow, *_with_few_steps(arm, steps, busy_s, probe["messages_sent"].item(), _uptimes(arm, seed, end_s))}
    if not behind:
        return {}

    # A replay that nobody asked for must not repeat an algorithm's effects on files or global variables.
    effects = effects_of(arm.algorithm)
    if not effects.allows_preview or effects.assigned():
        return {}
    try:
        unrolled = _unroll_with_plain_sgd(arm, seed)
        shares = _shares(unrolled, slow).examined(behind, _luck(unrolled))
    except (InputError, RunError):  # the algorithm reads values or is not linear, or the run is too long
        return {}
    is_repeated = unrolled.stats.by_worker.steps == steps
    return {"shares": shares._asdict()} if is_repeated and (slow or shares.neglected) else {}


def _uptimes(arm: Arm, seed: int, end_s: float) -> np.ndarray:
    """Return the fraction of a task for which each worker was up."""
    uptimes = np.ones(arm.workers)
    for worker in range(arm.workers if arm.faults and end_s else 0):
        for outage in outages_of(arm.faults, seed, worker, arm.workers, end_s):
            uptimes[worker] -= (min(outage.up_s, end_s) - outage.down_s) / end_s
    return uptimes


def _with_few_steps(arm: Arm, steps: list[int], busy_s: list[float], messages: int, uptimes: np.ndarray) -> list[int]:
    """Return the workers that took far fewer steps than the average while they were up, as with a slow link."""
    part = UNFAIR
    if arm.algorithm.training_at_once(arm.workers) < arm.workers:
        # The number of times that a client is drawn varies like a Poisson variable. Each time takes two messages.
        mean_draws = messages / 2 / arm.workers
        part = min(part, 1 - STANDARD_ERRORS / math.sqrt(mean_draws))

    # A worker that computed all the time, and is not slow, has only drawn long steps by chance.
    has_idled = np.asarray(busy_s) < SLOW_FACTOR * part * np.mean(busy_s)
    few: list[int] = np.flatnonzero(has_idled & (np.asarray(steps) < part * uptimes * np.mean(steps))).tolist()
    return few


def _luck(unrolled: Unrolled) -> np.ndarray:
    """Return how often a server drew each worker, relative to the expected number, and at most 1.

    A worker cannot expect to be drawn while it is still busy, so slowness is not excused. Each draw is weighted by the
    gradients that follow it, because a round counts less if its learning rate is low or it is unfinished.
    """
    workers = len(unrolled.stats.by_worker.steps)
    drawn = np.zeros(workers)
    expected = np.zeros(workers)
    starts = [*(start for start, _ in unrolled.draws), len(unrolled.coefficient)]
    for (start, draw), end in zip(unrolled.draws, starts[1:], strict=True):
        weight = -sum(unrolled.coefficient[start:end])
        odds = np.ones(workers) if draw.odds is None else draw.odds.copy()
        odds[list(draw.absent)] = 0
        expected += weight * draw.clients.total() * odds / odds.sum()
        for client, count in draw.clients.items():
            drawn[client] += weight * count
    luck: np.ndarray = np.divide(drawn, expected, out=np.ones(workers), where=expected > 0)
    return luck.clip(max=1)


def _last_rows(pieces: Iterable[pd.DataFrame], count: int) -> pd.DataFrame:
    """Return the rows of the last probe. The rows of one probe are never divided among pieces."""
    (last,) = deque((piece for piece in pieces if len(piece)), maxlen=1)
    return last.tail(count)


def _unroll_with_plain_sgd(arm: Arm, seed: int) -> Unrolled:
    optimizer = arm.optimizer and LinearStandIn.of(arm.optimizer)
    return unroll(arm.model_copy(update={"optimizer": optimizer}), seed, stepwise=False)


def _shares(unrolled: Unrolled, slow: list[int]) -> Shares:
    workers = len(unrolled.stats.by_worker.steps)
    weights = np.bincount(np.asarray(unrolled.worker), 0.0 - np.asarray(unrolled.coefficient), workers)
    if not 0 < weights.sum() < np.inf:
        raise NoWeights("its gradients have no weight in the final model, so the workers have no shares")
    counts = np.asarray(unrolled.stats.counts_for or np.ones(workers))
    return Shares((weights / weights.sum()).tolist(), (counts / counts.sum()).tolist(), slow)
