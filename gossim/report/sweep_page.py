"""Render the report of a sweep as one HTML page without scripts: its answer and its figures."""

from __future__ import annotations

import html
from collections.abc import Mapping, Sequence
from string import Template

from matplotlib.figure import Figure

from ..analysis.answer import answer_html, verdict_text
from ..analysis.measures.cells import Cell, View, check_view
from ..analysis.measures.records import SweepData
from ..base.files.file_names import FileNames
from ..base.formatting import counted
from ..plots import draw_named, draw_sweep
from ..plots.comparison import draw_comparison
from .page import asset, image, with_code
from .paper_tables import hyperparameter_table, result_table

WITHOUT_SCRIPTS = "default-src 'none'; style-src 'unsafe-inline'; img-src data:"
"""The content security policy of the page."""


def sweep_page(results: SweepData, cells: Sequence[Cell]) -> str:
    """Return the report of a sweep. `cells` are its points, of which at least one has results."""
    figures = draw_named(results) | draw_sweep(results)
    return _page(cells, answer_html(results, details=True), figures)


def tuned_sweep_page(cells: Sequence[Cell], tuned_by: str | None) -> str:
    """Return the report of a sweep whose points were tuned for the metric `tuned_by`, or else for the default."""
    scenarios = [cell.results.scenario for cell in cells if cell.results]
    view = View().showing(tuned_by, scenarios[0])
    check_view(view, scenarios)

    verdicts = [f"{cell.label}: {verdict_text(cell.results)}" for cell in cells if cell.results]
    answer = "".join(f"<p>{html.escape(verdict)}</p>" for verdict in verdicts)
    for table in (result_table(cells, view), hyperparameter_table(cells)):
        answer += f'<pre tabindex="0">{html.escape(table.text())}</pre>'
    return _page(cells, answer, {"comparison": draw_comparison(cells, view)})


def _page(cells: Sequence[Cell], answer: str, figures: Mapping[str, Figure]) -> str:
    scenarios = [cell.results.scenario for cell in cells if cell.results]
    file_names = FileNames([[scenario.to_data() for scenario in scenarios], [dict(cell.values) for cell in cells]])
    title = scenarios[0].shown_title or ", ".join(scenarios[0].arms)
    images = "".join(image(name, figure) for name, figure in figures.items())
    return Template(asset("head.html") + asset("sweep_page.html")).substitute(
        policy=WITHOUT_SCRIPTS,
        title=file_names.in_html(html.escape(title)),
        about=file_names.in_html(html.escape(_about(cells))),
        answer=with_code(file_names.in_html(answer)),
        figures=f"<h2>Figures</h2>{images}" if images else "",
        style=asset("page.css"),
    )


def _about(cells: Sequence[Cell]) -> str:
    """Return a line with the size of the sweep, and the points that are incomplete."""
    text = f"A sweep of {counted(len(cells), 'point')}."
    incomplete = [cell.label for cell in cells if not cell.results or cell.results.manifest["status"] != "complete"]
    if incomplete:
        text += f" The results are partial, because these points are not complete: {'; '.join(incomplete)}."
    return text
