"""Word what may explain a verdict: the two factors of a speedup, and where an arm's time went."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping, Sequence

from ...base.formatting import format_ratio, format_share, format_workers, joined, round_significant
from ...scenario.arm import Arm
from ..comparisons.caveats import slowdown_of_single
from ..comparisons.pair import Pair
from ..comparisons.paired_tasks import PairedTasks
from ..comparisons.speedups import notable_speedup, visible_charge_s
from ..measures.records import StepTimes
from ..measures.slow_workers import ROUNDING
from ..measures.time_use import MANY_STEPS, NOTABLE_SHARE

NO_FACTOR = 0.02
"""A factor of a speedup does not differ from 1 if it is this close."""

ACTIVITY_WORDS = {"sending": "in all-reduce"}
"""The time in a collective includes any stall, in which nothing is sent."""


def describe_shares(shares: Mapping[str, float]) -> str:
    """Describe the shares of at least 1%, largest first, as in `62% of the time waiting and 38% computing`."""
    largest, *others = sorted(shares, key=lambda activity: -shares[activity])
    words = {activity: ACTIVITY_WORDS.get(activity, activity) for activity in shares}
    parts = [f"{format_share(shares[largest])} of the time {words[largest]}"]
    parts += [f"{format_share(shares[each])} {words[each]}" for each in others if shares[each] >= 0.01]
    return joined(parts)


def where_time_went(tasks: PairedTasks, name: str, show: Callable[[str], str] = str) -> Iterator[str]:
    """Say how an arm's workers spent their time, and which of them were slow while others waited.

    `show` formats the arm's name.
    """
    diagnostics = tasks.diagnostics[name]
    shares = diagnostics.time_shares
    computing = diagnostics.computing_share
    if math.isnan(computing):
        return

    if shares and abs(shares["computing"] - computing) < NOTABLE_SHARE:
        text = f"{show(name)} spends {describe_shares(shares)}"
        waiting = shares["waiting"]
    else:  # the whole run is not typical of the part that counts, and probes record only these two shares
        waiting = 1 - computing
        shares = {"computing": computing, "not computing": waiting}
        text = f"Until the target, {show(name)} spends {describe_shares(shares)}"

    arm = tasks.scenario.arms[name]
    if arm.algorithm.training_at_once(arm.workers) < arm.workers:
        text += f", with only some of its {arm.workers:,} workers training at a time"
    yield f"{text}."

    # The time of discarded gradients belongs to no step.
    if waiting >= NOTABLE_SHARE and diagnostics.step_times.slow_factors and not diagnostics.discards_updates:
        yield _about_slow_workers(arm, diagnostics.step_times)


def _about_slow_workers(arm: Arm, times: StepTimes) -> str:
    slow = times.slow_factors
    workers = format_workers(slow, "slowest")
    verb = "takes" if len(slow) == 1 else "take"
    longer = _as_long([min(slow.values()), max(slow.values())], [times], " per step")

    reference = "the fast worker" if len(slow) == arm.workers - 1 else "the fast workers"
    rules = arm.compute.stragglers
    is_constant = rules and all(rule.profile(0).is_constant for rule in rules)
    qualifier = "" if is_constant else ", on average"
    return f"{workers.capitalize()} {verb} {longer} {reference}{qualifier}."


def slow_single_worker(tasks: PairedTasks, name: str, other: str, show: Callable[[str], str] = str) -> Iterator[str]:
    """Say so if an arm has one worker, and that is slower than the fast workers of the `other` arm."""
    if slowdown := slowdown_of_single(tasks, name, other):
        longer = _as_long([slowdown], [tasks.diagnostics[arm].step_times for arm in (name, other)])
        yield f"{show(name)} runs on a slow worker, whose gradients take {longer} those of a fast one in {show(other)}."


def _as_long(factors: Sequence[float], times: Sequence[StepTimes], what: str = "") -> str:
    """Word a ratio of step times, or a range of them, with no more digits than the steps determine."""
    error = max(each.error for each in times)
    if error > 1 / MANY_STEPS:
        return f"longer{what} than"

    noise = sum(each.noise for each in times)
    texts = []
    for factor in factors:
        shown = round_significant(factor, 1)
        if not math.isclose(shown, factor, rel_tol=error + noise + ROUNDING):
            shown = round_significant(factor, 2)
        texts.append(f"{shown:,g}")

    about = "about " if noise else ""
    return f"{about}{' to '.join(dict.fromkeys(texts))}× as long{what} as"


def about_factors(tasks: PairedTasks, pair: Pair, arm: str, subject: str) -> list[str]:
    """Return sentences on the samples per second and the samples needed of one arm of a pair, their `subject`."""
    speedup = notable_speedup(tasks, pair, arm)
    if speedup is None:
        return []
    if any(abs(factor - 1) < NO_FACTOR for factor in (speedup.throughput_ratio, speedup.samples_ratio)):
        return []  # the other factor is then the speedup itself

    scenario = tasks.scenario
    verb = "processes" if speedup.unit == "samples" else "takes"
    period = "per second" if scenario.time_unit == "s" else "per round of steps"
    throughput = f"{verb} " + _as_many(speedup.throughput_ratio, f"{speedup.unit} {period}")
    if any(visible_charge_s(tasks, pair, name) for name in pair.names):
        throughput += ", counting the time of the final average"

    sentences = []
    if math.isnan(speedup.samples_ratio):
        doubt = ", which alone does not explain the difference" if speedup.exceeds_throughput else ""
        sentences.append(f"{subject} {throughput}{doubt}.")
    else:
        needs = "needs " + _as_many(speedup.samples_ratio, f"{speedup.unit} to reach the target")
        is_trade_off = (speedup.throughput_ratio - 1) * (speedup.samples_ratio - 1) > 0
        conjunction = "but" if is_trade_off else "and"
        sentences.append(f"{subject} {throughput}, {conjunction} {needs}.")

    problems = (scenario.arms[name].problem for name in pair.names)
    if speedup.unit != "samples" and any(problem and problem.data for problem in problems):
        sentences.append("The samples of these arms cannot be counted.")
    return sentences


def _format_near_one(factor: float) -> str:
    return f"{factor:.2f}" if 0.9 < factor < 1.1 else format_ratio(factor)


def _as_many(factor: float, things: str) -> str:
    """Format a ratio of two counts, and say in words that a factor below 1 means fewer."""
    shown = _format_near_one(factor)
    if factor < 1:
        return f"fewer {things} ({shown}× as many)"
    return f"{shown}× as many {things}"
