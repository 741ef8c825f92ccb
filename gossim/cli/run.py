"""`gossim run`."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from ..errors import InputError, RunError
from ..profiling import Stopwatch, Unwatched
from ..signals import ToldToEnd
from .changes import changed, default_name
from .jobs import affordable, likely_device, say_if_many
from .joined import is_split, joined, refuse_too_many
from .options import (
    INTERRUPTED,
    Changes,
    Cluster,
    NoLimits,
    Quiet,
    ScenarioFile,
    Varied,
    new_console,
    number_in,
    permit_imports,
    say_what_is_read,
    show_warnings,
    varied_values,
)
from .outcome import show_arms, show_stored, write_report, write_scalars

if TYPE_CHECKING:
    from rich.console import Console

    from ..runner.experiment import Experiment
    from ..runner.figure_process import Drawer
    from ..scenario.scenario import Scenario
    from ..tables.run_directory import RunDirectory


def run(
    context: typer.Context,
    scenario: ScenarioFile,
    changes: Changes = [],  # noqa: B006 (typer reads it and never changes it)
    vary: Varied = [],  # noqa: B006
    out: Annotated[
        Path | None,
        typer.Option(metavar="DIR", help="Run directory  [default: runs/<scenario>, plus the changes]"),
    ] = None,
    device: Annotated[str | None, typer.Option(metavar="D", help="auto, cpu or cuda; overrides the scenario")] = None,
    jobs: Annotated[
        int | None, typer.Option(metavar="N", min=1, help="Runs at the same time  [default: one per core]")
    ] = None,
    cluster: Cluster = None,
    split: Annotated[
        bool | None,
        typer.Option(
            "--split/--no-split",
            help="Under torchrun: split each simulation among all processes  [default: if some had none]",
            show_default=False,
        ),
    ] = None,
    no_gradients: Annotated[
        bool, typer.Option("--no-gradients", help="Simulate time only: no parameters, no losses, no torch.")
    ] = False,
    force: Annotated[bool, typer.Option("--force", help="Replace the run in that directory, if there is one.")] = False,
    checkpoint_every: Annotated[
        float,
        typer.Option(
            metavar="SECONDS",
            parser=number_in("s"),
            help="Time between checkpoints, from which a killed run continues.",
        ),
    ] = 60.0,
    report: Annotated[
        bool, typer.Option("--report", help="Also write report.html, a page with curves and an animation.")
    ] = False,
    log: Annotated[
        list[str],
        typer.Option("--log", metavar="TRACKER", help="Also log the curves for tensorboard, wandb (offline) or csv."),
    ] = [],  # noqa: B006
    profile: Annotated[bool, typer.Option("--profile", help="Show where the wall time went.")] = False,
    quiet: Quiet = False,
    no_limits: NoLimits = False,
) -> None:
    """Run a scenario, print its table, and write tables and figures.

    Every arm runs with every seed. Then the arms are compared.
    """
    permit_imports()
    say_what_is_read(scenario, quiet)
    others = joined(cluster, jobs, context)
    if log:
        from ..runner.trackers import refuse_unusable

        refuse_unusable(log)
    stopwatch = Stopwatch() if profile else None
    watch = stopwatch or Unwatched()
    with watch.share("preparing"):
        settings = changed(scenario, changes, {} if device is None else {"device": device}, varied_values(vary))
        together = is_split(settings, not no_gradients, split)
        if not no_limits:
            refuse_too_many(settings, not no_gradients, together)
        long = None if no_limits else _refuse_the_impossible(scenario, settings, not no_gradients)
        from ..tables.run_directory import RunDirectory

        store = RunDirectory(out or Path("runs") / default_name(scenario, [*changes, *vary]))
        store.refuse_unusable()
    show_warnings(settings.warnings, quiet)
    console, notes = new_console(quiet=quiet), new_console(stderr=True, quiet=quiet)
    from ..runner.cores import default_jobs
    from ..runner.earlier import earlier
    from ..runner.figure_process import drawer
    from ..runner.identity import Identity
    from ..runner.process_pool import prepare
    from ..runner.ray_cluster import reached

    if earlier(store, settings, Identity.of(settings, not no_gradients), force) == "finished":
        show_stored(console, notes, store, report, log)
        return
    if long:
        notes.print(f"estimated: {long}", highlight=False, markup=False)
    say_if_many(len(settings.arms) * settings.repeats, notes)
    jobs = 1 if others else jobs
    likely = jobs or default_jobs(settings, not no_gradients, likely_device(settings))
    learns = not no_gradients and any(arm.problem for arm in settings.arms.values())
    if likely > 1:
        prepare(learns)
    waiting = learns and likely == 1  # while this process loads torch, the other cores have nothing to do
    with drawer(jobs, settings if waiting else None) as figures:
        with watch.share("preparing"), console.status("Preparing"):
            from ..runner.experiment import Experiment

            try:
                experiment = Experiment(
                    settings, gradients=not no_gradients, stopwatch=stopwatch, limits=not no_limits, stored=True
                )
            except InputError as error:
                raise InputError(f"{scenario}: {error}") from None
        side_by_side = jobs or default_jobs(settings, not no_gradients, experiment.manifest["device"])
        if side_by_side > 1 and not no_limits:
            side_by_side = affordable(settings, not no_gradients, side_by_side, notes)
        with reached(others) as elsewhere, store.reserved():
            store.refuse_unusable()
            # Another run may have started meanwhile.
            was = earlier(store, experiment.scenario, experiment.identity, force, experiment.manifest["device"])
            if was == "finished":
                show_stored(console, notes, store, report, log)
                return
            how = {
                "go_on": was == "unfinished",
                "jobs": side_by_side,
                "checkpoint_every_s": checkpoint_every,
                "elsewhere": elsewhere,
                "split": elsewhere if together else None,
            }
            broken = _run_to_its_end(experiment, store, notes, figures, how)
            results, drawn = experiment.results(), ""
            if not isinstance(broken, ToldToEnd):
                figures.begin(store)
            show_arms(console, results)
            if isinstance(broken, ToldToEnd):  # nobody waits for figures; `gossim plot` draws them
                raise typer.Exit(INTERRUPTED)
            with watch.share("writing"), console.status("Drawing"):
                try:
                    drawn = f"{len(figures.finish(results, store))} figures in {store.figures}, "
                    drawn += write_report(results, store) if report else ""
                    drawn += write_scalars(results, store, log) if log else ""
                except RunError as error:
                    broken = broken or error
    if stopwatch:
        from .tables import show, wall_time

        show(console, wall_time(stopwatch.read()))
    console.print(f"{drawn}tables in {store.path}", highlight=False, markup=False)
    if isinstance(broken, KeyboardInterrupt):
        raise typer.Exit(INTERRUPTED)
    if broken:
        raise broken


def _run_to_its_end(
    experiment: Experiment, store: RunDirectory, notes: Console, figures: Drawer, how: Mapping[str, Any]
) -> RunError | KeyboardInterrupt | None:
    """Run the experiment, and return the error that ended it early, if any. What was recorded is shown and drawn either
    way.
    """
    from ..estimates.limits import arms_s
    from .progress import LiveProgress

    estimated_s = arms_s(experiment.scenario, experiment.gradients)
    side_by_side = how["elsewhere"].slots if how["elsewhere"] and not how["split"] else how["jobs"]
    try:
        with LiveProgress(experiment.scenario, notes, estimated_s, side_by_side) as progress:
            experiment.run(store, progress, first_seed_ended=lambda: figures.begin(store), **how)
    except RunError as error:
        return error
    except KeyboardInterrupt as error:
        told = f"interrupted; what was recorded is in {store.path}, and the same command continues from there"
        notes.print(told, highlight=False, markup=False)
        return error
    return None


def _refuse_the_impossible(path: Path, settings: Scenario, gradients: bool) -> str | None:
    """Refuse an impossible run before the slow imports. Returns the estimate if the run takes long."""
    from ..estimates.limits import refuse_the_impossible

    try:
        return refuse_the_impossible(settings, gradients, stored=True)
    except InputError as error:
        raise InputError(f"{path}: {error}") from None
