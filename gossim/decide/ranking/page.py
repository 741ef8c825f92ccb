"""Render a ranking as one HTML page without scripts: a summary, a table per benchmark, and details per entry."""

from __future__ import annotations

import html
import math
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from string import Template

from ...analysis.controls.arms import CONTROLS
from ...analysis.significance import Standing, median
from ...files import yaml12
from ...formatting import format_3_digits
from ...report.page import asset
from ...scenario.overrides import LEARNING_RATE, Sections, get_path
from ...scenario.vary import format_values
from ...settings import Target
from .findings import format_time, further, places, summary
from .rules import Rules
from .score import Score, Scores, order

DRAWN_SEEDS = 5
"""The number of seeds whose curves the details of an entry show."""

DRAWN_POINTS = 60
"""The approximate maximum number of points of such a curve."""


def ranking_page(rules: Rules, scores: Mapping[str, Scores], retuned: Mapping[str, Scores], unscored: int) -> str:
    """Return the page for the scores by benchmark, and those after repeated tuning. Some entries may be `unscored`."""
    unfinished = ""
    if unscored:
        unfinished = f"<p><strong>This ranking is unfinished: {unscored} entries are missing from the tables.</strong>"
    summaries = []
    sections = []
    details = []
    for benchmark, by_entrant in scores.items():
        if not by_entrant:
            continue
        data = rules.benchmarks[benchmark]
        link = f'<a href="#{benchmark}">{html.escape(data["title"])}</a>'
        summaries.append(f"<li>{link}{_paragraph(summary(by_entrant))}")
        sections.append(_section(benchmark, data, by_entrant, retuned[benchmark]))
        for name, score in by_entrant.items():
            details.append(_details(benchmark, name, score, retuned[benchmark].get(name)))
    template = Template(Path(__file__).with_suffix(".html").read_text(encoding="utf-8"))
    return template.substitute(
        style=asset("page.css"),
        unfinished=unfinished,
        entrants=len({name for by_entrant in scores.values() for name in by_entrant}),
        summary="".join(summaries),
        rules=_items(rules.description()),
        benchmarks="\n".join(sections),
        details="\n".join(details),
    )


def _paragraph(sentences: Iterable[str]) -> str:
    return f"<p>{html.escape(' '.join(sentences))}</p>"


def _items(texts: Iterable[str]) -> str:
    return "".join(f"<li>{html.escape(text)}" for text in texts)


def _section(benchmark: str, data: Sections, scores: Scores, retuned: Scores) -> str:
    standings = order(scores)
    place_of = places(standings)
    rows = []
    for standing in standings:
        name = standing.arm
        cells = list(_cells(standing, scores[name], retuned.get(name)))
        rows.append(_row(benchmark, name, place_of.get(name), cells))
    for name, score in scores.items():
        if not score.spent:
            rows.append(_row(benchmark, name, None, ["cannot run", "", "", "", ""]))
    heads = ["", "entrant", "time", "against the first", "tuned again", "steps", "MB"]
    return (
        f'<section id="{benchmark}"><h2>{html.escape(data["title"])}</h2>{_paragraph([_setting(data)])}'
        f"{_paragraph(summary(scores))}<ul>{_items(further(scores, retuned))}</ul>"
        f"<table><thead><tr><th>{'<th>'.join(heads)}<tbody>{''.join(rows)}</table></section>"
    )


def _setting(data: Sections) -> str:
    model = get_path(data, "problem.model.name") or data["problem"].get("model")
    name = get_path(data, "problem.data.name") or data["problem"].get("data")
    until = data["until"]
    limit = f"{until['time_s']:g} s" if "time_s" in until else f"{until['gradient_steps']:,} steps"
    return f"The model {model} is trained on {name} to {Target(**data['target']).words}, for at most {limit}."


def _row(benchmark: str, name: str, place: int | None, cells: list[str]) -> str:
    link = f'<a href="#{benchmark}-{html.escape(name)}">{html.escape(name)}</a>'
    kind = ' class="control"' if name in CONTROLS else ""
    return f'\n<tr{kind}><td>{place or ""}<th scope="row">{link}<td>{"<td>".join(map(html.escape, cells))}'


def _cells(standing: Standing, score: Score, retuned: Score | None) -> Iterator[str]:
    yield format_time(score)
    found = standing.verdict
    if found:
        outcome = "later" if found.outcome == "higher" else "unresolved"
        yield f"{found.estimate:.2f}× {outcome}" if found.estimate < math.inf else outcome
    else:
        yield ""
    yield format_time(retuned) if retuned else ""
    for middle in (median(score.spent["gradient_steps"]), median(score.sizes_bytes) / 1e6):
        yield format_3_digits(middle) if middle < math.inf else ""


def _details(benchmark: str, name: str, score: Score, retuned: Score | None) -> str:
    lines = list(_result_lines(score)) if score.spent else []
    if retuned and retuned.spent:
        lines.append(f"Tuned again: {format_time(retuned)}, with {_chosen(retuned)}.")
    return (
        f'<aside id="{benchmark}-{html.escape(name)}" tabindex="-1"><a href="#closed">Close</a>'
        f"<h2>{html.escape(name)}: {benchmark.replace('_', ' ')}</h2>"
        f"<ul>{_items(lines + score.notes)}</ul>{_curves(score)}"
        f"<p>The scenario, for <code>gossim run</code>:<pre>{html.escape(yaml12.write(score.scenario))}</pre></aside>"
    )


def _result_lines(score: Score) -> Iterator[str]:
    """Describe the medians, the time of each seed and the chosen values of an entrant that has run."""
    medians = format_time(score)
    steps = median(score.spent["gradient_steps"])
    if steps < math.inf:
        size_mb = median(score.sizes_bytes) / 1e6
        medians += f", with {format_3_digits(steps)} steps and {format_3_digits(size_mb)} MB"
    yield f"Median: {medians}."
    by_seed = ", ".join(format_3_digits(time_s) if time_s < math.inf else "missed" for time_s in score.times_s)
    yield f"Seconds by seed: {by_seed}."
    among = f" from {len(score.trials)} trials" if score.trials else ""
    yield f"Chosen{among}: {_chosen(score)}."


def _chosen(score: Score) -> str:
    return format_values(score.chosen or {LEARNING_RATE: get_path(score.scenario, LEARNING_RATE)})


def _curves(score: Score) -> str:
    """Return an SVG plot of the target's metric over time, with one line per seed. Large values are clipped."""
    curves = [list(zip(*curve, strict=True)) for curve in score.curves[:DRAWN_SEEDS] if curve]
    if not curves:
        return ""
    target = Target(**score.scenario["target"])
    end_s = max(curve[-1][0] for curve in curves) or 1.0
    top = 1.25 * max(target.goal, curves[0][0][1])
    lines = ""
    for curve in curves:
        stride = math.ceil(len(curve) / DRAWN_POINTS)
        thinned = [*curve[:-1:stride], curve[-1]]
        points = (f"{400 * t / end_s:.0f} {200 - 200 * min(2, y / top):.0f}" for t, y in thinned)
        lines += "M" + " ".join(points)
    level = round(200 - 200 * target.goal / top)
    label = html.escape(target.measure.replace("_", " "))
    return (
        f'<svg viewBox="-45 -25 455 255" role="img" aria-label="{label} over time"><path d="M0 0V200H400"/>'
        f'<svg width="400" height="200"><path class="seeds" d="{lines}"/></svg><path d="M0 {level}H400" class="goal"/>'
        f'<text y="-10">{label} of {len(curves)} seeds; dashed: the target</text><g text-anchor="end">'
        f'<text x="-5" y="8">{format_3_digits(top)}</text><text x="-5" y="{level + 4}">{target.goal:g}</text>'
        f'<text x="-5" y="214">0</text><text x="400" y="218">{format_3_digits(end_s)} s</text></g></svg>'
    )
