"""The report as a single HTML page that needs no other file."""

from __future__ import annotations

import html
import warnings
from importlib.resources import files
from pathlib import Path
from string import Template

from plotly.offline import get_plotlyjs

from ..analysis.sentences import sentences
from ..analysis.shown_table import ShownTable, shown_table
from ..analysis.summary import summarise
from ..errors import InputError
from ..files.atomic import write_text
from ..tables.run_data import RunData
from .animation import animation, script_json
from .curves import Chart, animation_charts, arm_lines, charts

WORDS = {"accur.": "accuracy", "consens.": "consensus"}
"""The words that headings of the table abbreviate, because a terminal is narrow."""

LARGEST_PAGE = 8_000_000
"""The largest page, in bytes."""


def write_report(results: RunData, path: Path, lead: str = "") -> None:
    """Write the report of a run to `path`. `lead` is HTML for its beginning.

    Raises:
        InputError: If nothing was recorded, or the file cannot be written.
    """
    text = page(results, lead)
    try:
        write_text(path, text)
    except OSError as error:
        raise InputError(f"{path}: cannot be written: {error.strerror or error}") from None


def page(results: RunData, lead: str = "") -> str:
    """Return the report of a run as HTML. All names are escaped, and nothing is loaded. Raises InputError."""
    if results.is_empty:
        raise InputError("the run was stopped before it recorded anything: there is nothing to report")
    moving = animation(results)
    still, aside = charts(results), animation_charts(results, moving["end_s"]) if moving else []
    shown = [chart.data() for chart in [*aside, *still]]
    name = results.scenario.title or ", ".join(results.scenario.arms)
    parts = {
        "title": html.escape(name),
        "lead": lead,
        "about": html.escape(_about(results)),
        "table": html_table(shown_table(summarise(results), results.scenario)),
        "sentences": "".join(f"<li>{html.escape(sentence)}</li>" for sentence in sentences(results)),
        "animation": asset("animation.html") if moving else "",
        "beside": _boxes(aside),
        "charts": _boxes(still),
        "data": script_json({"animation": moving, "charts": shown, "arms": arm_lines(results)}),
        "style": asset("page.css"),
        "plotly": get_plotlyjs().replace("</script", "<\\/script"),
        "script": asset("run.js") + asset("charts.js") + asset("animation.js"),
        "scenario": html.escape(results.scenario.to_yaml()),
    }
    parts["animation"] = Template(parts["animation"]).substitute(beside=parts.pop("beside"))
    return Template(asset("page.html")).substitute(parts)


def animation_page(results: RunData) -> str:
    """Return the animation alone as a small page, or nothing if no activity was recorded.

    In a frame, it sends its height to the page around it, as a message `{animationHeight: pixels}`.
    """
    if (moving := animation(results)) is None:
        return ""
    return Template(asset("animation_page.html")).substitute(
        title=html.escape(results.scenario.title or "gossim"),
        animation=Template(asset("animation.html")).substitute(beside=""),
        data=script_json({"animation": moving, "arms": arm_lines(results)}),
        style=asset("page.css"),
        script=asset("run.js") + asset("animation.js"),
    )


def film_page(results: RunData) -> str:
    """Deprecated alias of `animation_page`."""
    warnings.warn("`film_page` is deprecated; use `animation_page` instead", DeprecationWarning, stacklevel=2)
    return animation_page(results)


def asset(name: str) -> str:
    return (files(__package__) / name).read_text(encoding="utf-8")


def _about(results: RunData) -> str:
    """Return a line that says where the numbers come from."""
    manifest, seeds = results.manifest, results.scenario.seeds
    which = f"seed {seeds[0]}" if len(seeds) == 1 else f"seeds {seeds[0]} to {seeds[-1]}"
    version = manifest.get("versions", {}).get("gossim", "")
    status = manifest.get("status", "")
    ended = "" if status == "complete" else f" The run is {status}: what was recorded until then is shown."
    return f"gossim {version}, {which}, device {manifest.get('device', 'none')}.{ended}"


def html_table(table: ShownTable) -> str:
    headings = ["\n".join(WORDS.get(line, line) for line in heading.split("\n")) for heading in table.headings]
    heads = "".join(f'<th scope="col">{_lines(heading)}</th>' for heading in ["arm", *headings])
    rows = "".join(
        f'<tr><th scope="row">{_lines(label)}</th>{"".join(f"<td>{_lines(cell)}</td>" for cell in cells)}</tr>'
        for label, cells in table.rows
    )
    caption = html.escape(table.caption)
    return f"<table><caption>{caption}</caption><thead><tr>{heads}</tr></thead><tbody>{rows}</tbody></table>"


def _lines(text: str) -> str:
    return html.escape(text).replace("\n", "<br>")


def _boxes(charts: list[Chart]) -> str:
    """Return a place for each chart, with its heading."""
    return "".join(
        f'<figure class="chart"><figcaption id="{chart.key}-name">{html.escape(chart.heading)}</figcaption>'
        f'<div id="{chart.key}" class="plot" role="group" aria-labelledby="{chart.key}-name"></div>'
        f'<p class="note">{html.escape(chart.note)}</p></figure>'
        for chart in charts
    )
