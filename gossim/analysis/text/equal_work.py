"""What a comparison of final scores needs if the runs differ in length: their durations, and a score at equal time."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator

from ...formatting import format_ratio, format_score, joined_names
from ...scenario.scenario import Scenario
from ..comparisons.pair import Durations, Pair
from ..comparisons.paired_tasks import RunComparison
from ..measures.censored import median
from ..measures.durations import are_unequal, probes_from

OMITTED_AVERAGE = "The durations omit the final average of the workers' models"


def about_durations(scenario: Scenario, durations: Durations, show: Callable[[str], str] = str) -> str:
    """Return a sentence that compares two durations. `show` formats the names of the arms."""
    times = " against ".join(map(scenario.format_time, (durations.longer_s, durations.shorter_s)))
    factor = format_ratio(durations.ratio)
    return f"{show(durations.longer)} takes {factor}× as long as {show(durations.shorter)} ({times})."


def about_equal_time(comparison: RunComparison, pair: Pair, show: Callable[[str], str] = str) -> Iterator[str]:
    """Give both scores at the end of the shorter runs, if the longer runs end at the better score."""
    durations = pair.durations
    if durations is None or durations.longer != pair.winner or pair.winner_median == pair.loser_median:
        return
    finals, _ = comparison.paired(pair.winner, pair.loser)
    probes = probes_from(comparison.results, pair.winner, finals, pair.measure, durations.shorter_s)
    if probes is None:
        return
    score = comparison.sign(pair.measure) * median(comparison.signed(probes, pair.measure))
    if not math.isfinite(score):
        return

    format_time = comparison.scenario.format_time
    probe_s = float(probes["time_s"].median())
    lateness = f" (at {format_time(probe_s)})" if are_unequal([probe_s, durations.shorter_s]) else ""
    yield (
        f"At {format_time(durations.shorter_s)}, {show(pair.loser)} had {format_score(pair.loser_median)}, "
        f"and {show(pair.winner)} {format_score(score)}{lateness}."
    )


def omitted_averages(
    comparison: RunComparison, arms: Iterable[str], measure: str, show: Callable[[str], str] = str
) -> Iterator[str]:
    """Say if the final average would clearly lengthen the runs of some arms. The longest averages come first."""
    averages_s = {arm: time_s for arm in arms if (time_s := comparison.long_average_s(arm, measure)) is not None}

    finite = [arm for arm, time_s in averages_s.items() if math.isfinite(time_s)]
    finite.sort(key=averages_s.__getitem__, reverse=True)
    if finite:
        times = [f"{comparison.scenario.format_time(averages_s[arm])} to {show(arm)}" for arm in finite]
        yield f"{OMITTED_AVERAGE}, which would add {joined_names(times)}."
    if endless := [show(arm) for arm, time_s in averages_s.items() if time_s == math.inf]:
        yield f"{OMITTED_AVERAGE}, which would never end in {joined_names(endless)}."
    if unknown := [show(arm) for arm, time_s in averages_s.items() if math.isnan(time_s)]:
        yield f"{OMITTED_AVERAGE}, whose time is unknown for {joined_names(unknown)}."
