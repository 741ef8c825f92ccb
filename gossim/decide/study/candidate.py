"""The three stages of an arm in a study: a coarse search, a full search, and an evaluation on fresh seeds.

A *cell* is one cluster of a map, or one benchmark of a ranking.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ...base.errors import InputError, RunError, located_error
from ...base.process.signals import raise_if_interrupted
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

    def run_up_to(self, stage: str, stored: Mapping[str, Score], limits: bool) -> dict[str, Score]:
        """Run a stage, and the earlier stages whose results are not stored.

        Args:
            stage: `SCREENING`, `TUNING` or `SCORE`.
            stored: The results that exist already, by stage.
            limits: Whether a run that exceeds the limits on time and memory is rejected.

        Returns:
            The stored and the new results, by stage. If the user's code fails, the result of `stage` has the error as
            its note.
        """
        results = dict(stored)
        if self.grid is None:
            results[stage] = _without_runs(self.data, self.notes)
            return results

        try:
            if SCREENING not in results:
                results[SCREENING] = self._screen(self.grid, limits)
            if stage != SCREENING and TUNING not in results:
                results[TUNING] = self._tune(self.grid, results[SCREENING], limits)
            if stage == SCORE:
                results[SCORE] = self._evaluate(results[TUNING], results.get(SCORE), limits)
        except (InputError, RunError, OSError, MemoryError):  # problems with the machine or the request, not the arm
            raise
        except Exception as error:  # a user's code may raise anything
            raise_if_interrupted(error)
            results[stage] = _without_runs(self.data, [located_error(error)])
        return results

    def _screen(self, grid: Grid, limits: bool) -> Score:
        """Search the grid coarsely, on one seed."""
        data = self.data
        if self.screening_share != 1:
            time_limit_s = self.screening_share * data["until"]["time_s"]
            data = data | {"until": data["until"] | {"time_s": time_limit_s}}

        seeds = range(self.first_trial_seed, self.first_trial_seed + 1)
        return screen(Trials(data, seeds, limits), grid)

    def _tune(self, grid: Grid, screening: Score, limits: bool) -> Score:
        """Search the grid in full, starting from the values that the screening chose."""
        first_seed = self.first_trial_seed + 1
        trials = Trials(self.data, range(first_seed, first_seed + self.trial_seeds), limits)
        if screening.chosen is None:
            return screening
        return tune(trials, grid, screening.chosen)

    def _evaluate(self, tuning: Score, earlier: Score | None, limits: bool) -> Score:
        """Run the chosen values on those seeds of the scenario that an `earlier` evaluation lacks."""
        if tuning.chosen is None:
            return tuning._replace(scenario=self.data)

        ((name, arm),) = self.data["arms"].items()
        tuned = self.data | {"arms": {name: with_values(arm, tuning.chosen)}}
        if earlier is None:
            earlier = _without_runs(tuned)

        finished_seeds = len(earlier.curves)
        missing_seeds = {"seed": tuned.get("seed", 0) + finished_seeds, "repeats": tuned["repeats"] - finished_seeds}
        added = evaluate(tuned | missing_seeds, limits)

        spent = {column: [*earlier.spent.get(column, ()), *values] for column, values in added.spent.items()}
        distinct_notes = dict.fromkeys([*tuning.notes, *earlier.notes, *added.notes, *self.notes])
        return Score(
            scenario=tuned,
            spent=spent,
            curves=[*earlier.curves, *added.curves],
            notes=list(distinct_notes),
            trials=tuning.trials,
            chosen=tuning.chosen,
        )


def _without_runs(scenario: ScenarioDict, notes: Sequence[str] = ()) -> Score:
    """Return the result of an arm of which no seed has run."""
    return Score(scenario, spent={}, curves=[], notes=list(notes))
