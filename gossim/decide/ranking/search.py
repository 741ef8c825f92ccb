"""The search of one entrant's values: a coarse screening, and a full search that continues from its choice.

Both change one parameter at a time, and move along its values while that helps. Each value gets three learning rates,
because runs that differ only in their rate share a clock.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any, NamedTuple

from ...formatting import round_significant
from ...runner.tuning.widening import MAX_ROUNDS, beyond
from ...scenario.overrides import LEARNING_RATE, Sections
from .score import FINAL_LOSS, Score
from .trials import Trials, evaluate, rejection, with_values

SCREENING_RATE_STEP = 2.0
RATE_STEP = 1.4
"""The factor between neighbouring learning rates."""

SCREENING_SHARE = 0.5
"""The time limit of the screening, relative to that of the benchmark."""

EXTENSIONS = 4
"""The number of values by which a list of numbers is continued at each end."""

MOMENTUM = "optimizer.momentum"


class Axis(NamedTuple):
    """The values of one parameter in order, each by dotted key, and the index of the one at which the search starts."""

    points: list[Sections]
    start: int

    @classmethod
    def of(cls, key: str, values: Sequence[Any]) -> Axis:
        """Return the axis that starts at the middle of these values."""
        return cls([{key: value} for value in values], len(values) // 2)

    @classmethod
    def extended(cls, key: str, values: Sequence[Any]) -> Axis:
        """Like `of`, but numbers are sorted and continued at both ends. A single number continues by doubling."""
        if not all(type(value) in (int, float) for value in values):
            return cls.of(key, values)
        ladder = sorted(values)
        middle = ladder[len(ladder) // 2]
        if len(ladder) == 1:
            ladder.append(2 * middle)
        for end in (max, min):
            for _ in range(EXTENSIONS):
                further = beyond(ladder, end(ladder))
                if further is not None and further > 0:
                    ladder = sorted([*ladder, further])
        return cls([{key: value} for value in ladder], ladder.index(middle))


class Grid(NamedTuple):
    """What is tuned for one entrant.

    Attributes:
        rate: The first learning rate. If the search tries a momentum β in the optimizer, it is multiplied by 1 − β.
        screened: The axes of both the screening and the full search.
        others: The axes that only the full search moves along.
    """

    rate: float
    screened: list[Axis]
    others: list[Axis]


def screen(data: Sections, grid: Grid, seed: int) -> Score:
    """Tune the only arm of a valid scenario coarsely, and return the result of its best trial."""
    until = data["until"] | {"time_s": SCREENING_SHARE * data["until"]["time_s"]}
    point: Sections = {}
    for axis in (*grid.screened, *grid.others):
        candidates = [axis.points[axis.start], *axis.points]
        point |= next((each for each in candidates if not rejection(data, point | each)), {})
    search = _Search(Trials(data | {"until": until}, range(seed, seed + 1)), point, grid.rate, SCREENING_RATE_STEP)
    chosen = search.run(grid.screened)
    trials = search.trials
    if chosen is None or trials.best is None:
        return Score(data, {}, [], [trials.failure()], trials.tried)
    misses, time_s, loss = trials.best
    spent = {"time_s": [math.nan if misses else time_s], FINAL_LOSS: [loss if misses else math.nan]}
    return Score(trials.data, spent, [], [], trials.tried, chosen)


def tuned_score(data: Sections, grid: Grid, trial_seeds: range, start: Sections) -> Score:
    """Tune the only arm of a valid scenario in full, and evaluate it on the scenario's seeds.

    Args:
        data: The scenario.
        grid: What to tune.
        trial_seeds: The seeds of the trials.
        start: The values that the screening chose.
    """
    ((name, arm),) = data["arms"].items()
    point = {key: value for key, value in start.items() if key != LEARNING_RATE}
    search = _Search(Trials(data, trial_seeds), point, start[LEARNING_RATE] / _shrink(point), RATE_STEP)
    chosen = search.run([*grid.screened, *grid.others])
    trials = search.trials
    if chosen is None:
        return Score(data, {}, [], [trials.failure()], trials.tried)
    score = evaluate(data | {"arms": {name: with_values(arm, chosen)}})
    return score._replace(notes=[*search.notes, *trials.notes(), *score.notes], trials=trials.tried, chosen=chosen)


def _shrink(point: Sections) -> float:
    """Return the factor on the learning rate that makes up for the longer steps with momentum."""
    return float(1 - point.get(MOMENTUM, 0))


class _Search:
    """A search that starts at a point and a rate.

    Attributes:
        point: The best values so far, without the learning rate.
        power: The best learning rate so far is `rate` · `step` ** `power`, before `_shrink`.
        notes: Doubts about the choice.
    """

    def __init__(self, trials: Trials, point: Sections, rate: float, step: float):
        self.trials = trials
        self.point = point
        self.rate = rate
        self.step = step
        self.power = 0
        self.notes: list[str] = []

    def run(self, axes: Sequence[Axis]) -> Sections | None:
        """Return the best values, or None if every trial has diverged or failed."""
        for axis in axes or [Axis([], 0)]:
            self._move_along(axis)
            if self.trials.best is None:
                return None
        return self._values(self.point, self.power)

    def _move_along(self, axis: Axis) -> None:
        """Try the neighbours of the best value and of the best rate, until all of them are worse."""
        for _ in range(1 + MAX_ROUNDS):
            places = self._untried(axis)
            if not places:
                return
            winner = self.trials.race([self._values(*place) for place in places])
            if winner is not None:
                self.point, self.power = places[winner]
            elif self.trials.best is None and not self.trials.error:  # all have diverged
                self.power -= 3
        if self._untried(axis):
            self.notes = [f"The search ended after {MAX_ROUNDS} moves, while its result was still improving."]

    def _untried(self, axis: Axis) -> list[tuple[Sections, int]]:
        """Return the next trials. The best values so far come first, because the first wins a tie."""
        powers = [self.power, self.power - 1, self.power + 1]
        places = [(self.point, power) for power in powers]
        places = [place for place in places if self._values(*place) not in self.trials.tried]
        if len(places) == 1:  # the best rate lies at an edge, and a second one beyond it costs little
            _, power = places[0]
            places.append((self.point, 2 * power - self.power))
        for point in self._neighbours(axis):
            if not any(point.items() <= values.items() for values in self.trials.tried):
                places += [(point, power) for power in powers]
        return places

    def _neighbours(self, axis: Axis) -> list[Sections]:
        """Return the nearest valid points on both sides of the best one."""
        index = next((index for index, each in enumerate(axis.points) if each.items() <= self.point.items()), None)
        if index is None:
            return []
        neighbours = []
        for side in (reversed(axis.points[:index]), axis.points[index + 1 :]):
            points = (self.point | each for each in side)
            nearest = next((point for point in points if not rejection(self.trials.data, point)), None)
            if nearest is not None:
                neighbours.append(nearest)
        return neighbours

    def _values(self, point: Sections, power: int) -> Sections:
        return point | {LEARNING_RATE: round_significant(self.rate * self.step**power * _shrink(point), 3)}
