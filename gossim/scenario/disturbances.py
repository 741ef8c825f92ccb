"""Disturbances: the slowdowns, outages and partitions that a scenario schedules for stated times.

The screen, the figures and the report all use this list. Random events, such as churn, are not part of it.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple

from ..base.formatting import counted, format_workers, round_significant
from ..cluster.outages import SharedOutage, scheduled_outages
from ..cluster.selection import Chosen
from .arm import Arm

MAX_OUTAGES = 20
"""More scheduled outages than this are the background of a run, like churn, so none of them is a disturbance."""


class Disturbance(NamedTuple):
    """Something that happens to a cluster from `start_s` until `end_s`, which is infinite if it lasts.

    Attributes:
        size: The number of workers that it hits, or the number of groups in a partition.
        workers: The workers that it hits in every seed. A partition names none.
        state: What these workers are meanwhile.
        factor: How many times slower or faster they are, or 1 if that is not to be shown.
    """

    start_s: float
    end_s: float
    kind: Literal["slowdown", "crash", "partition"]
    size: int
    workers: tuple[int, ...] = ()
    state: Literal["down", "slower", "faster"] = "down"
    factor: float = 1

    @property
    def is_permanent_crash(self) -> bool:
        return self.kind == "crash" and self.end_s == math.inf

    @property
    def label(self) -> str:
        """A few words for a figure or a table."""
        return self.kind if self.kind == "partition" else self.state_of_workers("is", "are")

    def state_of_workers(self, singular: str, plural: str) -> str:
        """Say what its workers are, with one of these verbs."""
        subject = format_workers(self.workers) if self.workers else counted(self.size, "random worker")
        factor = "" if self.factor == 1 else f"{self.factor:g}× "
        verb = singular if self.size == 1 else plural
        return f"{subject} {verb} {factor}{self.state}"

    @property
    def times_s(self) -> list[float]:
        """Its start, and its end if it has one."""
        return [self.start_s, self.end_s] if self.end_s < math.inf else [self.start_s]


def listed_outages(arm: Arm) -> list[SharedOutage]:
    """Return the scheduled outages that count as disturbances."""
    outages = scheduled_outages(arm.faults, arm.workers, arm.until.time_s or math.inf)
    listed = [outage for outage in outages if not outage.is_absence]
    return listed if len(listed) <= MAX_OUTAGES else []


def crashes_of(arm: Arm) -> list[Disturbance]:
    """Return the disturbances of an arm's `faults`. This may read a file."""
    return [_as_disturbance(outage) for outage in listed_outages(arm)]


def _as_disturbance(outage: SharedOutage) -> Disturbance:
    workers = () if outage.draws else tuple(sorted(outage.named))
    return Disturbance(outage.down_s, outage.up_s, "crash", outage.size, workers)


def disturbances_of(arm: Arm, crashes: Sequence[Disturbance] | None = None) -> list[Disturbance]:
    """Return the disturbances that begin before an arm's time limit, in order. `crashes` replaces `crashes_of`."""
    if crashes is None:
        crashes = crashes_of(arm)
    scheduled = {*(slowdown for slowdown, *_ in _slowdowns(arm)), *crashes, *_partitions(arm)}
    return sorted(each for each in scheduled if each.start_s < (arm.until.time_s or math.inf))


def can_recover(arm: Arm) -> bool:
    """Return whether an arm has several workers with parameters, and a disturbance that ends."""
    return bool(arm.problem and arm.workers > 1 and any(each.end_s < math.inf for each in disturbances_of(arm)))


def affected_workers(arm: Arm, seed: int) -> list[set[int] | None]:
    """Return the workers that each of the `disturbances_of` an arm hits in one seed. A partition has None."""
    hit = {_as_disturbance(outage): outage.workers(seed) for outage in listed_outages(arm)}
    for slowdown, rule, number in _slowdowns(arm):
        hit.setdefault(slowdown, set()).update(rule.selected(arm.workers, seed, number))
    return [hit.get(each) for each in disturbances_of(arm)]


def _slowdowns(arm: Arm) -> Iterator[tuple[Disturbance, Chosen, int]]:
    """Yield each slowdown, with its rule and the index of that rule."""
    for number, rule in enumerate(arm.compute.stragglers):
        profile = rule.profile(0)
        is_scheduled = profile.from_s > 0 or profile.until_s < math.inf
        if not is_scheduled or profile.factor == 1 or not rule.count(arm.workers):
            continue
        workers = tuple(sorted(rule.in_every_seed(arm.workers)))
        slowdown = Disturbance(profile.from_s, profile.until_s, "slowdown", rule.count(arm.workers), workers)
        if profile.factor > 1:
            yield slowdown._replace(state="slower", factor=profile.factor), rule, number
        else:
            yield slowdown._replace(state="faster", factor=round_significant(1 / profile.factor, 3)), rule, number


def _partitions(arm: Arm) -> Iterator[Disturbance]:
    for partition in arm.network.partitions if arm.network else ():
        groups = sum(any(node < arm.nodes for node in group) for group in partition.groups)
        if groups > 1:
            yield Disturbance(partition.from_s, partition.until_s, "partition", groups)
