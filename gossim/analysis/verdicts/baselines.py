"""Find the synchronous baseline among the arms of a run, and say what a reader could mistake about a baseline."""

from __future__ import annotations

import pandas as pd

from ...algorithms._base import averages_every_gradient, groups_of
from ...algorithms.allreduce import AllReduce
from ...formatting import format_workers
from ...scenario.arm import Arm
from ...scenario.scenario import Scenario
from ...tables.run_data import RunData
from ..controls.arms import ONE_WORKER

SLOW_FACTOR = 1.5
"""A worker is slow if, in every seed, it computes at least this many times as long as the median worker."""

NOTABLE_WAITING = 0.05
"""Waiting is reported if it takes at least this fraction of the workers' time."""


def synchronous_baseline(scenario: Scenario) -> str | None:
    """Return the first arm that is an all-reduce of several workers, or None."""
    synchronous = (name for name, arm in scenario.arms.items() if _is_allreduce(arm))
    return next((name for name in synchronous if scenario.arms[name].workers > 1), None)


def _is_allreduce(arm: Arm) -> bool:
    return isinstance(arm.algorithm, AllReduce) or averages_every_gradient(arm.algorithm, arm)


def remarks(results: RunData) -> dict[str, str]:
    """Return a sentence for each all-reduce that waits for stragglers, and each single worker among clusters."""
    arms = results.scenario.arms
    has_clusters = any(arm.workers > 1 for arm in arms.values())
    found = {}
    for name, arm in arms.items():
        if arm.workers == 1 and has_clusters and name != ONE_WORKER:
            found[name] = f"{name} runs on one worker alone."
        elif arm.workers > 1 and (waiting := _waiting(results, name, arm)):
            found[name] = f"{name} waits for {waiting}."
    return found


def _waiting(results: RunData, name: str, arm: Arm) -> str | None:
    """Describe whom an all-reduce waits for, and how long. Returns None if its rounds may close without a worker."""
    if not _is_allreduce(arm) or any(group.goes_on_without(arm) for group in groups_of(arm.algorithm, arm)):
        return None
    pieces = [piece[piece["arm"] == name] for piece in results.pieces("activities")]
    if not any(len(piece) for piece in pieces):
        return None
    activities = pd.concat(pieces)
    slow = _slow_workers(activities)
    others = activities[~activities["worker"].isin(slow)]
    total_s = others[["computing_s", "waiting_s", "sending_s", "down_s"]].to_numpy().sum()
    if others["down_s"].any() or not others["waiting_s"].sum() > NOTABLE_WAITING * total_s:
        return None
    share = others["waiting_s"].sum() / total_s
    percent = f"{share:.0%}" if share < 0.995 else "over 99%"
    if slow:
        named = format_workers(slow, "slow")
        named = named if named.startswith("the ") else f"the slow {named}"
        if arm.workers - len(slow) == 1:
            return f"{named}: the other worker spends {percent} of its time waiting"
        return f"{named}: the others spend {percent} of their time waiting"
    profiles = (profile for rule in arm.compute.stragglers for profile in rule.profiles(arm.workers))
    if any(profile.factor != 1 or profile.drawn_from for profile in profiles):
        return f"the slowest worker of each round: its workers spend {percent} of their time waiting"
    return None


def _slow_workers(activities: pd.DataFrame) -> list[int]:
    """Return the slow workers of an arm whose workers all compute the same number of gradients."""
    computing_s = activities.pivot(index="worker", columns="seed", values="computing_s")
    median_s = computing_s.quantile(0.5, interpolation="lower")
    is_slow = (computing_s >= SLOW_FACTOR * median_s).all(axis=1)
    return computing_s.index[is_slow].tolist()
