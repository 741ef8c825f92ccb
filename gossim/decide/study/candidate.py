"""One arm in one cell, and the steps from its screening to its evaluation on fresh seeds."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ...errors import InputError, RunError, located_error
from ...process.signals import raise_if_interrupted
from ...scenario.overrides import ScenarioDict
from .axes import Grid
from .score import SCORE, SCREENING, TUNING, Score
from .search import screen, tune
from .trials import Trials, evaluate, with_values


class Candidate(NamedTuple):
    """How an arm is tuned and evaluated in a cell.

    Attributes:
        data: The scenario with only this arm. Its seeds are those of the evaluation.
        grid: What to tune, or None if the arm cannot run in this cell.
        first_trial_seed: The seed of the screening. Those of the full search follow it.
        trial_seeds: The number of seeds of the full search.
        screening_share: The time limit of the screening, relative to that of the scenario.
        notes: What its evaluation adds to its notes, or why it cannot run.
    """

    data: ScenarioDict
    grid: Grid | None
    first_trial_seed: int = 0
    trial_seeds: int = 1
    screening_share: float = 1.0
    notes: Sequence[str] = ()

    def results(self, key: str, stored: Mapping[str, Score], limits: bool) -> dict[str, Score]:
        """Return the `stored` results with the result `key`, and those that it builds on.

        A failure of the user's code becomes a result with an explanatory note.
        """
        results = dict(stored)
        try:
            self._add(key, results, limits)
        except (InputError, RunError, OSError, MemoryError):  # problems with the machine or the request, not the arm
            raise
        except Exception as error:  # a user's code may raise anything
            raise_if_interrupted(error)
            results[key] = Score(self.data, {}, [], [located_error(error)])
        return results

    def _add(self, key: str, results: dict[str, Score], limits: bool) -> None:
        if self.grid is None:
            results[key] = Score(self.data, {}, [], list(self.notes))
            return
        first = self.first_trial_seed
        if SCREENING not in results:
            results[SCREENING] = screen(Trials(self._screened(), range(first, first + 1), limits), self.grid)
        if key != SCREENING and TUNING not in results:
            screening = results[SCREENING]
            trials = Trials(self.data, range(first + 1, first + 1 + self.trial_seeds), limits)
            results[TUNING] = screening if screening.chosen is None else tune(trials, self.grid, screening.chosen)
        if key == SCORE:
            results[SCORE] = self._evaluation(results[TUNING], results.get(SCORE), limits)

    def _screened(self) -> ScenarioDict:
        if self.screening_share == 1:
            return self.data
        until = self.data["until"]
        return self.data | {"until": until | {"time_s": self.screening_share * until["time_s"]}}

    def _evaluation(self, tuning: Score, earlier: Score | None, limits: bool) -> Score:
        """Run the chosen values on those seeds of the scenario that an `earlier` evaluation lacks."""
        if tuning.chosen is None:
            return tuning._replace(scenario=self.data)
        ((name, arm),) = self.data["arms"].items()
        data = self.data | {"arms": {name: with_values(arm, tuning.chosen)}}
        before = earlier or Score(data, {}, [], [])
        done = len(before.curves)
        added = evaluate(data | {"seed": data.get("seed", 0) + done, "repeats": data["repeats"] - done}, limits)
        spent = {column: [*before.spent.get(column, ()), *values] for column, values in added.spent.items()}
        notes = dict.fromkeys([*tuning.notes, *before.notes, *added.notes, *self.notes])
        return Score(data, spent, [*before.curves, *added.curves], list(notes), tuning.trials, tuning.chosen)
