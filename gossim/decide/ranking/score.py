"""The result of one entrant on one benchmark, and the order of such results."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from ...analysis.significance import Standing, Times, median, standings
from ...analysis.summary import TIME_TO_MODEL
from ...analysis.target import missed_until_s
from ...scenario.overrides import Sections
from ...settings import Target

AT_TARGET = ("time_s", "gradient_steps", "bytes_sent")
"""The columns of `probes` whose values at the target a score holds."""

BYTES_TO_MODEL = "bytes_to_model"

LEADERS = 10
"""Under the rules of gossim 0.3, the number of leading entrants of a benchmark whose tuning is repeated."""

SCREENING = "screening"
SCORE = "score"
RETUNED = "retuned"
KEYS = (SCREENING, SCORE, RETUNED)
"""The results that an entry can have: from the screening, from the full search, and from a repeated search."""

FINAL_LOSS = "final_loss"


class Score(NamedTuple):
    """The result of one entrant on one benchmark.

    Attributes:
        scenario: The scenario that ran on the held-out seeds.
        spent: For each of `AT_TARGET`, its value by seed, or NaN where the target was missed. Likewise for the time and
            the bytes with the final average, except under the rules of gossim 0.2. Empty if the entrant cannot run.
            A screening has only the `time_s` and the `FINAL_LOSS` of its best trial, on validation data.
        curves: For each seed, the probe times and the values of the target's metric.
        notes: The reason why the entrant cannot run, or the warnings and errors of its runs.
        trials: The values that were tried, by dotted key, in the order of the search.
        chosen: The best of these.
    """

    scenario: Sections
    spent: dict[str, list[float]]
    curves: list[list[list[float]]]
    notes: list[str]
    trials: Sequence[Sections] = ()
    chosen: Sections | None = None

    @property
    def times_s(self) -> list[float]:
        """The times by which the entrant is ranked."""
        return self.spent.get(TIME_TO_MODEL) or self.spent["time_s"]

    @property
    def sizes_bytes(self) -> list[float]:
        """The bytes sent in `times_s`."""
        return self.spent.get(BYTES_TO_MODEL) or self.spent["bytes_sent"]

    def times(self) -> Times:
        """Return the times by which the entrant is compared with others."""
        every_s = float(self.scenario["probe"]["every_s"])
        target = Target(**self.scenario["target"])
        return Times(self.times_s, every_s, float(missed_until_s(self._end_of_misses_s(), target, every_s)))

    def _end_of_misses_s(self) -> float:
        """Return the time at which the runs that missed the target ended; infinite if there are none."""
        missed = np.isnan(self.spent["time_s"])
        if not missed.any():
            return math.inf
        until = self.scenario["until"]
        limit_s = float(until.get("time_s") or math.inf)
        if until.keys() == {"time_s"}:
            return limit_s
        # The score does not say which runs diverged. Those that did not ended at a limit, which is the latest end.
        ends_s = [curve[0][-1] for curve, is_miss in zip(self.curves, missed, strict=False) if is_miss and curve]
        return max(ends_s, default=limit_s)


Scores = Mapping[str, Score]
"""The scores on one benchmark, by entrant."""

Stored = Mapping[str, Mapping[str, Scores]]
"""All results of a ranking, by their key in `KEYS`, benchmark and entrant."""


def order(scores: Scores) -> list[Standing]:
    """Return the entrants that can run, by their median time. Each is compared with the first."""
    return standings({name: score.times() for name, score in scores.items() if score.spent})


def screening_key(screening: Score) -> tuple[float, float]:
    """Return the sort key of a screening: its time to the target, and then the final loss if it missed."""
    time_s = median(screening.spent["time_s"])
    return time_s, screening.spent[FINAL_LOSS][0] if time_s == math.inf else 0.0


def screening_order(screenings: Scores) -> list[str]:
    """Return the entrants that can run, the best in the screening first. Ties are in alphabetical order."""
    names = sorted(name for name, screening in screenings.items() if screening.spent)
    return sorted(names, key=lambda name: screening_key(screenings[name]))
