"""Decide a cell with as few seeds as it needs.

The families run on a few seeds, and the number is doubled until the cell is decided. At each look, a family that is
shown to be slower than the leader drops out. The level is divided among the looks (Bonferroni). It need not be divided
among the families, because a wrong winner requires that the best family drops out, by one of two one-sided tests.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from ...analysis.comparisons.significance import Verdict, by_median, compare_times
from ...analysis.measures.censored import Times, median

FIRST_SEEDS = 5
"""The first look has at least this many seeds, if as many are allowed."""

CLOSE = 1.1
"""No seeds are added once the remaining families are shown to be within this factor of the leader."""

MIN_LEAD = 1.3
"""A smaller lead is a tie even if it is significant, because tuning alone changes a time by this factor."""

NO_FAMILY = "none"
"""The soonest family of a cell in which no median reaches the target."""

TimesOf = Callable[[str, int], Times]
"""Returns the times of a family or a control in this number of first seeds."""


class Decision(NamedTuple):
    """The outcome of a cell.

    Attributes:
        leader: The remaining family with the lowest median.
        rivals: The other families that were not shown to be slower.
        verdicts: The verdict on each other family against the leader, on the seeds that both ran.
        seeds: The number of seeds of each family.
    """

    leader: str
    rivals: list[str]
    verdicts: dict[str, Verdict]
    seeds: dict[str, int]

    @property
    def within(self) -> float:
        """The factor by which a rival's time differs from the leader's at most, or NaN if there is no such bound."""
        ends = [(self.verdicts[name].low, self.verdicts[name].high) for name in self.rivals]
        if not ends or not all(0 < low <= high < math.inf for low, high in ends):
            return math.nan
        return max(max(high, 1 / low) for low, high in ends)


def looks(max_seeds: int) -> list[int]:
    """Return the numbers of seeds at which a cell is tested: `max_seeds`, and its halves down to `FIRST_SEEDS`."""
    counts = [max_seeds]
    while counts[0] // 2 >= FIRST_SEEDS:
        counts.insert(0, counts[0] // 2)
    return counts


def decide(families: Sequence[str], times_of: TimesOf, max_seeds: int) -> Decision:
    """Compare the families on at most `max_seeds` seeds."""
    remaining = list(families)
    seeds: dict[str, int] = {}
    for count in looks(max_seeds):
        seeds |= dict.fromkeys(remaining, count)
        leader, *others = by_median({name: times_of(name, count).seconds for name in remaining})
        verdicts = {
            name: _verdict(name, leader, times_of, seeds[name], max_seeds) for name in families if name != leader
        }
        rivals = [name for name in others if verdicts[name].outcome != "higher"]
        decision = Decision(leader, rivals, verdicts, seeds)

        remaining = [name for name in remaining if name == leader or name in rivals]
        is_hopeless = not any(np.isfinite(times_of(name, count).seconds).any() for name in remaining)
        if not rivals or decision.within <= CLOSE or is_hopeless:
            break
    return decision


def against_control(control: str, leader: str, times_of: TimesOf, max_seeds: int) -> tuple[Verdict, int]:
    """Return the verdict on a control against the leader, and the number of seeds that it needed."""
    for count in looks(max_seeds):
        verdict = _verdict(control, leader, times_of, count, max_seeds)
        if verdict.outcome != "unresolved" or not verdict.estimate > CLOSE:
            break
    return verdict, count


def decided_row(families: Sequence[str], controls: Iterable[str], times_of: TimesOf, max_seeds: int) -> dict[str, Any]:
    """Compare the families, and their leader with the controls, and return the columns of the table that follow."""
    decision = decide(families, times_of, max_seeds)
    tied = [name for name, verdict in decision.verdicts.items() if verdict.estimate < MIN_LEAD]
    decision = decision._replace(rivals=list(dict.fromkeys([*decision.rivals, *tied])))

    leader = decision.leader
    compared = {name: against_control(name, leader, times_of, max_seeds) for name in controls}
    seeds = decision.seeds | {name: count for name, (_, count) in compared.items()}
    medians_s = {name: median(times_of(name, count).seconds) for name, count in seeds.items()}
    least_leads = [_least_lead(name, leader, times_of, seeds[name]) for name in decision.verdicts]
    beats_controls = all(verdict.outcome == "higher" for verdict, _ in compared.values())
    return row_of(decision, medians_s, least_leads, beats_controls)


def row_of(
    decision: Decision, medians_s: Mapping[str, float], least_leads: Sequence[float], beats_controls: bool
) -> dict[str, Any]:
    """Return a decision as columns of the table.

    Args:
        decision: The decision.
        medians_s: The median time of each family and control.
        least_leads: The leader's lead over each other family, with misses counted as the end of their runs.
        beats_controls: Whether the leader is shown to beat the controls that do not communicate.
    """
    leader = decision.leader
    has_reached = medians_s[leader] < math.inf
    needed = [decision.verdicts[name].seeds_needed for name in decision.rivals]
    seeds_needed = max(filter(None, needed)) if needed and all(needed) else None
    leads = [verdict.estimate for verdict in decision.verdicts.values()]
    return {
        "soonest": leader if has_reached else NO_FAMILY,
        "resolved": has_reached and not decision.rivals,
        "lead": min(leads, default=math.nan),
        "seeds_needed": seeds_needed,
        "beats_controls": beats_controls,
        **{f"{column_of(name)}_s": time_s for name, time_s in medians_s.items()},
        "lead_at_least": min(least_leads, default=math.nan) if has_reached else math.nan,
        "rivals": ", ".join(decision.rivals) if has_reached else "",
        "within": decision.within,
        "seeds": decision.seeds[leader],
    }


def column_of(name: str) -> str:
    """Return the name of a family as that of a column."""
    return name.lower().replace(" ", "_")


def _verdict(name: str, leader: str, times_of: TimesOf, count: int, max_seeds: int) -> Verdict:
    comparisons = max(3, len(looks(max_seeds)))  # with fewer, the approximate tests come close to 5% on five seeds
    return compare_times(times_of(name, count), times_of(leader, count), comparisons)


@np.errstate(divide="ignore", invalid="ignore")
def _least_lead(name: str, leader: str, times_of: TimesOf, count: int) -> float:
    """Return the ratio of the medians, with each miss of the slower family counted as the end of its run."""
    times = times_of(name, count)
    seconds = np.where(np.isfinite(times.seconds), times.seconds, times.missed_until_s)
    return float(np.divide(median(seconds), median(times_of(leader, count).seconds)))
