"""Tune each arm's hyperparameters on separate trial seeds, then run the best values on the scenario's seeds."""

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

MAX_ROUNDS = 8
"""The maximum number of times that a grid is widened. An optimum beyond that suggests a different problem."""


@dataclass(frozen=True)
class Tuned:
    """The outcome of tuning.

    Attributes:
        results: The results of the chosen arms, on the scenario's seeds.
        trials: One row for each arm, combination of values and trial seed, with `arm`, the values by key, `seed`,
            `status`, the columns of `per_seed`, and whether it was `chosen`.
        chosen: The chosen values by arm, for the arms that have at least one of the tuned keys.
        warnings: Warnings about the choice, one sentence each.
        criterion: A description of the criterion by which the values were chosen.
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
    """Find the best hyperparameters for each arm, and run the scenario with them.

    Every arm runs with each combination of values on trial seeds, and then with its best combination on the scenario's
    seeds. The trial seeds come after the scenario's, so no arm is evaluated on the runs that selected its values. A
    combination is eligible only if all its trials complete, and the best mean wins. If the metric is the time to the
    target, combinations that reach the target with more seeds rank first. An arm that has none of the keys runs only on
    the scenario's seeds.

    Args:
        scenario: Anything that `gossim.run` accepts as a scenario.
        over: The values to try for each dotted key, such as `{"optimizer.learning_rate": [0.1, 0.3, 1.0]}`.
        out: The run directory, which receives the final run, `trials.parquet` and the trial runs. If None, nothing is
            written.
        seeds: The number of trial seeds.
        metric: The column of the summary to optimize. The default is the time to the target if the scenario has one,
            otherwise `train_loss`, or `validation_loss` if there is validation data. With validation data, trials
            evaluate a target for test data on the validation data instead.
        widen: Whether to extend the grid as long as the best value lies at its edge.
        force: Whether to start over, replacing any run in `out`.
        progress: A function that takes each scenario about to run, and returns a context manager that yields its
            `gossim.runner.progress.Progress`. By default, progress is shown on standard error unless `quiet` is set.
        limits: Whether to reject a run that needs more memory than this machine has, or more than about 10¹⁰ events.
        jobs: The number of processes, as in `gossim.run`.
        quiet: Whether to suppress warnings and the default progress display.
        cluster: Where to run instead of on local processes, as in `gossim.run`.
        figures: Whether to write figures to `out`.
        strict: Whether to raise RunError if a task of the final run diverges or fails.

    Returns:
        The `chosen` values, the `results` obtained with them, and all `trials`.

    Raises:
        InputError: If the scenario, `over`, `out` or an option is invalid.
        RunError: If a run cannot finish or, with `strict`, a task of the final run diverges or fails.
    """
    base = scenario if isinstance(scenario, Scenario) else load(scenario)
    log_warnings([] if quiet else base.warnings)
    check_backend(cluster, jobs)
    search = Search(base, over, seeds, metric)
    if limits:
        _require_feasible_trials(search)
    directory = usable_directory(out)
    if progress is None and not quiet:
        console = new_console(stderr=True, force_jupyter=False, force_terminal=sys.stderr.isatty())
        progress = partial(LiveProgress, console=console)
    with open_backend(cluster, 1, likely_device(base) == "cuda") if cluster else nullcontext() as backend:
        running = partial(run, force=force, limits=limits, jobs=jobs, cluster=backend, figures=False, quiet=True)
        recorded = partial(_run_stage, running, progress, directory, force)
        trials, best = _run_trials(search, widen, lambda arms, name: recorded(search.trial(arms), name))
        final = recorded(search.final(best), None)
    trials["chosen"] = trials.pop("name").isin({variant.name for variant in best.values()})
    if directory:
        _write(directory, trials, final, figures)
    if strict and (errors := task_errors(final.manifest)):
        raise RunError(errors, final)
    chosen = {arm: variant.values for arm, variant in best.items()}
    warnings = search.warnings(best, trials)
    show_warnings(list(warnings), quiet)
    return Tuned(final, trials, chosen, warnings, search.criterion)


def _write(directory: RunDirectory, trials: pd.DataFrame, final: Results, figures: bool) -> None:
    with atomic_path(directory.path / "trials.parquet") as temporary:
        trials.to_parquet(temporary, engine="pyarrow", index=False)
    if figures:
        draw_run(final, directory)


def _run_stage(
    running: Callable[..., Results],
    progress: Bars | None,
    directory: RunDirectory | None,
    force: bool,
    scenario: Scenario,
    trial: str | None,
) -> Results:
    """Return the results of a round of trials, or of the final run. Errors of tasks are recorded in the manifest."""
    folder = RunDirectory(directory.path / TRIALS / trial) if directory and trial else directory
    if (
        directory
        and folder
        and trial
        and not force
        and stored_state(folder, scenario, Identity.of(scenario)) != "finished"
    ):
        reject_overwrite(directory)  # now, because new trials may choose other values than the stored run has
    try:
        with progress(scenario) if progress else nullcontext() as bar:
            return running(scenario, folder and folder.path, progress=bar)
    except RunError as error:
        if error.results is None or not is_finished(error.results.manifest, scenario):
            raise
        return error.results


def _require_feasible_trials(search: Search) -> None:
    try:
        require_feasible(search.trial(search.first))
    except InputError as error:
        raise InputError(f"the trials, with seeds = {search.seeds}: {error}") from None


def _run_trials(
    search: Search, widen: bool, run_round: Callable[[Sequence[Variant], str], Results]
) -> tuple[pd.DataFrame, dict[str, Variant]]:
    """Run all trials, and return them with the best values of each arm. Rounds of trials are numbered."""
    trials, todo, best = pd.DataFrame(), search.first, {}
    for number in range(1 + MAX_ROUNDS * widen):
        if todo:
            trials = pd.concat([trials, search.rows(run_round(todo, str(number + 1)))], ignore_index=True)
        best = search.best(trials)
        todo = search.beyond(best) if widen else []
        if not todo:
            break
    return trials, best
