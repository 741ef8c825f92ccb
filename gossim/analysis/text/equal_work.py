"""What a comparison of final scores needs if the runs differ in length: their durations, and a score at equal time."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator

from ...base.formatting import counted, format_ratio, format_score, joined_names
from ...scenario.scenario import Scenario
from ..comparisons.equal_work import score_at_equal_time
from ..comparisons.pair import Durations, Pair
from ..comparisons.paired_tasks import PairedTasks
from ..measures.durations import WorkLimit, are_unequal

OMITTED_AVERAGE = "The durations omit the final average of the workers' models"


def about_durations(scenario: Scenario, durations: Durations, show: Callable[[str], str] = str) -> str:
    """Return a sentence that compares two durations. `show` formats the names of the arms."""
    times = " against ".join(map(scenario.format_time, (durations.longer_s, durations.shorter_s)))
    factor = format_ratio(durations.ratio)
    return f"{show(durations.longer)} takes {factor}× as long as {show(durations.shorter)} ({times})."


def about_equal_time(tasks: PairedTasks, pair: Pair, show: Callable[[str], str] = str) -> Iterator[str]:
    """Give both scores at the end of the shorter runs, if the longer runs end at the better score."""
    earlier = score_at_equal_time(tasks, pair)
    if earlier is None or pair.durations is None:
        return

    format_time = tasks.scenario.format_time
    end_s = pair.durations.shorter_s
    lateness = f" (at {format_time(earlier.time_s)})" if are_unequal([earlier.time_s, end_s]) else ""
    yield (
        f"At {format_time(end_s)}, {show(pair.loser)} had {format_score(pair.loser_median)}, "
        f"and {show(pair.winner)} {format_score(earlier.score)}{lateness}."
    )


def work_words(limit: WorkLimit) -> str:
    if limit.key == "epochs":
        return "1 epoch" if limit.amount == 1 else f"{limit.amount:g} epochs"
    if limit.key == "steps":
        return f"{counted(limit.amount, 'step')} per worker"
    return counted(limit.amount, "gradient step")


def omitted_averages(tasks: PairedTasks, arms: Iterable[str], show: Callable[[str], str] = str) -> Iterator[str]:
    """Say if the final average would clearly lengthen the runs of some arms. The longest averages come first."""
    averages_s = {arm: time_s for arm in arms if (time_s := tasks.diagnostics[arm].long_average_s) is not None}

    finite = [arm for arm, time_s in averages_s.items() if math.isfinite(time_s)]
    finite.sort(key=averages_s.__getitem__, reverse=True)
    if finite:
        times = [f"{tasks.scenario.format_time(averages_s[arm])} to {show(arm)}" for arm in finite]
        yield f"{OMITTED_AVERAGE}, which would add {joined_names(times)}."
    if endless := [show(arm) for arm, time_s in averages_s.items() if time_s == math.inf]:
        yield f"{OMITTED_AVERAGE}, which would never end in {joined_names(endless)}."
    if unknown := [show(arm) for arm, time_s in averages_s.items() if math.isnan(time_s)]:
        yield f"{OMITTED_AVERAGE}, whose time is unknown for {joined_names(unknown)}."
