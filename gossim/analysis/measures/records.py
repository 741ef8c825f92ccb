"""The data of a sweep: its points and its result table."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import pandas as pd

from ...scenario.scenario import Scenario
from ...scenario.sweep import Sweep
from ...tables.run_data import Origin, origins_of_one


class Weights(NamedTuple):
    """The mixing weights of an arm.

    Attributes:
        total: The median of Σα at the end.
        is_lost: Whether weight was lost in some seed.
        error: The largest difference between 1 and the sum of Σα and the lost weight.
        in_flight: The weight in unmerged messages, on average over time and seeds.
    """

    total: float
    is_lost: bool
    error: float
    in_flight: float


class Floor(NamedTuple):
    """How close an error of plain averaging is to the level at which rounding keeps it from falling.

    Attributes:
        bound: The largest error that rounding may explain.
        is_reached: Whether the error is below `bound` and has stopped falling, in most seeds.
        level: The first power of ten above `bound`.
        time_s: The median time at which the error fell to `level`, which may be infinite.
    """

    bound: float
    is_reached: bool
    level: float
    time_s: float


class Conduct(NamedTuple):
    """What a comparison needs to know about an arm, besides the final values of its tasks.

    Attributes:
        untrained: The words that say that it learned nothing or collapsed, or an empty string.
        findings: The texts of its diagnosis, by kind.
        is_exact: Whether it has used no random number, so that all seeds give the same result.
        stopped_at_target: Whether `until.target` ended a task.
        steps_with_means: Whether its workers took all their steps with the mean of an all-reduce.
        abandons_steps: Whether a late worker abandoned a gradient, in a group that does not state `stop`.
        relies_on_detector: Whether only the failure detector kept it from waiting for workers that were down.
        has_output: Whether a server's model or the algorithm's output is scored, instead of the mean model.
        has_long_average: Whether a final average would clearly lengthen its runs. Only a sweep sets this.
        time_shares: The share of each activity in the time of its workers.
        weights: Its mixing weights, if it has any.
        floors: In plain averaging, the floor of each error.
    """

    untrained: str = ""
    findings: Mapping[str, str] = {}
    is_exact: bool = False
    stopped_at_target: bool = False
    steps_with_means: bool = False
    abandons_steps: bool = False
    relies_on_detector: bool = False
    has_output: bool = False
    has_long_average: bool = False
    time_shares: Mapping[str, float] = {}
    weights: Weights | None = None
    floors: Mapping[str, Floor] = {}


@dataclass(frozen=True, eq=False)
class SweepData:
    """The data of a sweep.

    Attributes:
        sweep: The swept keys and the points.
        table: One row per point, arm and seed. The columns are the swept keys, `arm`, `seed`, `status` (`complete`,
            `diverged` or `failed`), and those of `gossim.analysis.summary.per_seed` at the last probe.
        errors: The error message of each failed point, by the `name` of the point.
        conduct: What was observed of each arm of a finished point, by the `name` of the point and by arm.
        warnings: The warnings about the scenario that only its runs could give.
    """

    sweep: Sweep
    table: pd.DataFrame
    errors: Mapping[str, str]
    conduct: Mapping[str, Mapping[str, Conduct]] = field(default_factory=dict)
    warnings: Sequence[str] = ()

    @property
    def scenario(self) -> Scenario:
        """The scenario of the first point, which provides the arms, the title and the target."""
        return self.sweep.scenario

    @property
    def origins(self) -> dict[str, Origin]:
        """The origin of each arm. All arms come from run 0 and keep their names."""
        return origins_of_one(self.scenario)

    @property
    def whole_scenario(self) -> Scenario:
        """The scenario with all arms of `origins`."""
        return self.scenario
