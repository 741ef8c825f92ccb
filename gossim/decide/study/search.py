"""The local search of one arm's values: a coarse screening, and a full search that continues from its choice.

Both change one parameter at a time, and move along its values while that helps. Each value gets three learning rates,
because runs that differ only in their rate share a clock.
"""

from __future__ import annotations

from collections.abc import Sequence

from ...formatting import round_significant
from ...runner.tuning.widening import MAX_ROUNDS
from ...scenario.overrides import LEARNING_RATE, ScenarioDict
from .axes import MOMENTUM, Axis, Grid
from .score import Score
from .trials import Trials, rejection

SCREENING_RATE_STEP = 2.0
RATE_STEP = 1.4
"""The factor between neighbouring learning rates."""

SCREENING_RUNS = 6.0
RUNS_PER_TRIAL_SEED = 10.0
RUNS_PER_SEED = 1.2
"""The processor time of a screening, a search and an evaluation, in runs to the time limit."""


def expected_runs(chance: float, trial_seeds: int, seeds: int) -> float:
    """Estimate the work of a candidate that is screened, and that is tuned and evaluated with some `chance`."""
    return SCREENING_RUNS + chance * (RUNS_PER_TRIAL_SEED * trial_seeds + RUNS_PER_SEED * seeds)


def screen(trials: Trials, grid: Grid) -> Score:
    """Tune an arm coarsely, and return the result of its best trial."""
    point: ScenarioDict = {}
    for axis in (*grid.screened, *grid.others):
        candidates = [axis.points[axis.start], *axis.points]
        point |= next((each for each in candidates if not rejection(trials.data, point | each)), {})
    result = _Search(trials, point, grid.rate, SCREENING_RATE_STEP).run(grid.screened)
    if grid.borrowed and trials.race([point | grid.borrowed]) is not None:
        return _search_from(trials, point | grid.borrowed, SCREENING_RATE_STEP).run(grid.screened)
    return result


def tune(trials: Trials, grid: Grid, start: ScenarioDict) -> Score:
    """Tune an arm in full, from the values `start` that its screening chose. Returns the result of its best trial."""
    return _search_from(trials, start, RATE_STEP).run([*grid.screened, *grid.others] * grid.passes)


def _search_from(trials: Trials, start: ScenarioDict, step: float) -> _Search:
    point = {key: value for key, value in start.items() if key != LEARNING_RATE}
    return _Search(trials, point, start[LEARNING_RATE] / _shrink(point), step)


def _shrink(point: ScenarioDict) -> float:
    """Return the factor on the learning rate that makes up for the longer steps with momentum."""
    return float(1 - point.get(MOMENTUM, 0))


class _Search:
    """A search that starts at a point and a rate.

    Attributes:
        point: The best values so far, without the learning rate.
        power: The best learning rate so far is `rate` · `step` ** `power`, before `_shrink`.
        notes: Doubts about the choice.
    """

    def __init__(self, trials: Trials, point: ScenarioDict, rate: float, step: float):
        self.trials = trials
        self.point = point
        self.rate = rate
        self.step = step
        self.power = 0
        self.notes: list[str] = []

    def run(self, axes: Sequence[Axis]) -> Score:
        """Return the result. Nothing is `chosen` if every trial has diverged or failed."""
        trials = self.trials
        for axis in axes or [Axis([], 0)]:
            self._move_along(axis)
            if trials.best is None:
                return Score(trials.data, {}, [], [trials.failure()], trials.tried)
        chosen = self._values(self.point, self.power)
        return Score(trials.data, trials.spent(), [], [*self.notes, *trials.notes()], trials.tried, chosen)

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

    def _untried(self, axis: Axis) -> list[tuple[ScenarioDict, int]]:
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

    def _neighbours(self, axis: Axis) -> list[ScenarioDict]:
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

    def _values(self, point: ScenarioDict, power: int) -> ScenarioDict:
        return point | {LEARNING_RATE: round_significant(self.rate * self.step**power * _shrink(point), 3)}
