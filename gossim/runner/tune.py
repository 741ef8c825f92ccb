"""Tune each arm's hyperparameters on separate trial seeds, then run the best values on the scenario's seeds."""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pandas as pd

from ..analysis.controls import rate_grids, with_controls
from ..analysis.grid import MAX_ROUNDS
from ..analysis.search import Search, SortKey
from ..errors import InputError, RunError
from ..estimates.limits import likely_device, require_feasible, require_feasible_cluster
from ..files.atomic import atomic_path
from ..process.call_cache import one_call
from ..process.console import new_console, show_warnings
from ..results import Results
from ..scenario.scenario import Scenario
from ..scenario.sources import Source, scenario_of
from ..scenario.vary import Values, Variant
from ..scenario.warnings import log_warnings
from ..tables.run_directory import TRIALS, TRIALS_TABLE, RunDirectory
from .figures import draw_run
from .manifest import finished_results, has_all_tasks, reject_overwrite, stored_state, task_errors
from .progress import Progress
from .progress_bars import LiveProgress
from .run import plan_run, run, usable_directory
from .scheduler import AnyCluster, check_backend, open_backend
from .screening import Screening
from .stored_form import form_of_search
from .task import Identity

Bars = Callable[[Scenario], AbstractContextManager[Progress]]

RATE_SEEDS = 3
"""The number of trial seeds of `tune_rates`."""

SCREENING, LEADERS = "screening_", "leaders_"
"""The prefixes of the numbered folders of a search with pruning: for a screening, and for its leaders' full trials."""


@dataclass(frozen=True)
class Tuned:
    """The outcome of tuning.

    Attributes:
        results: The results of the chosen arms, on the scenario's seeds.
        trials: One row for each arm, combination of values and trial seed, with `arm`, the values by key, `seed`,
            `status`, the columns of `per_seed`, and whether it was `chosen`. The columns of `per_seed` are empty
            where the status is `pruned`.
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
    scenario: Source,
    over: Values | None = None,
    out: str | Path | None = None,
    *,
    seeds: int = 3,
    metric: str | None = None,
    widen: bool = False,
    prune: bool = False,
    controls: bool = False,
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
        over: The values to try for each dotted key, such as `{"optimizer.learning_rate": [0.1, 0.3, 1.0]}`. It may
            be omitted with `controls`; the learning rate of every arm is then tuned as that of the controls is.
        out: The run directory, which receives the final run, `trials.parquet` and the trial runs. If None, nothing is
            written.
        seeds: The number of trial seeds.
        metric: The column of the summary to optimize. The default is the time to the target if the scenario has one,
            otherwise `train_loss`, or `validation_loss` if there is validation data. With validation data, trials
            evaluate a target for test data on the validation data instead. `time_to_model_s` adds the final average.
        widen: Whether to extend the grid as long as the best value lies at its edge.
        prune: Whether to stop trials that can no longer reach the target first. The chosen values and the results are
            the same, but the stopped trials have the status `pruned` and no measurements. This has no effect if the
            metric is not the time to the target, and cannot be combined with `cluster`.
        controls: Whether to add the controls as arms, as in `gossim.run`. Their learning rates start from the values
            in `over`, if it has any, and their grids are always widened.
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
    if not (force or controls):
        scenario = form_of_search(scenario, out, lambda form: Search(scenario_of(form), over or {}, seeds, metric))
    base = scenario_of(scenario)
    log_warnings([] if quiet else base.warnings)
    check_backend(cluster, jobs)
    if prune and cluster is not None:
        raise InputError("--prune: runs on the processes of one machine, so it accepts neither --cluster nor torchrun")
    over, notes, rates = dict(over or {}), list[str](), dict[str, list[float]]()
    if limits:
        require_feasible(base, stored=out is not None)
    if controls:
        arms = base.arms
        base, notes = _with_feasible_controls(base.trusted(), limits, gradients=True)
        rates = rate_grids(base, [name for name in base.arms if name not in arms or not over], over)
    search = Search(base, over | rates, seeds, metric)
    if limits:
        _require_feasible_trials(search)
    directory = usable_directory(out)
    progress = progress or (None if quiet else _default_bars())
    with open_backend(cluster, 1, likely_device(base) == "cuda") if cluster else nullcontext() as backend:
        stages = _Stages(search, directory, progress, force, limits, jobs, backend)
        trials, best = stages.trials(search.keys if widen else rates, prune and search.can_prune)
        warnings = [*notes, *search.warnings(best, trials)]
        trials["chosen"] = trials.pop("name").isin({variant.name for variant in best.values()})
        final = stages.final(search.final(best), trials)
    if directory and figures:
        draw_run(final, directory)
    if strict and (errors := task_errors(final.manifest)):
        raise RunError(errors, final)
    chosen = {arm: variant.values for arm, variant in best.items()}
    if prune and not search.can_prune:
        warnings.append("no trial was pruned: that needs the time to a target as the metric, in every tuned arm")
    show_warnings(list(warnings), quiet)
    return Tuned(final, trials, chosen, warnings, search.criterion)


def tune_controls(
    scenario: Scenario,
    out: str | Path | None,
    *,
    force: bool,
    limits: bool,
    jobs: int | None,
    gradients: bool = True,
    progress: Bars | None = None,
) -> tuple[Scenario, list[str]]:
    """Add the controls to a scenario, each with its best learning rate. The trials are stored in `out`, as by `tune`.

    Returns:
        The scenario to run, and warnings about the controls. Without gradients, nothing is tuned.

    Raises:
        InputError: If the controls cannot be added, or `out` holds another run.
    """
    check_backend(None, jobs)
    controlled, notes = _with_feasible_controls(scenario, limits, gradients)
    if not (gradients and scenario.problem):
        return controlled, notes
    added = [name for name in controlled.arms if name not in scenario.arms]
    tuned, _, warnings = tune_rates(controlled, added, out, force=force, limits=limits, jobs=jobs, progress=progress)
    return tuned, [*notes, *warnings]


def tune_rates(
    scenario: Scenario,
    names: Sequence[str],
    out: str | Path | None,
    *,
    force: bool,
    limits: bool,
    jobs: int | None,
    progress: Bars | None = None,
) -> tuple[Scenario, pd.DataFrame, list[str]]:
    """Tune the learning rates of some arms on grids around their own, with widening and pruning, and run nothing else.

    Returns:
        The scenario with the best rates, the trials of these rates, and warnings about the choice.
    """
    search = Search(scenario, rate_grids(scenario, names, {}), RATE_SEEDS, None)
    if limits:
        _require_feasible_trials(search)
    stages = _Stages(search, usable_directory(out), progress, force, limits, jobs, None)
    trials, best = stages.trials(search.keys, search.can_prune)
    chosen = trials[trials["name"].isin({variant.name for variant in best.values()})]
    return search.final(best), chosen, search.warnings(best, trials, untuned=False)


def _default_bars() -> Bars:
    console = new_console(stderr=True, force_jupyter=False, force_terminal=sys.stderr.isatty())
    return partial(LiveProgress, console=console)


@dataclass
class _Stages:
    """Runs the stages of a search, each in its own folder. It has the options of `tune`, and counts `screenings`."""

    search: Search
    directory: RunDirectory | None
    progress: Bars | None
    force: bool
    limits: bool
    jobs: int | None
    cluster: AnyCluster
    screenings: int = 0

    def trials(self, widened: Collection[str], prune: bool) -> tuple[pd.DataFrame, dict[str, Variant]]:
        """Run all trials, widening the grids of the keys `widened`, and return them with each arm's best values."""
        if self.directory and self.force:
            self.directory.require_replaceable()
        search = self.search
        prune = prune and not self._has_full_trials()
        trials = pd.DataFrame()
        todo = search.first
        best = {}
        for number in range(1 + MAX_ROUNDS):
            if todo and prune:
                trials = pd.concat([trials, self._pruned_round(todo, search.best_keys(trials))], ignore_index=True)
            elif todo:
                results = self.run(search.trial(todo), str(number + 1))
                trials = pd.concat([trials, search.rows([results])], ignore_index=True)
            best = search.best(trials)
            todo = search.widened_grid(best, widened)
            if not todo:
                break
        return trials, best

    def final(self, scenario: Scenario, trials: pd.DataFrame) -> Results:
        """Store the table of the `trials`, and then run the chosen values, whose manifest completes the directory."""
        if self.directory:
            if not self.force:
                stored_state(self.directory, scenario, Identity.of(scenario))  # another run keeps its table
            with self.directory.reserved(), atomic_path(self.directory.path / TRIALS_TABLE, lasting=True) as temporary:
                trials.to_parquet(temporary, engine="pyarrow", index=False)
        return self.run(scenario)

    def run(self, scenario: Scenario, trial: str | None = None) -> Results:
        """Return the results of full trials, or of the final run. Errors of tasks are recorded in the manifest."""
        folder = self._folder(trial) if trial else self.directory
        if trial and folder and not self.force and not _has_results(folder, scenario):
            self._reject_overwrite()
        try:
            with self._bars(scenario) as bar:
                return run(
                    scenario,
                    folder.path if folder else None,
                    force=self.force,
                    progress=bar,
                    limits=self.limits,
                    jobs=self.jobs,
                    cluster=self.cluster,
                    figures=False,
                    quiet=True,
                )
        except RunError as error:
            return finished_results(error, scenario)

    def _pruned_round(self, variants: Sequence[Variant], bounds: Mapping[str, SortKey]) -> pd.DataFrame:
        """Return the trials of these variants, of which only the leaders of a screening run in full.

        This chooses what full trials of all variants would. A screening finds the number of missed targets and the mean
        time of a variant exactly, so a leader that completes its trials beats all variants that are not leaders. Ties
        are decided by the full trials. If no leader of an arm completes, its other variants are screened again.
        """
        search, todo, runs = self.search, variants, list[Results]()
        while leaders := self._leaders(todo, bounds):
            runs.append(self.run(search.trial(leaders), f"{LEADERS}{self.screenings}"))
            failed = {variant.arm for variant in leaders} - search.best_keys(search.rows(runs[-1:])).keys()
            todo = [variant for variant in todo if variant.arm in failed and variant not in leaders]
        in_full = {name for results in runs for name in results.scenario.arms}
        return search.rows(runs, [variant for variant in variants if variant.name not in in_full])

    def _leaders(self, variants: Sequence[Variant], bounds: Mapping[str, SortKey]) -> list[Variant]:
        if not variants:
            return []
        self.screenings += 1
        scenario, folder = self.search.trial(variants), self._folder(f"{SCREENING}{self.screenings}")
        plan = plan_run(scenario, None, force=self.force, limits=self.limits, jobs=self.jobs)
        screening = Screening(self.search, variants, bounds, plan, folder)
        if not screening.is_finished:
            self._reject_overwrite()
            with self._bars(scenario) as bar:
                screening.run(bar)
        names = screening.leaders()
        return [variant for variant in variants if variant.name in names]

    def _has_full_trials(self) -> bool:
        """Return whether the directory holds a search without pruning, which is then resumed as it was started."""
        full, screened = self._folder("1"), self._folder(f"{SCREENING}1")
        return bool(full and screened and not self.force and full.begun and not screened.path.exists())

    def _reject_overwrite(self) -> None:
        """Raise InputError before new trials if there is a final run, because they may choose other values."""
        if self.directory and not self.force:
            reject_overwrite(self.directory)

    def _folder(self, name: str) -> RunDirectory | None:
        return self.directory and RunDirectory(self.directory.path / TRIALS / name)

    def _bars(self, scenario: Scenario) -> AbstractContextManager[Progress | None]:
        return self.progress(scenario) if self.progress else nullcontext()


def _has_results(folder: RunDirectory, scenario: Scenario) -> bool:
    """Return whether the folder holds all tasks of this run. Raises InputError if it holds a different run."""
    state = stored_state(folder, scenario, Identity.of(scenario))
    return state != "none" and has_all_tasks(folder.manifest(), scenario)


def _with_feasible_controls(scenario: Scenario, limits: bool, gradients: bool) -> tuple[Scenario, list[str]]:
    if limits:
        require_feasible_cluster(scenario, gradients)
    return with_controls(scenario)


def _require_feasible_trials(search: Search) -> None:
    try:
        require_feasible(search.trial(search.first))
    except InputError as error:
        raise InputError(f"the trials, with seeds = {search.seeds}: {error}") from None
