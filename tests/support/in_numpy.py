"""Run an arm with the NumPy executor. This module imports neither torch nor pandas."""

from __future__ import annotations

from gossim.base.errors import NeedsTorch
from gossim.numeric.in_numpy import NumpyExecutor, problem_of
from gossim.scenario.derived import message_bytes, steps_limit
from gossim.timing.world import World

__all__ = ["NeedsTorch", "by_numpy", "numpy_events", "problem_of"]


def by_numpy(arm, seed=0):
    """Return the finished world, the statistics of each probe and the probed rows, computed event by event."""
    stats = []
    rows = []

    def measure(probed, probe_stats):
        stats.append(probe_stats)
        rows.append(probed)

    executor = NumpyExecutor(problem_of(arm, seed), measure)
    world = World(arm, arm.algorithm, seed, message_bytes(arm), steps_limit(arm), stepwise=True)
    for _ in world.events(executor.run, executor.read):
        pass
    return world, stats, rows


def numpy_events(arm, seed):
    """Like `gossim.testing.events`, with arrays. It is several times as fast, but may raise NeedsTorch."""
    executor = NumpyExecutor(problem_of(arm, seed))
    world = World(arm, arm.algorithm, seed, message_bytes(arm), steps_limit(arm), stepwise=True)
    for _ in world.events(executor.run, executor.read):
        yield world, executor.rows
