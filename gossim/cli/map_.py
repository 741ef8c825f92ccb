"""The `gossim map` command."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from ..errors import InputError
from ..process.console import new_console, show_warnings
from .options import INTERRUPTED, Changes, Jobs, NoLimits, Quiet, ScenarioFile, permit_imports
from .overrides import default_name, load_with_changes

if TYPE_CHECKING:
    import pandas as pd

BANDWIDTHS = "Link speeds, e.g. 100Mbit/s,10Gbit/s  [default: one model takes 0.01 to 10 steps to send]"


def map_command(
    scenario: ScenarioFile,
    changes: Changes = [],  # noqa: B006 (typer reads it and never changes it)
    factors: Annotated[str, typer.Option(metavar="F1,F2", help="How many times slower a straggler is.")] = "1,2,5,10",
    bandwidths: Annotated[str | None, typer.Option(metavar="B1,B2", help=BANDWIDTHS)] = None,
    seeds: Annotated[int, typer.Option(metavar="N", min=1, help="Number of seeds that decide each cell.")] = 10,
    out: Annotated[
        Path | None, typer.Option(metavar="DIR", help="Directory  [default: runs/<scenario>,map, plus the changes]")
    ] = None,
    jobs: Jobs = None,
    force: Annotated[bool, typer.Option("--force", help="Run all cells again, even finished ones.")] = False,
    quiet: Quiet = False,
    no_limits: NoLimits = False,
) -> None:
    """Map which of gossip, local SGD and synchronous SGD is soonest.

    The map covers straggler severity and link speed, for persistent and for random stragglers. Every cell is tuned.

    Examples:
        gossim map straggler --factors 1,2,5
    """
    permit_imports()
    slowdowns = _numbers("--factors", factors, None)
    rates = [] if bandwidths is None else _numbers("--bandwidths", bandwidths, "B/s")
    loaded = load_with_changes(scenario, changes, {}, {})
    store = out or Path("runs") / f"{default_name(scenario, changes)},map"
    from ..decide.map.cells import soonest_map
    from ..decide.map.figure import cell_text, draw_map
    from ..formatting import readable_bytes
    from ..plots.figure_files import write_figures

    show = partial(new_console(quiet=quiet).print, highlight=False, markup=False)
    note = partial(new_console(stderr=True, quiet=quiet).print, highlight=False, markup=False)

    def draw(table: pd.DataFrame) -> None:
        write_figures({"map": draw_map(table, loaded, seeds)}, store / "figures", home=store / "figures")

    try:
        table, warnings = soonest_map(
            loaded, store, factors=slowdowns, bandwidths=rates, seeds=seeds,
            force=force, limits=not no_limits, jobs=jobs, on_cell=note, on_table=draw,
        )  # fmt: skip
    except KeyboardInterrupt:
        note(f"interrupted; the same command continues from the results in {store}")
        raise typer.Exit(INTERRUPTED) from None
    show_warnings(warnings, quiet)
    for (_, cell), row in zip(table.iterrows(), table.itertuples(), strict=True):
        place = f"{cell['stragglers']}, {cell['factor']:g}× slower, {readable_bytes(cell['bandwidth_bytes_per_s'])}/s"
        show(f"{place}: {' '.join(cell_text(row))}")
    show("?: unresolved; *: not shown to beat both no communication and one worker")
    show(f"figure in {store / 'figures'}, table in {store / 'map.csv'}")


def _numbers(option: str, text: str, unit: str | None) -> list[float]:
    from ..schema.quantities import in_unit

    try:
        return [float(in_unit(part.strip(), unit)) for part in text.split(",")]
    except InputError as error:
        raise InputError(f"{option} {text}: {error}") from None
    except ValueError:
        raise InputError(f"{option} {text}: must be numbers separated by commas") from None
