"""Render a ranking as one HTML page without scripts: the winners, a table per measure, and details per cell."""

from __future__ import annotations

import html
from collections.abc import Iterable
from pathlib import Path
from string import Template

import numpy as np

from ..files import yaml12
from ..report.page import asset
from ..scenario.overrides import get_path
from .candidates import LEARNING_RATE
from .ranking import FACTORS, MEASURES, PROBES, TIMEOUT_S, Rules, Score
from .standings import estimate, format_3_digits, ranks

Scores = dict[str, dict[str, Score]]
"""Scores by benchmark and entrant."""

UNITS = {"time_s": ("s", 1), "gradient_steps": ("steps", 1), "bytes_sent": ("MB", 1e6)}


def benchmark_ranks(scores: dict[str, Score], column: str) -> dict[str, int]:
    """Return the ranks on one benchmark. An entrant that sends nothing is not ranked by bytes."""
    return ranks(
        {name: score.spent[column] for name, score in scores.items() if score.spent and any(score.spent[column])}
    )


def winners(scores: dict[str, Score], column: str) -> list[str]:
    return [name for name, rank in benchmark_ranks(scores, column).items() if rank == 1]


def format_score(score: Score, column: str = "time_s") -> str:
    """Format an entrant's cost to reach the target, or the reason why it has none."""
    if not score.spent:
        return "cannot run"
    values, (unit, size) = np.array(score.spent[column]), UNITS[column]
    if missed := np.isnan(values).sum():
        return f"missed in {missed} of {len(values)}"
    return f"{estimate((values / size).tolist())} {unit}"


def ranking_page(rules: Rules, scores: Scores) -> str:
    first = next(iter(rules.tasks.values()))
    best = (
        [html.escape(rules.tasks[benchmark]["title"])]
        + [
            ", ".join(_link(benchmark, name, name) for name in winners(by_entrant, column)) or "none"
            for column in MEASURES
        ]
        for benchmark, by_entrant in scores.items()
    )
    return Template(Path(__file__).with_suffix(".html").read_text(encoding="utf-8")).substitute(
        style=asset("page.css"),
        entrants=len({name for by_entrant in scores.values() for name in by_entrant}),
        data=html.escape(str(get_path(first, "problem.data.name"))),
        target=html.escape(
            ", ".join(f"{key.replace('_', ' ')} of {goal}" for key, goal in first["target"].items() if goal)
        ),
        steps=f"{first['until']['gradient_steps']:,}",
        probes=PROBES,
        rates=len(FACTORS),
        trial_seeds=rules.trial_seeds,
        seeds=first["repeats"],
        timeout=f"{TIMEOUT_S:g}",
        winners=_table(["benchmark", *(f'<a href="#{word}">by {word}</a>' for word in MEASURES.values())], best),
        tables="".join(f'<h2 id="{word}">By {word}</h2>{_ranked(scores, column)}' for column, word in MEASURES.items()),
        details="\n".join(
            _details(benchmark, *entry) for benchmark, by_entrant in scores.items() for entry in by_entrant.items()
        ),
    )


def _link(benchmark: str, name: str, text: str, attributes: str = "") -> str:
    return f'<a href="#{benchmark}-{html.escape(name)}"{attributes}>{html.escape(text)}</a>'


def _table(heads: Iterable[str], rows: Iterable[list[str]]) -> str:
    body = "\n".join(f'<tr><th scope="row">{first}<td>{"<td>".join(cells)}' for first, *cells in rows)
    return f'<div class="wide" tabindex="0"><table><thead><tr><th>{"<th>".join(heads)}<tbody>{body}</table></div>'


def _ranked(scores: Scores, column: str) -> str:
    names = sorted({name for by_entrant in scores.values() for name in by_entrant})
    ranked = {benchmark: benchmark_ranks(by_entrant, column) for benchmark, by_entrant in scores.items()}

    def cell(benchmark: str, name: str) -> str:
        if name not in scores[benchmark]:
            return "not run yet"
        text, rank = format_score(scores[benchmark][name], column), ranked[benchmark].get(name)
        if rank is None:
            return _link(benchmark, name, text, ' class="note"')
        tie = "=" * (list(ranked[benchmark].values()).count(rank) > 1)
        return f'{_link(benchmark, name, text)} <b style="--share:{60 // rank**0.7:.0f}%">{tie}{rank}</b>'

    order = sorted(names, key=lambda name: sum(by_entrant.get(name, len(names)) for by_entrant in ranked.values()))
    rows = ([html.escape(name), *(cell(benchmark, name) for benchmark in scores)] for name in order)
    return _table(["algorithm", *(benchmark.replace("_", " ") for benchmark in scores)], rows)


def _details(benchmark: str, name: str, score: Score) -> str:
    lines = []
    if score.spent:
        lines.append(
            f"To reach the target: {', '.join(dict.fromkeys(format_score(score, column) for column in MEASURES))}."
        )
        lines.append(f"Chosen learning rate: {get_path(score.scenario, LEARNING_RATE):g}.")
    return (
        f'<aside id="{benchmark}-{html.escape(name)}" tabindex="-1"><a href="#closed">Close</a>'
        f"<h2>{html.escape(name)}: {benchmark.replace('_', ' ')}</h2>"
        f"<ul>{''.join(f'<li>{html.escape(line)}' for line in lines + score.notes)}</ul>{_curves(score)}"
        f"<p>The scenario, for <code>gossim run</code>:<pre>{html.escape(yaml12.write(score.scenario))}</pre></aside>"
    )


def _curves(score: Score) -> str:
    """Return an SVG plot of the target's metric over time, with one line per seed. Large values are clipped."""
    if not score.curves:
        return ""
    measure, goal = next((key, goal) for key, goal in score.scenario["target"].items() if goal is not None)
    end_s = max(times[-1] for times, _ in score.curves) or 1.0
    top = 1.25 * max(goal, score.curves[0][1][0])
    lines = "".join(
        "M" + " ".join(f"{400 * t / end_s:.0f} {200 - 200 * min(2, y / top):.0f}" for t, y in zip(*curve, strict=True))
        for curve in score.curves
    )
    level, label = round(200 - 200 * goal / top), html.escape(measure.replace("_", " "))
    return (
        f'<svg viewBox="-45 -25 455 255" role="img" aria-label="{label} over time"><path d="M0 0V200H400"/>'
        f'<svg width="400" height="200"><path class="seeds" d="{lines}"/></svg><path d="M0 {level}H400" class="goal"/>'
        f'<text y="-10">{label} of each seed; dashed: the target</text><g text-anchor="end">'
        f'<text x="-5" y="8">{format_3_digits(top)}</text><text x="-5" y="{level + 4}">{goal:g}</text>'
        f'<text x="-5" y="214">0</text><text x="400" y="218">{format_3_digits(end_s)} s</text></g></svg>'
    )
