"""Render a ranking as one HTML page without scripts: a chart, the findings and tables by benchmark, and details."""

from __future__ import annotations

import base64
import html
import math
from collections.abc import Iterable, Iterator
from pathlib import Path
from string import Template

from ...analysis.comparisons.significance import Standing, Verdict
from ...analysis.measures.censored import median
from ...base.files import yaml12
from ...base.files.file_names import FileNames
from ...base.formatting import format_3_digits
from ...plots.figure_files import render
from ...report.page import asset
from ...scenario.controls.names import CONTROLS
from ...scenario.overrides import LEARNING_RATE, ScenarioDict, get_path
from ...scenario.variant_names import format_values
from ...tables.kept_files import kept_in
from ...timing.settings import Target
from ..study.score import SCORE, SCREENING, Score, Scores, order, search_order
from .chart import draw_chart
from .findings import format_screening, format_time, further, places, screening_quality, summary
from .leads import Leads, leads
from .rules import Rules, Stored

PAGE = "ranking.html"
CHART = "ranking.png"

DRAWN_SEEDS = 5
"""The number of seeds whose curves the details of an entry show."""

DRAWN_POINTS = 60
"""The approximate maximum number of points of such a curve."""


def write_page(folder: Path, rules: Rules, stored: Stored, unscored: int) -> None:
    """Write the page and its chart, if there is any score."""
    if not any(stored[SCORE].values()):
        return
    chart = render(draw_chart(rules, stored[SCORE]), "png")
    kept = kept_in(folder)
    kept.write(folder / CHART, chart)
    kept.write(folder / PAGE, ranking_page(rules, stored, chart, unscored))


def ranking_page(rules: Rules, stored: Stored, chart: bytes, unscored: int) -> str:
    """Return the page for the stored results and the PNG of their `chart`. Some entries may be `unscored`."""
    warnings = [f"{text[0].upper()}{text[1:]}." for text in rules.warnings()]
    if unscored:
        warnings.append(f"This ranking is unfinished: {unscored} entries are missing from the tables.")

    benchmarks = [benchmark for benchmark, scores in stored[SCORE].items() if scores]
    details = []
    for benchmark in benchmarks:
        for name, score in stored[SCORE][benchmark].items():
            details.append(_details(benchmark, name, score))

    template = Template(Path(__file__).with_suffix(".html").read_text(encoding="utf-8"))
    page = template.substitute(
        style=asset("page.css"),
        warnings="".join(f"<p><strong>{html.escape(text)}</strong></p>" for text in warnings),
        chart=base64.b64encode(chart).decode(),
        targets=_targets(rules, benchmarks),
        benchmarks="\n".join(_benchmark_section(rules, stored, benchmark) for benchmark in benchmarks),
        screening=_screening_section(rules, stored, benchmarks),
        rules=_items(rules.description()),
        details="\n".join(details),
    )
    scenarios = [score.scenario for scores in stored[SCORE].values() for score in scores.values()]
    return FileNames([rules.benchmarks, scenarios]).in_html(page)


def _paragraph(sentences: Iterable[str]) -> str:
    return f"<p>{html.escape(' '.join(sentences))}</p>"


def _items(texts: Iterable[str]) -> str:
    return "".join(f"<li>{html.escape(text)}" for text in texts)


def _targets(rules: Rules, benchmarks: list[str]) -> str:
    """State each target beside its trivial baseline. One that only some benchmarks have begins with their titles."""
    titles: dict[str, list[str]] = {}
    for benchmark in benchmarks:
        data = rules.benchmarks[benchmark]
        text = f"{_setting(data)} {rules.trivial_baseline(benchmark)}"
        titles.setdefault(text, []).append(data["title"])

    usual = max(titles, key=lambda text: len(titles[text]))
    others = [f"{'; '.join(its_titles)}: {text}" for text, its_titles in titles.items() if text != usual]
    return "".join(_paragraph([text]) for text in (usual, *others))


def _setting(data: ScenarioDict) -> str:
    model = get_path(data, "problem.model.name") or data["problem"].get("model")
    name = get_path(data, "problem.data.name") or data["problem"].get("data")
    on_data = f" on {name}" if name else ""
    return f"The model {model} is trained{on_data} to {Target(**data['target']).words}."


def _benchmark_section(rules: Rules, stored: Stored, benchmark: str) -> str:
    data = rules.benchmarks[benchmark]
    scores = stored[SCORE][benchmark]
    screenings = stored[SCREENING][benchmark]

    until = data["until"]
    limit = f"{until['time_s']:g} s" if "time_s" in until else f"{until['gradient_steps']:,} steps"
    notes = [f"A run lasts at most {limit}.", *further(scores)]
    if screenings:
        notes.append(_screening_results(screenings))
    return (
        f'<section id="{benchmark}"><h2>{html.escape(data["title"])}</h2>'
        f"{_paragraph(summary(rules, stored, benchmark))}"
        f"<details><summary>All {len(scores.keys() | screenings.keys())} algorithms and controls</summary>"
        f"{_table(benchmark, scores)}<ul>{_items(notes)}</ul></details></section>"
    )


def _screening_results(screenings: Scores) -> str:
    """List all results of a benchmark's screening, and the reasons of the entrants that cannot run."""
    results = [f"{name} {format_screening(screenings[name])}" for name in search_order(screenings)]
    results += [f"{name} cannot run ({score.notes[0]})" for name, score in screenings.items() if not score.spent]
    return f"The screening, on validation data with one seed: {'; '.join(results)}."


def _screening_section(rules: Rules, stored: Stored, benchmarks: list[str]) -> str:
    """Return the section on how well the screening predicted the final order, if anything is known about that."""
    texts = []
    for benchmark in benchmarks:
        sentences = list(screening_quality(rules, stored, benchmark))
        if sentences:
            texts.append(f"{rules.benchmarks[benchmark]['title']}. {' '.join(sentences)}")
    if not texts:
        return ""
    return f'<h2 id="screening">How well the screening predicted the order</h2><ul>{_items(texts)}</ul>'


def _table(benchmark: str, scores: Scores) -> str:
    standings = order(scores)
    ranks = places(standings)
    comparison = leads(scores)
    headers = ["time", "against the first"]
    if comparison:
        headers.append("speedup over the control")
    headers += ["steps", "MB"]

    rows = []
    for standing in standings:
        name = standing.arm
        cells = list(_cells(standing, scores[name], comparison))
        rows.append(_row(benchmark, name, ranks.get(name), cells))
    for name, score in scores.items():
        if not score.spent:
            blanks = [""] * (len(headers) - 1)
            rows.append(_row(benchmark, name, None, ["cannot run", *blanks]))
    return f"<table><thead><tr><th><th>algorithm<th>{'<th>'.join(headers)}<tbody>{''.join(rows)}</table>"


def _row(benchmark: str, name: str, rank: int | None, cells: list[str]) -> str:
    link = f'<a href="#{benchmark}-{html.escape(name)}">{html.escape(name)}</a>'
    kind = ' class="control"' if name in CONTROLS else ""
    return f'\n<tr{kind}><td>{rank or ""}<th scope="row">{link}<td>{"<td>".join(map(html.escape, cells))}'


def _cells(standing: Standing, score: Score, comparison: Leads | None) -> Iterator[str]:
    yield format_time(score)
    yield _verdict_cell(standing.verdict, {"higher": "slower"})
    if comparison:
        yield _verdict_cell(comparison.verdicts.get(standing.arm), {"higher": "faster", "lower": "slower"})
    for middle in (median(score.spent["gradient_steps"]), median(score.sizes_bytes) / 1e6):
        yield format_3_digits(middle) if middle < math.inf else ""


def _verdict_cell(verdict: Verdict | None, words: dict[str, str]) -> str:
    if verdict is None:
        return ""
    outcome = words.get(verdict.outcome, "not significant")
    return f"{verdict.estimate:.2f}× {outcome}" if 0 < verdict.estimate < math.inf else outcome


def _details(benchmark: str, name: str, score: Score) -> str:
    lines = list(_result_lines(score)) if score.spent else []
    scenario = FileNames(score.scenario).in_data(score.scenario)
    return (
        f'<aside id="{benchmark}-{html.escape(name)}" tabindex="-1"><a href="#closed">Close</a>'
        f"<h2>{html.escape(name)}: {benchmark.replace('_', ' ')}</h2>"
        f"<ul>{_items(lines + score.notes)}</ul>{_curves(score)}"
        f"<p>The scenario, for <code>gossim run</code>:<pre>{html.escape(yaml12.write(scenario))}</pre></aside>"
    )


def _result_lines(score: Score) -> Iterator[str]:
    """Describe the medians, the time of each seed and the chosen values of an entrant that has run."""
    medians = format_time(score)
    steps = median(score.spent["gradient_steps"])
    if steps < math.inf:
        size_mb = median(score.sizes_bytes) / 1e6
        medians += f", with {format_3_digits(steps)} steps and {format_3_digits(size_mb)} MB"
    yield f"Median: {medians}."

    by_seed = ", ".join(format_3_digits(time_s) if time_s < math.inf else "not reached" for time_s in score.times_s)
    yield f"Seconds by seed: {by_seed}."
    among = f" from {len(score.trials)} trials" if score.trials else ""
    yield f"Chosen{among}: {format_chosen(score)}."


def format_chosen(score: Score) -> str:
    return format_values(score.chosen or {LEARNING_RATE: get_path(score.scenario, LEARNING_RATE)})


def _curves(score: Score) -> str:
    """Return an SVG plot of the target's metric over time, with one line per seed. Large values are clipped."""
    curves = [list(zip(*curve, strict=True)) for curve in score.curves[:DRAWN_SEEDS] if curve]
    if not curves:
        return ""
    target = Target(**score.scenario["target"])
    end_s = max(curve[-1][0] for curve in curves) or 1.0
    _, initial_value = curves[0][0]
    top = 1.25 * max(target.goal, initial_value)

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
