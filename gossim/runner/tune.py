"""Choose the best values of each arm, such as its learning rate, on separate seeds, and run them on the scenario's
seeds.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pandas as pd

from ..analysis.search import Search
from ..errors import InputError, RunError
from ..estimates.limits import likely_device, require_feasible
from ..files.atomic import atomic_path
from ..process.call_cache import one_call
from ..process.console import new_console, show_warnings
from ..results import Results
from ..scenario.scenario import Scenario, load
from ..scenario.vary import Values, Variant
from ..scenario.warnings import log_warnings
from ..tables.run_directory import TRIALS, RunDirectory
from .figures import draw_run
from .manifest import is_finished, reject_overwrite, stored_state, task_errors
from .progress import Progress
from .progress_bars import LiveProgress
from .run import run, usable_directory
from .scheduler import AnyCluster, check_backend, open_backend
from .task import Identity

Bars = Callable[[Scenario], AbstractContextManager[Progress]]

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
        criterion: What the values were chosen by, in words.
    """

    results: Results
    trials: pd.DataFrame
    chosen: Mapping[str, Mapping[str, Any]]
    warnings: Sequence[str]
    criterion: str = ""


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
    progress: Bars | None = None,
    limits: bool = True,
    jobs: int | None = 1,
    quiet: bool = False,
    cluster: AnyCluster = None,
    figures: bool = True,
    strict: bool = True,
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
            With validation data, it is `validation_loss`, and trials meet a target for test data on those instead.
        widen: Whether to try values beyond the edge of the grid while the best one is at the edge.
        force: Whether to start again, whatever run is in `out`.
        progress: Returns, for each scenario that runs, an object that is called during its run.
        limits: Whether to refuse a run that needs more memory than this machine has, or more than some 10¹⁰ events.
        jobs: How many arms and seeds run at the same time, in processes.
        quiet: Whether not to log the scenario's warnings, because they have been shown.
        cluster: `auto` or the address of a Ray cluster on which arms and seeds run, instead of processes here.
        figures: Whether `out` gets figures.
        strict: Whether to raise RunError if a final run diverges or fails.
    """
    base = scenario if isinstance(scenario, Scenario) else load(scenario)
    log_warnings([] if quiet else base.warnings)
    check_backend(cluster, jobs)
    search = Search(base, over, seeds, metric)
    if limits:
        _refuse_impossible_trials(search)
    home = usable_directory(out)
    if progress is None and not quiet:
        console = new_console(stderr=True, force_jupyter=False, force_terminal=sys.stderr.isatty())
        progress = partial(LiveProgress, console=console)
    with open_backend(cluster, 1, likely_device(base) == "cuda") if cluster else nullcontext() as joined:
        running = partial(run, force=force, limits=limits, jobs=jobs, cluster=joined, figures=False, quiet=True)
        recorded = partial(_recorded, running, progress, home, force)
        trials, best = _tried(search, widen, lambda arms, name: recorded(search.trial(arms), name))
        final = recorded(search.final(best), None)
    trials["chosen"] = trials.pop("name").isin({each.name for each in best.values()})
    if home:
        _write(home, trials, final, figures)
    if strict and (errors := task_errors(final.manifest)):
        raise RunError(errors, final)
    chosen = {arm: each.values for arm, each in best.items()}
    warnings = search.warnings(best, trials)
    show_warnings(list(warnings), quiet)
    return Tuned(final, trials, chosen, warnings, search.criterion)


def _write(home: RunDirectory, trials: pd.DataFrame, final: Results, figures: bool) -> None:
    with atomic_path(home.path / "trials.parquet") as draft:
        trials.to_parquet(draft, engine="pyarrow", index=False)
    if figures:
        draw_run(final, home)


def _recorded(
    running: Callable[..., Results],
    progress: Bars | None,
    home: RunDirectory | None,
    force: bool,
    settings: Scenario,
    trial: str | None,
) -> Results:
    """Return the results of a round of trials, or of the final run. Errors of tasks are in the manifest."""
    folder = RunDirectory(home.path / TRIALS / trial) if home and trial else home
    if home and folder and trial and not force and stored_state(folder, settings, Identity.of(settings)) != "finished":
        reject_overwrite(home)  # before the trials, because their outcome might not be the run that is there
    try:
        with progress(settings) if progress else nullcontext() as bar:
            return running(settings, folder and folder.path, progress=bar)
    except RunError as error:
        if error.results is None or not is_finished(error.results.manifest, settings):
            raise
        return error.results


def _refuse_impossible_trials(search: Search) -> None:
    try:
        require_feasible(search.trial(search.first))
    except InputError as error:
        raise InputError(f"the trials, with seeds = {search.seeds}: {error}") from None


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
