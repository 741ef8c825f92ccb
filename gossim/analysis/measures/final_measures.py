"""Choose the measure by which arms are compared at the end of their runs. Every output uses this choice."""

from __future__ import annotations

import pandas as pd

from ...problems.scoring.metrics import SUBOPTIMALITY
from ...scenario.scenario import Scenario
from ...timing.settings.measure_names import MEAN_DISTANCE
from .averaging import AVERAGING_TIME, BIAS
from .mixing_weights import ALPHA_COLUMNS
from .optional_measures import GRADIENT_STALENESS, MESSAGE_STALENESS
from .recovery import RECOVERY_TIME
from .sampled_distance import DISTANCE
from .summary import SPENT
from .target import is_higher_better
from .throughput import THROUGHPUT, THROUGHPUTS, USEFUL_THROUGHPUT, WORK_RATES

RATES = ("goodput", *THROUGHPUTS)
"""The measures of a timing-only run. Unlike a final score, they do not depend on how long it lasts."""


SPENT_TO_TARGET = {name: column for column, names in SPENT.items() for name in names}
"""For each measure of what is spent until the target, the column of `probes` that counts it."""

TO_TARGET = (*SPENT_TO_TARGET, AVERAGING_TIME)
"""The measures that a task lacks if it misses the target, or the accuracy of the averaging time."""

OF_WHOLE_RUN = (
    *RATES,
    MEAN_DISTANCE,
    *ALPHA_COLUMNS,
    GRADIENT_STALENESS,
    MESSAGE_STALENESS,
    "idle_share",
    "time_s",
    RECOVERY_TIME,
)
"""The measures that describe a whole run, and not its last probe."""

DISTANCES = (MEAN_DISTANCE, DISTANCE, "consensus_variance")


def final_measures(scenario: Scenario, table: pd.DataFrame, with_target: bool = True) -> list[str]:
    """Return the columns of `table` that can compare arms, in order of preference.

    The target's measure precedes the other scores. Without scores, the disagreement decides, or else the throughput.
    """
    wanted = [scenario.target.measure] if scenario.target and with_target else []
    exact = [SUBOPTIMALITY] if scenario.has_suboptimality else []
    metrics = [name for name, measure in scenario.measured.items() if measure.better]
    scores = [*wanted, *exact, "test_loss", "train_loss", "test_accuracy", *metrics]

    # If a run has no record of the steps that restarts have undone, only its goodput omits them.
    goodput = ["goodput"] if scenario.has_restarts else []
    throughputs = [*WORK_RATES, USEFUL_THROUGHPUT, *goodput, THROUGHPUT]

    for names in (scores, ["mean_error"], [MEAN_DISTANCE], [DISTANCE], throughputs):
        if recorded := [name for name in dict.fromkeys(names) if name in table and table[name].count()]:
            return recorded
    return []


def sign_of(scenario: Scenario, measure: str) -> int:
    """Return 1 if lower values of a measure are better, and −1 otherwise."""
    return -1 if is_higher_better(scenario, measure) or measure in RATES else 1


def is_accuracy(scenario: Scenario, measure: str) -> bool:
    """Return whether a measure is a share of correct samples, whose differences are shown in percentage points."""
    return measure.endswith("_accuracy") and measure not in scenario.custom_measures


def has_better_side(scenario: Scenario, measure: str) -> bool:
    """Return whether a measure is a score, an error or a speed. Other measures are only higher or lower."""
    if scenario.target and measure == scenario.target.measure:
        return True
    if known := scenario._measure_behind(measure):
        return bool(known.better)
    return measure in (*TO_TARGET, *RATES, "mean_error", BIAS, RECOVERY_TIME)
