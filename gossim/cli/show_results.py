"""Show and write the results of a run that has just stopped or was stored earlier."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ..errors import InputError, RunError
from ..formatting import listed, shell_line
from ..process.console import show_warnings
from .next_command import as_argument

if TYPE_CHECKING:
    from rich.console import Console

    from ..results import Results
    from ..tables.run_directory import RunDirectory


def show_arms(console: Console, results: Results, directory: Path) -> None:
    """Print the table of the arms, their comparison, and the notes on consensus."""
    from ..analysis.consensus_notes import distance_note, weight_note
    from ..analysis.shown_table import shown_table
    from ..schema.violations import short
    from .tables import show, terminal_table

    if results.is_empty:
        return
    summary = results.summary()
    show(console, terminal_table(shown_table(summary, results.scenario), results.scenario.title))
    for names in dict.fromkeys(map(short, results.manifest.get("classes", {}).values())):
        console.print(f"classes, numbered from 0: {names}", highlight=False, markup=False)
    rate = _shared_rate(results)
    if rate is not None:
        advice = "which may favor some of them; `gossim tune` finds the best for each"
        console.print(f"All arms have the learning rate {short(rate)}, {advice}.", highlight=False, markup=False)
    show_verdicts(console, results, directory)
    if notes := list(filter(None, [weight_note(results), distance_note(results, summary)])):
        wrapped = [textwrap.fill(note, console.width, break_on_hyphens=False) for note in notes]
        console.print("\n".join(["", *wrapped]), highlight=False, markup=False)
    if checks := [entry["verified"] for entry in results.manifest["runs"] if "verified" in entry]:
        snapshots, sums, errors = ([check[key] for check in checks] for key in ("snapshots", "sums", "sum_error"))
        within = f", and {sum(sums):,} all-reduces are within {max(errors):.1g} of it" if any(sums) else ""
        console.print(f"verified: {sum(snapshots):,} snapshots match their replay bit for bit{within}", highlight=False)


def show_verdicts(console: Console, results: Results, directory: Path) -> None:
    """Print the diagnosis with its remedy, and the sentences that compare the arms."""
    from ..analysis.diagnosis import late_warnings
    from ..analysis.verdicts.next_steps import tune_command
    from ..analysis.verdicts.paired import RunComparison
    from ..analysis.verdicts.sentences import paragraphs
    from ..scenario.defaults import NO_CLUSTER_NOTE

    show_warnings(late_warnings(results), console.quiet)
    if results.time_words == "steps":
        console.print(NO_CLUSTER_NOTE, highlight=False, markup=False)
    comparison = RunComparison(results)
    for finding in comparison.findings:
        console.print(f"Diagnosis of {finding.sentence}", highlight=False, markup=False)
    if command := tune_command(results.scenario, comparison.findings, as_argument(directory)):
        console.print(f"  {command}", highlight=False, markup=False, soft_wrap=True)
    for paragraph in paragraphs(comparison):
        console.print(paragraph, highlight=False, markup=False)


def show_controls_command(console: Console, results: Results, command: str) -> None:
    """Print why and how to add controls, if the run has a use for them."""
    from ..analysis.verdicts.next_steps import controls_advice

    if advice := controls_advice(results):
        console.print(f"{advice}\n  {command}", highlight=False, markup=False, soft_wrap=True)


def computed_on(manifests: Iterable[Mapping[str, Any]]) -> str:
    """Return the start of a line that names the devices of these runs. It is empty if none computed gradients."""
    devices = []
    for manifest in manifests:
        if manifest.get("device") == "cuda":
            devices.append(f"the GPU ({manifest.get('device_name')})")
        elif manifest.get("device") == "cpu":
            devices.append("the CPU")
    return f"computed on {listed(list(dict.fromkeys(devices)))}; " if devices else ""


def show_overview(console: Console, store: RunDirectory) -> None:
    """Name the figure to open first, or the command that adds it to the figures of an earlier version."""
    path = store.figures / "overview.png"
    if path.is_file():
        console.print(f"Open {path} first.", highlight=False, markup=False, soft_wrap=True)
    elif any(store.figures.glob("*.png")):
        command = shell_line(["gossim", "plot", str(store.path)])
        console.print(f"To add figures/overview.png: {command}", highlight=False, markup=False, soft_wrap=True)


def _shared_rate(results: Results) -> object:
    """Return the common learning rate if several algorithms were trained and all used the same one, else None."""
    arms = results.scenario.arms.values()
    rates = {arm.optimizer.learning_rate for arm in arms if arm.optimizer}
    compared = len({arm.algorithm.name for arm in arms}) > 1 and results.probes["train_loss"].notna().any()
    return rates.pop() if compared and len(rates) == 1 else None


def write_files(results: Results, store: RunDirectory, jobs: int | None, report: bool, trackers: list[str]) -> str:
    """Write the figures and any requested report and logs, and describe their locations. Raises RunError."""
    from ..analysis.export.trackers import write_logs
    from ..estimates.machine import cores, under_torchrun
    from ..runner.figures import draw_run

    draw_run(results, store, jobs or (1 if under_torchrun() else cores()))
    where = f"figures in {store.figures}, "
    if report and not results.is_empty:
        try:
            with store.reserved():
                results.report(store.report)
        except InputError as error:
            raise RunError(f"{error}; the tables are complete, and `gossim report` writes it") from None
        where += f"report in {store.report}, "
    return where + "".join(f"scalars in {folder}, " for folder in write_logs(results, dict.fromkeys(trackers), store))
