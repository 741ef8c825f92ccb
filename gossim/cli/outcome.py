"""Show and write the results of a run that has ended, now or earlier."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ..errors import InputError, RunError

if TYPE_CHECKING:
    from rich.console import Console

    from ..results import Results
    from ..tables.run_directory import RunDirectory


def show_arms(console: Console, results: Results) -> None:
    """Print the table of the arms, and the comparison in sentences."""
    from ..schema.violations import short
    from .tables import comparison, show

    if results.is_empty:
        return
    show(console, comparison(results))
    for names in dict.fromkeys(map(short, results.manifest.get("classes", {}).values())):
        console.print(f"classes, from 0: {names}", highlight=False, markup=False)
    if (rate := _shared_rate(results)) is not None:
        advice = "which may suit one better than another; `gossim tune` finds the best for each"
        console.print(f"All arms have the learning rate {short(rate)}, {advice}.", highlight=False, markup=False)
    for sentence in results.sentences():
        console.print(sentence, highlight=False, markup=False)


def write_report(results: Results, store: RunDirectory) -> str:
    """Write the report, and print where it is. Raises RunError if it cannot be written."""
    if results.is_empty:
        return ""
    try:
        results.report(store.report)
    except InputError as error:
        raise RunError(f"{error}; the tables are complete, and `gossim report` writes it") from None
    return f"report in {store.report}, "


def write_scalars(results: Results, store: RunDirectory, trackers: list[str]) -> str:
    """Write the scalars for each tracker, and print where they are. Raises RunError if they cannot be written."""
    from ..runner.trackers import log

    return "".join(f"scalars in {folder}, " for folder in log(results, dict.fromkeys(trackers), store))


def show_stored(console: Console, notes: Console, store: RunDirectory, report: bool, trackers: list[str]) -> None:
    """Print the results of a complete run, and draw its figures if they are missing.

    With `report`, also write its report; with `trackers`, also write its scalars.

    Raises:
        RunError: If an arm had failed.
    """
    from ..results import Results
    from ..runner.drawing import are_drawn, draw
    from ..runner.run import errors_of

    results = Results.of(store.read(imports=True))
    notes.print(f"{store.path}: already holds this run; --force runs it again", highlight=False, markup=False)
    show_arms(console, results)
    if not are_drawn(results, store):
        with store.reserved(), console.status("Drawing"):
            draw(results, store)
    if report or trackers:
        with store.reserved(), console.status("Drawing"):
            also = (write_report(results, store) if report else "") + (
                write_scalars(results, store, trackers) if trackers else ""
            )
        console.print(also.rstrip(", "), highlight=False, markup=False)
    console.print(f"figures in {store.figures}, tables in {store.path}", highlight=False, markup=False)
    if errors := errors_of(results):
        raise RunError(errors)


def _shared_rate(results: Results) -> object:
    """Return the learning rate with which several algorithms have learned, if all have the same."""
    arms = results.scenario.arms.values()
    rates = {arm.optimizer.learning_rate for arm in arms if arm.optimizer}
    compared = len({arm.algorithm.name for arm in arms}) > 1 and results.probes["train_loss"].notna().any()
    return rates.pop() if compared and len(rates) == 1 else None
