"""Choose the best values of each arm, such as its learning rate, on separate seeds, and run them on the scenario's
seeds.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pandas as pd

from ..errors import InputError, RunError
from ..estimates.limits import refuse_the_impossible
from ..files.atomic import whole
from ..files.one_call import one_call
from ..results import Results
from ..scenario.cautions import log_warnings
from ..scenario.scenario import Scenario, load
from ..scenario.vary import Values, Variant
from ..tables.run_directory import TRIALS, RunDirectory
from .drawing import are_drawn, draw
from .earlier import earlier, refuse_any
from .elsewhere import Elsewhere
from .experiment import Experiment
from .progress import Progress
from .ray_cluster import reached, refuse_unusable
from .run import errors_of
from .search import Search

MOST_ROUNDS = 8
"""The most times that a grid is widened. A value beyond that is a sign of another problem."""


@dataclass(frozen=True)
class Tuned:
    """The outcome of tuning.

    Attributes:
        results: The results of the chosen arms, on the scenario's seeds.
        trials: One row for each arm, combination of values and trial seed, with `arm`, the values by key, `seed`,
            `status`, the columns of `per_seed`, and whether it was `chosen`.
        chosen: The chosen values of each arm that has some of the keys.
        warnings: What to check, one sentence each.
    """

    results: Results
    trials: pd.DataFrame
    chosen: Mapping[str, Mapping[str, Any]]
    warnings: Sequence[str]


@one_call()
def tune(
    scenario: Scenario | Mapping[str, Any] | str | Path,
    over: Values,
    out: str | Path | None = None,
    *,
    seeds: int = 3,
    metric: str | None = None,
    widen: bool = False,
    force: bool = False,
    progress: Callable[[Scenario], AbstractContextManager[Progress]] | None = None,
    limits: bool = True,
    jobs: int = 1,
    quiet: bool = False,
    cluster: str | Elsewhere | None = None,
) -> Tuned:
    """Run every arm with each combination of values on trial seeds, and each arm's best on the scenario's seeds.

    Trial seeds follow the scenario's own, so no arm is judged by the runs that chose its values. Only values whose
    trials all end count, and the best mean decides. If the metric is the time to the target, values that reach it in
    more seeds come first. An arm without any of the keys runs once, on the scenario's seeds.

    Args:
        scenario: The scenario, or the path of its file.
        over: The values of each dotted key, `{"optimizer.learning_rate": [0.1, 0.3, 1.0]}`.
        out: The run directory. It gets the run of the chosen arms, `trials.parquet`, and the runs of the trials.
        seeds: The number of trial seeds.
        metric: A column of the summary; by default the time to the target if there is one, otherwise `train_loss`.
        widen: Whether to try values beyond the edge of the grid while the best one is at the edge.
        force: Whether to start again, whatever run is in `out`.
        progress: Returns, for each scenario that runs, an object that is called during its run.
        limits: Whether to refuse a run that needs more memory than this machine has, or more than some 10¹⁰ events.
        jobs: How many arms and seeds run at the same time, in processes.
        quiet: Whether not to log the scenario's warnings, because they have been shown.
        cluster: `auto` or the address of a Ray cluster on which arms and seeds run, instead of processes here.

    Raises:
        ScenarioError: If the scenario or a value is invalid. Nothing has run then.
        InputError: If the metric is not measured or `out` cannot be used; or, after the trials, if all trials of an arm
            diverged.
        RunError: If a run fails.
    """
    base = scenario if isinstance(scenario, Scenario) else load(scenario)
    if not quiet:
        log_warnings(base.warnings)
    refuse_unusable(cluster, jobs if jobs > 1 else None)
    search = Search(base, over, seeds, metric)
    if limits:
        _refuse_impossible_trials(search)
    result = None if out is None else RunDirectory(Path(out))
    if result:
        result.refuse_unusable()

    def ran(settings: Scenario, folder: Path) -> Results:
        experiment, store = Experiment(settings, limits=limits), RunDirectory(folder)
        is_trial = folder != Path(home)
        if result and is_trial and earlier(store, settings, experiment.identity, force) != "finished" and not force:
            refuse_any(result)  # before the trials, because their outcome might not be the run that is there
        with nullcontext() if progress is None else progress(settings) as bar:
            return _recorded(experiment, store, force, bar, jobs, elsewhere)

    with (
        TemporaryDirectory(prefix="gossim-") if out is None else nullcontext(out) as home,
        reached(cluster) as elsewhere,
    ):
        trials, best = _tried(search, widen, lambda arms, name: ran(search.trial(arms), Path(home) / TRIALS / name))
        final = ran(search.final(best), Path(home))
    names = {each.name for each in best.values()}
    trials["chosen"] = trials.pop("name").isin(names)
    if out is not None:
        store = RunDirectory(Path(out))
        with whole(store.path / "trials.parquet") as draft:
            trials.to_parquet(draft, engine="pyarrow", index=False)
        if not are_drawn(final, store):
            with store.reserved():
                draw(final, store)
    if errors := errors_of(final):
        raise RunError(errors)
    chosen = {arm: variant.values for arm, variant in best.items()}
    return Tuned(final, trials, chosen, search.warnings(best, trials))


def _refuse_impossible_trials(search: Search) -> None:
    try:
        refuse_the_impossible(search.trial(search.first))
    except InputError as error:
        raise InputError(f"the trials, with seeds = {search.seeds}: {error}") from None


def _recorded(
    experiment: Experiment,
    store: RunDirectory,
    force: bool,
    bar: Progress | None,
    jobs: int,
    elsewhere: Elsewhere | None,
) -> Results:
    """Run the experiment into `store`, or read it if the same run is there. No figures are drawn.

    Errors of arms are in the manifest.
    """
    with store.reserved():
        was = earlier(store, experiment.scenario, experiment.identity, force, experiment.manifest["device"])
        if was == "finished":
            return Results.of(store.read(imports=True))
        try:
            return experiment.run(store, bar, go_on=was == "unfinished", jobs=jobs, elsewhere=elsewhere)
        except RunError:
            results = experiment.results()
            runs = len(experiment.scenario.arms) * experiment.scenario.repeats
            if len(results.manifest["runs"]) < runs:  # it was interrupted; no arm diverged
                raise
            return results


def _tried(
    search: Search, widen: bool, tried: Callable[[Sequence[Variant], str], Results]
) -> tuple[pd.DataFrame, dict[str, Variant]]:
    """Run all trials, and return them with the best values of each arm. Rounds of trials are numbered."""
    trials, todo, best = pd.DataFrame(), search.first, {}
    for number in range(1 + MOST_ROUNDS * widen):
        if todo:
            trials = pd.concat([trials, search.rows(tried(todo, str(number + 1)))], ignore_index=True)
        best = search.best(trials)
        todo = search.beyond(best) if widen else []
        if not todo:
            break
    return trials, best
