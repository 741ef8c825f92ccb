"""Show the progress and the result of `gossim tune`."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

import typer

from ..analysis.measures.sharing import sharing
from ..base.errors import RunError
from ..base.process.console import new_console, show_warnings
from .options import (
    INTERRUPTED,
)
from .show_results import computed_on, show_answer, show_first_figure, show_further_figures, show_next_step

if TYPE_CHECKING:
    from ..analysis.measures.cells import View
    from ..runner.tuning.request import TuneOptions
    from ..runner.tuning.tuned_sweep import TunedSweep
    from ..scenario.scenario import Scenario
    from ..scenario.sweep import Sweep


def tune_and_show_sweep(
    sweep: Sweep, request: TuneOptions, store: Path, view: View | None, quiet: bool, **options: Any
) -> None:
    """Tune every point, and print the table, also if some runs have failed."""
    from ..runner.tuning.sweep import tune_sweep
    from ..runner.tuning.tuned_sweep import TunedSweep

    try:
        _show_sweep(tune_sweep(sweep, request, store, view=view, quiet=quiet, **options), store, quiet)
    except KeyboardInterrupt:
        _interrupted(store, quiet)
    except RunError as error:
        if isinstance(error.results, TunedSweep):
            _show_sweep(error.results, store, quiet)
        raise


def _show_sweep(tuned: TunedSweep, store: Path, quiet: bool) -> None:
    from ..report.paper_tables import ABSENT, BEST

    runs = [point.tuned for point in tuned.points if point.tuned]
    if not runs:
        return
    console = new_console(quiet=quiet, highlight=False, markup=False)
    for answer in tuned._answers():
        console.print(answer, end="\n\n")

    criteria = dict.fromkeys(run.criterion for run in runs)
    console.print(f"chosen by the {'; at other points, by the '.join(criteria)}")
    table = tuned.result_table(tuned.view)
    console.print(table.text_caption())
    for index, cell in enumerate(table.cells):
        console.print(f"{cell.label}:")
        for (arm,), entries in table.rows.items():
            if entries[index] is not ABSENT:
                chosen = ", ".join(f"{key} = {value}" for key, value in cell.chosen.get(arm, {}).items())
                line = f"  {arm}: {entries[index].marked_text}" + (f", with {chosen}" if chosen else "")
                console.print(line, style="bold" if BEST in entries[index].marks else None, soft_wrap=True)
    locations = f"figure and tables in {store / 'figures'}, every seed in {store / 'sweep.parquet'}"
    console.print(computed_on([each.results.manifest for each in runs]) + locations, soft_wrap=True)


def _interrupted(store: Path, quiet: bool) -> NoReturn:
    note = f"interrupted; the same command continues from the results in {store}"
    new_console(stderr=True, quiet=quiet).print(note, highlight=False, markup=False)
    raise typer.Exit(INTERRUPTED) from None


def tune_and_show(tuning: Callable[..., Any], store: Path, quiet: bool, details: bool) -> None:
    """Tune with progress bars, and print the result."""
    from ..runner.figures import draw_metric, draw_run
    from ..runner.progress_bars import LiveProgress
    from ..runner.stored.manifest import task_errors
    from ..tables.run_directory import RunDirectory

    console = new_console(quiet=quiet)
    notes = new_console(stderr=True, quiet=quiet)
    printed: set[str] = set()

    def bars_of_stage(scenario: Scenario) -> LiveProgress:
        bars = LiveProgress(scenario, notes)
        bars.seen_messages = printed
        return bars

    try:
        tuned = tuning(quiet=True, strict=False, figures=False, progress=bars_of_stage)
        results = sharing(tuned.results)
        draw_run(results, RunDirectory(store))
        draw_metric(results, RunDirectory(store).figures)
    except KeyboardInterrupt:
        _interrupted(store, quiet)

    show_answer(console, results, details, printed=printed)
    console.print(tuned.choice(), highlight=False, markup=False)
    show_warnings(list(tuned.warnings), quiet)
    console.print()
    if details:
        locations = f"tables and figures in {store}, all trials in {store / 'trials.parquet'}"
        console.print(computed_on([tuned.results.manifest]) + locations, highlight=False, markup=False, soft_wrap=True)
    show_first_figure(console, RunDirectory(store), details, results.metric)
    show_further_figures(console, RunDirectory(store), results.metric)
    show_next_step(console, results, store, None)
    if errors := task_errors(tuned.results.manifest):
        raise RunError(errors, tuned.results)
