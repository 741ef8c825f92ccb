"""`gossim plot`."""

from __future__ import annotations

import sys
from contextlib import nullcontext
from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, NamedTuple

import typer

from ..errors import InputError, nearest
from ..process.console import new_console
from .options import Imports, permit_imports

if TYPE_CHECKING:
    from ..plots.style import Look
    from ..results import Results
    from ..tables.run_data import RunData
    from ..tables.run_directory import RunDirectory

NARROWEST, WIDEST = 3.0, 40.0
"""Allowed widths of a figure, in inches."""

PRINTED = 300
"""Dots per inch for `--style paper`."""


class Style(StrEnum):
    """The audience of figures."""

    paper = "paper"
    talk = "talk"


class Band(StrEnum):
    """What is drawn around the mean over seeds."""

    range = "range"
    sem = "sem"
    ci95 = "ci95"


Formats = Annotated[str, typer.Option("--format", metavar="pdf,svg,png", help="File formats, separated by commas.")]
For = Annotated[
    Style,
    typer.Option("--style", help="talk: for a projector; paper: 3.3 inches wide, without a title."),
]
Width = Annotated[
    float | None, typer.Option(metavar="INCHES", help="The width of each figure, with texts in proportion.")
]
Around = Annotated[
    Band,
    typer.Option(
        help="Band around the mean over seeds: lowest to highest, ± standard error, or 95% confidence interval."
    ),
]
Arms = Annotated[list[str], typer.Option("--arms", metavar="A,B", help="Draw only these arms, separated by commas.")]
LatexFonts = Annotated[
    bool, typer.Option("--latex-fonts", help="Use LaTeX's font: Latin Modern if installed, otherwise STIX.")
]


class Drawing(NamedTuple):
    """How figures are drawn and written. If `width` is None, each figure has a suitable one."""

    formats: list[str]
    width: float | None
    look: Look


def drawing_options(formats: str, style: Style, width: float | None, band: Band, latex: bool) -> Drawing:
    """Read these options. Raises InputError."""
    from ..plots.figure_files import EVERY_FORMAT
    from ..plots.style import COLUMN_INCHES, Look

    wanted = list(dict.fromkeys(formats.split(",")))
    for each in wanted:
        if each not in EVERY_FORMAT:
            raise InputError(f"--format {formats}: unknown format '{each}'{nearest(each, EVERY_FORMAT)}")
    if width is not None and not NARROWEST <= width <= WIDEST:
        raise InputError(f"--width {width:g}: must be a number of inches from {NARROWEST:g} to {WIDEST:g}")
    if style is Style.talk:
        return Drawing(wanted, width, Look(band.value, latex=latex))
    look = Look(band.value, titled=False, latex=latex, dots_per_inch=PRINTED)
    return Drawing(wanted, COLUMN_INCHES if width is None else width, look)


def plot_command(
    directory: Annotated[Path, typer.Argument(metavar="RUN_DIR", help="A run directory or a sweep directory.")],
    theory: Annotated[
        bool, typer.Option("--theory", help="Also draw the theoretical consensus distance, if there is a formula.")
    ] = False,
    compare: Annotated[
        Path | None, typer.Option(metavar="RUN_DIR", help="Draw the arms of both runs in the same figures.")
    ] = None,
    out: Annotated[
        Path | None,
        typer.Option(metavar="DIR", help="[default: RUN_DIR/figures; with --compare, compared_with_<other> in it]"),
    ] = None,
    formats: Formats = "png,svg",
    style: For = Style.talk,
    width: Width = None,
    band: Around = Band.range,
    arms: Arms = [],  # noqa: B006 (typer reads it and never changes it)
    latex_fonts: LatexFonts = False,
    imports: Imports = False,
) -> None:
    """Draw the figures of a run, of two runs, or of a sweep.

    For a sweep, the curves of all points are drawn in the same figures.
    """
    from ..results import Results
    from ..tables.run_directory import RunDirectory

    if theory and compare is not None:
        raise InputError("--theory and --compare: draw the theory of one run at a time")
    if arms and compare is not None:
        raise InputError("--arms and --compare: choose the arms of one run at a time")
    how = drawing_options(formats, style, width, band, latex_fonts)
    if imports:
        permit_imports()
    if (directory / "sweep.yaml").is_file():
        if theory or compare is not None:
            raise InputError(f"{directory}: is a sweep; --theory and --compare are for a run, as of one of its points")
        _plot_points(directory, arms, how, out)
        return
    store = RunDirectory(directory)
    store.manifest()  # reports a directory that is not a run's
    if out is not None:
        RunDirectory.reject_figure_folder(out)
    with store.reserved(create=False) if out is None else nullcontext():
        results = Results.of(store.read_recorded(imports))
        if compare is None:
            _plot(store, _some(results, arms), theory, how, out)
        else:
            _plot_beside(store, results, RunDirectory(compare), how, out)


def _some(results: RunData, arms: list[str]) -> RunData:
    """Return the requested arms, or all of them by default."""
    from ..analysis.some_arms import SomeArms, chosen_arms

    return SomeArms.of(results, chosen_arms(arms, results.scenario.arms)) if arms else results


def _say_what_ended_early(results: RunData) -> None:
    """Print the errors of the arms that are drawn, because their curves are short or missing."""
    for entry in results.manifest["runs"]:
        if entry.get("error") and entry["arm"] in results.scenario.arms:
            print(entry["error"], file=sys.stderr)


def _plot_points(directory: Path, arms: list[str], how: Drawing, out: Path | None) -> None:
    """Draw the curves of the points of a sweep."""
    from ..plots import FIGURES, draw
    from ..plots.comparable import COMPARED
    from ..plots.figure_files import write_figures
    from ..runner.sweep_directory import points_together

    home = directory / "figures"
    whole, missing = points_together(directory)
    for reason in missing:
        print(reason, file=sys.stderr)
    results = _some(whole, arms)
    _say_what_ended_early(results)
    figures = draw(results, False, how.width, how.look, names=[n for n in COMPARED if n in FIGURES])
    if not figures:
        raise InputError(f"{directory}: has nothing that can be drawn")
    for path in write_figures(figures, out or home / "curves", home, how.formats, how.look):
        print(path)


def _plot(store: RunDirectory, results: RunData, theory: bool, how: Drawing, out: Path | None) -> None:
    """Draw the figures of one run."""
    from ..plots import draw
    from ..plots.figure_files import write_figures

    without = {}
    if theory:
        from ..plots.predicted import predictions

        without = predictions(results)[1]
    figures = draw(results, theory, how.width, how.look)
    _say_what_ended_early(results)
    for path in write_figures(figures, out or store.figures, store.figures, how.formats, how.look):
        print(path)
    if without:
        told = ", ".join(f"{arm} ({reason})" for arm, reason in without.items())
        print(f"no theory for {told}", file=sys.stderr)


def _plot_beside(store: RunDirectory, results: Results, other: RunDirectory, how: Drawing, out: Path | None) -> None:
    """Show two runs in one table and one set of figures."""
    from ..analysis.fidelity import how_far_off
    from ..analysis.side_by_side import distinct_names
    from ..plots import draw_pair
    from ..plots.comparable import COMPARED, left_out
    from ..plots.figure_files import write_figures
    from ..plots.metrics import requested_metrics
    from .tables import comparison, show

    second = other.read_recorded()
    pair = results.beside(second, distinct_names(store.path, other.path))
    for name, run in zip(pair.names, pair.runs, strict=True):
        if run.manifest["status"] != "complete":
            status = run.manifest["status"]
            print(f"{name}: status '{status}'; what was recorded until then is shown", file=sys.stderr)
    figures, reasons = draw_pair(pair, how.width, how.look), left_out(pair)
    for figure in COMPARED:
        if figure not in figures and (figure != "metrics" or requested_metrics(pair)):
            print(f"no figure {figure}: {reasons.get(figure, 'every seed diverged')}", file=sys.stderr)
    if not figures:
        raise InputError(f"{other.path}: has nothing that can be drawn beside {store.path}")
    show(new_console(), comparison(pair))
    for sentence in how_far_off(results, second):
        print(sentence)
    for path in write_figures(figures, out or store.compared_with(pair.names[1]), store.figures, how.formats, how.look):
        print(path)
