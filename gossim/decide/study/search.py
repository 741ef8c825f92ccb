"""The local search of one arm's values: a coarse screening, and a full search that continues from its choice.

Both change one parameter at a time, and move along its values while that helps. Each value gets three learning rates,
because runs that differ only in their rate share a clock.
"""

from __future__ import annotations

from collections.abc import Sequence

from ...base.formatting import round_significant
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
    point = _starting_point(trials.data, grid)
    result = _Search(trials, point, grid.rate, SCREENING_RATE_STEP).run(grid.screened)
    if grid.borrowed and trials.race([point | grid.borrowed]) is not None:
        return _search_from(trials, point | grid.borrowed, SCREENING_RATE_STEP).run(grid.screened)
    return result


def tune(trials: Trials, grid: Grid, start: ScenarioDict) -> Score:
    """Tune an arm in full, from the values `start` that its screening chose. Returns the result of its best trial."""
    return _search_from(trials, start, RATE_STEP).run([*grid.screened, *grid.others] * grid.passes)


def _starting_point(data: ScenarioDict, grid: Grid) -> ScenarioDict:
    """Return the start of each axis, or its first valid value if the scenario rejects the start."""
    point: ScenarioDict = {}
    for axis in (*grid.screened, *grid.others):
        for values in (axis.points[axis.start], *axis.points):
            if not rejection(data, point | values):
                point |= values
                break
    return point


def _search_from(trials: Trials, start: ScenarioDict, step: float) -> _Search:
    point = {key: value for key, value in start.items() if key != LEARNING_RATE}
    return _Search(trials, point, start[LEARNING_RATE] / _momentum_factor(point), step)


def _momentum_factor(point: ScenarioDict) -> float:
    """Return the factor on the learning rate that makes up for the longer steps with momentum."""
    return float(1 - point.get(MOMENTUM, 0))


def _includes(values: ScenarioDict, subset: ScenarioDict) -> bool:
    return subset.items() <= values.items()


class _Search:
    """A search that starts at a point and a rate.

    Attributes:
        point: The best values so far, without the learning rate.
        power: The best learning rate so far is `rate` · `step` ** `power`, before `_momentum_factor`.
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
                return Score(trials.data, spent={}, curves=[], notes=[trials.failure()], trials=trials.tried)

        chosen = self._values(self.point, self.power)
        return Score(
            scenario=trials.data,
            spent=trials.spent(),
            curves=[],
            notes=[*self.notes, *trials.notes()],
            trials=trials.tried,
            chosen=chosen,
        )

    def _move_along(self, axis: Axis) -> None:
        """Try the neighbours of the best value and of the best rate, until all of them are worse."""
        for _ in range(1 + MAX_ROUNDS):
            untried = self._untried(axis)
            if not untried:
                return
            winner = self.trials.race([self._values(point, power) for point, power in untried])
            if winner is not None:
                self.point, self.power = untried[winner]
            elif self.trials.best is None and not self.trials.error:  # all have diverged
                self.power -= 3

        if self._untried(axis):
            self.notes = [f"The search ended after {MAX_ROUNDS} moves, while its result was still improving."]

    def _untried(self, axis: Axis) -> list[tuple[ScenarioDict, int]]:
        """Return the point and power of each next trial. The best so far come first, because the first wins a tie."""
        powers = [self.power, self.power - 1, self.power + 1]
        untried = [(self.point, power) for power in powers if self._values(self.point, power) not in self.trials.tried]
        if len(untried) == 1:  # the best rate lies at an edge, and a second one beyond it costs little
            _, power = untried[0]
            untried.append((self.point, 2 * power - self.power))

        for point in self._neighbours(axis):
            is_tried = any(_includes(values, point) for values in self.trials.tried)
            if not is_tried:
                untried += [(point, power) for power in powers]
        return untried

    def _neighbours(self, axis: Axis) -> list[ScenarioDict]:
        """Return the nearest valid points on both sides of the best one."""
        matches = [index for index, values in enumerate(axis.points) if _includes(self.point, values)]
        if not matches:
            return []
        current = matches[0]

        neighbours = []
        for side in (reversed(axis.points[:current]), axis.points[current + 1 :]):
            for values in side:
                point = self.point | values
                if not rejection(self.trials.data, point):
                    neighbours.append(point)
                    break
        return neighbours

    def _values(self, point: ScenarioDict, power: int) -> ScenarioDict:
        return point | {LEARNING_RATE: round_significant(self.rate * self.step**power * _momentum_factor(point), 3)}
