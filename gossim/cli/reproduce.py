"""`gossim reproduce`: list published results, or run them and compare gossim's numbers with their sources'."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from ..base.errors import InputError, did_you_mean, printable
from ..base.files.shipped import named_scenarios
from ..base.formatting import counted
from ..base.process.console import new_console, show_warnings
from .options import Changes, Jobs, Varied, parse_vary_option, permit_imports
from .overrides import default_name, load_with_changes

if TYPE_CHECKING:
    from rich.console import Console

    from ..published.comparison import Published, Row
    from ..results import Results
    from ..scenario.scenario import Scenario

NAMES = "Results to run, or `all` for all quick ones. Without a name, list them."
OUT = "Keep the tables of each run in a directory under DIR, from which it also resumes."
FROM = "Instead of running the result, measure this finished run of its scenario, or of an edited copy."

SHOWN = ("arm", "measure", "source", "gossim", "verdict")
"""The columns of the comparison that a terminal shows."""


def reproduce_command(
    names: Annotated[list[str] | None, typer.Argument(metavar="[NAME]...", help=NAMES, show_default=False)] = None,
    quick: Annotated[bool, typer.Option("--all", help="Run all quick results.")] = False,
    changes: Changes = [],  # noqa: B006 (typer reads it and never changes it)
    vary: Varied = [],  # noqa: B006
    out: Annotated[Path | None, typer.Option(metavar="DIR", help=OUT)] = None,
    finished: Annotated[Path | None, typer.Option("--from", metavar="DIR", help=FROM)] = None,
    jobs: Jobs = None,
) -> None:
    """Run published experiments, and compare with their sources.

    Each experiment is an ordinary scenario, which `gossim new NAME` copies. A difference from the source is not an
    error.

    Examples:
        gossim reproduce
        gossim reproduce fastest_weights
    """
    from ..published.catalogue import RESULTS
    from ..published.comparison import LEGEND, TOO_NOISY, compare

    console = new_console(highlight=False, markup=False)
    names = names or []
    chosen = _choose([*names, "all"] if quick else names)
    options = {"--set": changes, "--vary": vary, "--out": out, "--jobs": jobs, "--from": finished}
    given = [option for option, value in options.items() if value]
    if given and not chosen:
        raise InputError(f"{given[0]}: needs the name of a result; `gossim reproduce` lists them")
    if finished and (len(chosen) > 1 or len(given) > 1):
        raise InputError("--from: measures one finished run, so it takes one name and no other option")
    if not chosen:
        _show_list(console)
        return
    permit_imports()
    grid = parse_vary_option(vary)
    rows = []
    scenarios = {name: load_with_changes(named_scenarios()[name], changes, {}, grid) for name in chosen}
    for name, scenario in scenarios.items():
        directory = out and out / default_name(Path(name), [*changes, *vary])
        results = open_finished(finished) if finished else _run(name, scenario, directory, jobs)
        compared = compare(name, RESULTS[name], results)
        _show_result(console, name, RESULTS[name], compared, results.scenario.repeats)
        rows += compared
    paired = [row for row in rows if row.value]
    if not all(row.agrees for row in paired):
        console.print(LEGEND)
    if paired:
        console.print(f"{sum(row.agrees for row in paired)} of {len(paired)} values agree with their source.")
    noisy = sum(row.verdict == TOO_NOISY for row in paired)
    if noisy:
        console.print(f"{TOO_NOISY.capitalize()}: {counted(noisy, 'value')}. Raise the seeds with `--set repeats=N`.")
    if len(paired) < len(rows):
        console.print("An arm with other settings than the shipped scenario's is measured, but not compared.")


def _choose(names: list[str]) -> list[str]:
    """Return the results that the arguments name. Raises InputError if one is unknown."""
    from ..published.catalogue import RESULTS

    chosen = []
    for name in names:
        if name != "all" and name not in RESULTS:
            hint = did_you_mean(name, [*RESULTS, "all"]) or "; `gossim reproduce` lists them"
            raise InputError(f"{name}: unknown published result{hint}")
        chosen += [key for key, result in RESULTS.items() if not result.slow] if name == "all" else [name]
    return list(dict.fromkeys(chosen))


def open_finished(directory: Path) -> Results:
    """Open a run directory. Raises InputError unless its run is complete."""
    from ..results import Results

    results = Results.open(directory)
    status = results.manifest["status"]
    if status != "complete":
        raise InputError(f"{directory}: its status is '{status}', but only a complete run can be compared")
    return results


def _run(name: str, scenario: Scenario, directory: Path | None, jobs: int | None) -> Results:
    from ..runner.progress_bars import LiveProgress
    from ..runner.run import run
    from ..runner.workload import Workload

    notes = new_console(stderr=True, highlight=False, markup=False)
    notes.print(f"running {name}" + (f" in {directory}" if directory else ""), markup=False)
    show_warnings(scenario.warnings)
    Workload.of_runs([scenario]).announce(notes.print)
    with LiveProgress(scenario, notes) as progress:
        return run(scenario, directory, jobs=jobs, figures=False, quiet=True, progress=progress)


def _show_list(console: Console) -> None:
    from rich import box
    from rich.table import Table

    from ..published.catalogue import RESULTS

    table = Table(title="published results", title_justify="left", box=box.HORIZONTALS, pad_edge=False, show_lines=True)
    table.add_column("name", no_wrap=True)
    for heading in ("result", "kind of source", "time"):
        table.add_column(heading, overflow="fold")
    for name, result in RESULTS.items():
        table.add_row(name, result.title, result.kinds, result.slow or "quick")
    console.print(table)
    console.print("`gossim reproduce NAME` runs one, and `gossim new NAME` copies its scenario.")
    console.print("`gossim reproduce all` runs the quick ones, in about five minutes.")


def _show_result(console: Console, name: str, published: Published, rows: list[Row], seeds: int) -> None:
    from rich import box
    from rich.table import Table
    from rich.text import Text

    from ..published.comparison import HEADINGS

    console.print(f"{name}: {published.title} ({counted(seeds, 'seed')})", style="bold")
    console.print(f"Source ({published.kinds}): {published.source}")
    for caveat in published.caveats:
        console.print(f"- {caveat}")

    # Words wrap within their cells, so that the numbers and the verdict stay side by side.
    table = Table(box=box.HORIZONTALS, pad_edge=False, padding=(0, 1, 0, 0))
    for heading in SHOWN:
        table.add_column(heading, no_wrap=heading in ("arm", "source"), overflow="fold")
    for row in rows:
        cells = dict(zip(HEADINGS, row.cells(), strict=True))
        table.add_row(*(Text(printable(cells[heading])) for heading in SHOWN))
    console.print(table)
