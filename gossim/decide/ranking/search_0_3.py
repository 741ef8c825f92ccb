"""The search of a ranking that gossim 0.3 started: tune one entrant, and evaluate its best values.

The search tries the values of the main parameter at the middle momentum, and then the other momenta at the best of
these. Each point has a grid of learning rates, because runs that differ only in their rate share a clock.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from ...formatting import round_significant
from ...runner.tuning.widening import MAX_ROUNDS, beyond, edge
from ...scenario.overrides import LEARNING_RATE, Sections
from .score import Score
from .trials import Trials, evaluate, rejection, with_values

TRIALS = 30
"""Every entrant's trials before any widening. One with fewer parameters has more learning rates at each point."""

RATE_STEP = 1.5
"""The factor by which a grid of learning rates is widened."""

RATE_STEPS = 2.5
"""The learning rates at a point extend this many factors of `RATE_STEP` to either side of their centre."""


class Grid(NamedTuple):
    """What is tuned for one entrant.

    Attributes:
        rate: The centre of the first learning rates.
        main: The values of the main parameter by its dotted key, or nothing. Numbers are widened like the rates.
        momentum: The values of the momentum by its dotted key, or nothing.
        is_heavy_ball: Whether a momentum β lengthens the steps. The rates are then multiplied by 1 − β.
    """

    rate: float
    main: dict[str, list[Any]]
    momentum: dict[str, list[float]]
    is_heavy_ball: bool


def tuned_score(data: Sections, grid: Grid, trial_seeds: range, known: Score | None = None) -> Score:
    """Tune the only arm of a valid scenario, and evaluate it.

    Args:
        data: The scenario, with the held-out seeds.
        grid: What to tune.
        trial_seeds: The seeds of the trials.
        known: An earlier score of this scenario. Its runs are reused if the same values are chosen.
    """
    ((name, arm),) = data["arms"].items()
    tuning = _Tuning(data, grid, trial_seeds)
    chosen = tuning.run()
    if chosen is None:
        return Score(data, {}, [], [tuning.trials.failure()], tuning.trials.tried)
    data = data | {"arms": {name: with_values(arm, chosen)}}
    if known and known.scenario == data:
        return known._replace(trials=tuning.trials.tried)
    score = evaluate(data)
    return score._replace(notes=[*tuning.notes, *score.notes], trials=tuning.trials.tried, chosen=chosen)


def _factors(centre: float, count: int) -> list[float]:
    return [centre * RATE_STEP**power for power in np.linspace(-RATE_STEPS, RATE_STEPS, count).tolist()]


class _Best(NamedTuple):
    """The best trial so far: its point, and its learning rate relative to the centre of the grid."""

    point: Sections
    factor: float


class _Tuning:
    """The search of one grid.

    Attributes:
        notes: Doubts about the choice.
    """

    def __init__(self, data: Sections, grid: Grid, seeds: range):
        self.data = data
        self.grid = grid
        self.trials = Trials(data, seeds)
        self.notes: list[str] = []
        self.best: _Best | None = None

    def run(self) -> Sections | None:
        """Return the best values, or None if every trial has diverged or failed."""
        mains = self._points(self.grid.main)
        momenta = self._points(self.grid.momentum)
        middle = momenta.pop(len(momenta) // 2)
        count = TRIALS // (len(mains) + len(momenta))
        main_key = next(iter(self.grid.main), None)
        self._search([main | middle for main in mains], _factors(1, count), main_key)
        if self.best is None:
            return None
        if momenta:
            remaining = TRIALS - count * len(mains)
            factors = _factors(self.best.factor, remaining // len(momenta))
            self._search([self.best.point | momentum for momentum in momenta], factors, None)
        self.notes += self.trials.notes()
        return self._values(self.best.point, self.best.factor)

    def _points(self, axis: Mapping[str, Sequence[Any]]) -> list[Sections]:
        """Return the values of a parameter that the benchmark allows, or one empty point if there are none."""
        points = [{key: value} for key, values in axis.items() for value in values]
        return [point for point in points if not rejection(self.data, point)] or [{}]

    def _values(self, point: Sections, factor: float) -> Sections:
        shrink = 1
        if self.grid.is_heavy_ball:
            shrink -= sum(point.get(key, 0) for key in self.grid.momentum)
        return point | {LEARNING_RATE: round_significant(self.grid.rate * factor * shrink, 3)}

    def _search(self, points: list[Sections], factors: list[float], key: str | None) -> None:
        """Try each point with each factor. Widen the factors, and the values of `key`, while the best is at an edge."""
        for _ in range(1 + MAX_ROUNDS):
            centre = math.sqrt(min(factors) * max(factors))  # first, because it stops the others soonest, and wins ties
            by_distance = sorted(factors, key=lambda factor: round(abs(math.log(factor / centre)), 9))
            self._race([(point, factor) for factor in by_distance for point in points])
            if self.best is None and not self.trials.error:  # all have diverged
                factors.append(min(factors) / RATE_STEP**RATE_STEPS)
            elif self.best is None or self.best.point not in points:
                return
            elif side := edge(factors, self.best.factor):
                factors.append(self.best.factor * (RATE_STEP if side == "highest" else 1 / RATE_STEP))
            elif further := self._beyond(points, key):
                points.append(further)
            else:
                return
        self.notes.append(f"The best value was still at an edge of the grid after it was widened {MAX_ROUNDS} times.")

    def _beyond(self, points: Sequence[Sections], key: str | None) -> Sections | None:
        """Return the next point if the best value of `key` lies at an edge, and the benchmark allows a further one."""
        if self.best is None or key is None or key not in self.best.point:
            return None
        value = beyond([point[key] for point in points], self.best.point[key])
        if value is None or rejection(self.data, {key: value}):
            return None
        return self.best.point | {key: value}

    def _race(self, places: Sequence[tuple[Sections, float]]) -> None:
        """Run those of these points and factors that have not been tried, and update the best."""
        winner = self.trials.race([self._values(*place) for place in places])
        if winner is not None:
            self.best = _Best(*places[winner])
