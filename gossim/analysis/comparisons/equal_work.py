"""Compare final scores whose runs differ in length: the work that they share, and the scores at an equal time."""

from __future__ import annotations

import math
from typing import NamedTuple

from ..measures.censored import median
from ..measures.durations import WorkLimit, are_unequal, needs_durations, work_done
from .pair import Durations, Pair, compare_pair
from .paired_tasks import PairedTasks
from .ranked_arms import ArmResult, RankedArms


class EarlierScore(NamedTuple):
    """The median `score` of an arm at the probes around `time_s`."""

    score: float
    time_s: float


def equal_work(block: RankedArms, pair: Pair) -> WorkLimit | None:
    """Return the work that both arms of a pair have done, or None if it differs."""
    limits = {work_done(block.scenario.arms[name], block.rows(name)["time_s"].max()) for name in pair.names}
    amounts = list(block.samples(pair.names).values()) or [block.median(name, "gradient_steps") for name in pair.names]
    is_equal = len(limits) == 1 and not are_unequal(amounts) and not block.tasks.has_stopped_tasks
    return limits.pop() if is_equal else None


def score_at_equal_time(tasks: PairedTasks, pair: Pair) -> EarlierScore | None:
    """Return the winner's score at the end of the loser's runs, if these are the shorter ones."""
    durations = pair.durations
    if durations is None or durations.longer != pair.winner or pair.winner_median == pair.loser_median:
        return None

    read_probes = tasks.diagnostics[pair.winner].probes_from
    finals, _ = tasks.paired(pair.winner, pair.loser)
    probes = read_probes(finals, pair.measure, durations.shorter_s) if read_probes else None
    if probes is None:
        return None

    score = tasks.sign(pair.measure) * median(tasks.signed(probes, pair.measure))
    return EarlierScore(score, float(probes["time_s"].median())) if math.isfinite(score) else None


def first_to_end(block: RankedArms, pair: Pair) -> ArmResult | None:
    """Return a further arm that ends its work clearly before both arms of a pair."""
    if not (block.has_unequal_durations and block.order):
        return None
    first = ArmResult(block, min(block.order, key=block.tasks.duration_s))
    earlier_s = min(map(block.tasks.duration_s, pair.names))
    return first if first.duration_s < earlier_s and are_unequal([first.duration_s, earlier_s]) else None


def with_longer_runs(tasks: PairedTasks, arm: str, other: str) -> Durations | None:
    """Return the durations of two arms, if the final score of the first comes from clearly longer runs."""
    measure = tasks.measure(arm, other)
    if measure is None or not needs_durations(tasks.scenario, measure):
        return None
    durations = compare_pair(tasks, arm, other, measure).durations
    return durations if durations and durations.longer == arm else None
