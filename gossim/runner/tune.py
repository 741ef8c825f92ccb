"""Tune each arm's hyperparameters on separate trial seeds, then run the best values on the scenario's seeds."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pandas as pd

from ..analysis.controls.arms import rate_grids
from ..errors import InputError, RunError
from ..estimates.limits import likely_device, require_feasible
from ..process.call_cache import one_call
from ..process.console import new_console, show_warnings
from ..results import Results
from ..scenario.sources import Source, scenario_of
from ..scenario.vary import Values
from ..scenario.warnings import log_warnings
from .figures import draw_run
from .manifest import task_errors
from .plan import usable_directory
from .progress_bars import LiveProgress
from .scheduler import AnyCluster, check_backend, open_backend
from .stored_form import form_of_search
from .tuning.search import Search
from .tuning.stages import Bars, Stages, require_feasible_trials, with_feasible_controls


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
    over = dict(over or {})
    notes: list[str] = []
    rates: dict[str, list[float]] = {}
    if limits:
        require_feasible(base, stored=out is not None)
    if controls:
        arms = base.arms
        base, notes = with_feasible_controls(base.trusted(), None if force else out, limits, gradients=True)
        rates = rate_grids(base, [name for name in base.arms if name not in arms or not over], over)
    search = Search(base, over | rates, seeds, metric)
    if limits:
        require_feasible_trials(search)
    directory = usable_directory(out)
    progress = progress or (None if quiet else _default_bars())
    with open_backend(cluster, 1, likely_device(base) == "cuda") if cluster else nullcontext() as backend:
        stages = Stages(search, directory, progress, force, limits, jobs, backend)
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


def _default_bars() -> Bars:
    console = new_console(stderr=True, force_jupyter=False, force_terminal=sys.stderr.isatty())
    return partial(LiveProgress, console=console)
