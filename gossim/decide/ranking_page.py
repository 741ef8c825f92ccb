"""A ranking as one page without scripts: who wins where, a table for each measure, and the details of each cell."""

from __future__ import annotations

import html
from collections.abc import Iterable
from pathlib import Path
from string import Template

import numpy as np

from ..files import yaml12
from ..report.page import asset
from ..scenario.overrides import get_path
from .candidates import RATE
from .ranking import FACTORS, MEASURES, PROBES, TIMEOUT_S, Rules, Score
from .standings import estimate, ranks, three_digits

Scores = dict[str, dict[str, Score]]
"""By task and entrant."""

UNITS = {"time_s": ("s", 1), "gradient_steps": ("steps", 1), "bytes_sent": ("MB", 1e6)}


def places(scores: dict[str, Score], column: str) -> dict[str, int]:
    """Return the ranks on one task. By bytes, an entrant that sends nothing has none."""
    return ranks({name: own.spent[column] for name, own in scores.items() if own.spent and any(own.spent[column])})


def winners(scores: dict[str, Score], column: str) -> list[str]:
    return [name for name, place in places(scores, column).items() if place == 1]


def in_words(score: Score, column: str = "time_s") -> str:
    """Return what an entrant took to the target, or why there is no such number."""
    if not score.spent:
        return "cannot run"
    values, (unit, size) = np.array(score.spent[column]), UNITS[column]
    if missed := np.isnan(values).sum():
        return f"missed in {missed} of {len(values)}"
    return f"{estimate((values / size).tolist())} {unit}"


def ranking_page(rules: Rules, scores: Scores) -> str:
    first = next(iter(rules.tasks.values()))
    best = (
        [html.escape(rules.tasks[task]["title"])]
        + [", ".join(_link(task, name, name) for name in winners(own, column)) or "nobody" for column in MEASURES]
        for task, own in scores.items()
    )
    return Template(Path(__file__).with_suffix(".html").read_text(encoding="utf-8")).substitute(
        style=asset("page.css"),
        entrants=len({name for own in scores.values() for name in own}),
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
        winners=_table(["task", *(f'<a href="#{word}">by {word}</a>' for word in MEASURES.values())], best),
        tables="".join(f'<h2 id="{word}">By {word}</h2>{_ranked(scores, column)}' for column, word in MEASURES.items()),
        details="\n".join(_details(task, *each) for task, own in scores.items() for each in own.items()),
    )


def _link(task: str, name: str, text: str, more: str = "") -> str:
    return f'<a href="#{task}-{html.escape(name)}"{more}>{html.escape(text)}</a>'


def _table(heads: Iterable[str], rows: Iterable[list[str]]) -> str:
    body = "\n".join(f'<tr><th scope="row">{first}<td>{"<td>".join(cells)}' for first, *cells in rows)
    return f'<div class="wide" tabindex="0"><table><thead><tr><th>{"<th>".join(heads)}<tbody>{body}</table></div>'


def _ranked(scores: Scores, column: str) -> str:
    names = sorted({name for own in scores.values() for name in own})
    placed = {task: places(own, column) for task, own in scores.items()}

    def cell(task: str, name: str) -> str:
        if name not in scores[task]:
            return "not run yet"
        words, place = in_words(scores[task][name], column), placed[task].get(name)
        if place is None:
            return _link(task, name, words, ' class="note"')
        tie = "=" * (list(placed[task].values()).count(place) > 1)
        return f'{_link(task, name, words)} <b style="--share:{60 // place**0.7:.0f}%">{tie}{place}</b>'

    order = sorted(names, key=lambda name: sum(own.get(name, len(names)) for own in placed.values()))
    rows = ([html.escape(name), *(cell(task, name) for task in scores)] for name in order)
    return _table(["algorithm", *(task.replace("_", " ") for task in scores)], rows)


def _details(task: str, name: str, score: Score) -> str:
    stats = []
    if score.spent:
        stats.append(f"To the target: {', '.join(dict.fromkeys(in_words(score, column) for column in MEASURES))}.")
        stats.append(f"Chosen learning rate: {get_path(score.scenario, RATE):g}.")
    return (
        f'<aside id="{task}-{html.escape(name)}" tabindex="-1"><a href="#closed">Close</a>'
        f"<h2>{html.escape(name)}: {task.replace('_', ' ')}</h2>"
        f"<ul>{''.join(f'<li>{html.escape(fact)}' for fact in stats + score.notes)}</ul>{_curves(score)}"
        f"<p>The scenario, for <code>gossim run</code>:<pre>{html.escape(yaml12.write(score.scenario))}</pre></aside>"
    )


def _curves(score: Score) -> str:
    """Return the measure of the target over time as SVG, with a line for each seed. Large values leave the frame."""
    if not score.curves:
        return ""
    measure, goal = next((key, goal) for key, goal in score.scenario["target"].items() if goal is not None)
    end_s = max(times[-1] for times, _ in score.curves) or 1.0
    top = 1.25 * max(goal, score.curves[0][1][0])
    lines = "".join(
        "M" + " ".join(f"{400 * t / end_s:.0f} {200 - 200 * min(2, y / top):.0f}" for t, y in zip(*curve, strict=True))
        for curve in score.curves
    )
    level, words = round(200 - 200 * goal / top), html.escape(measure.replace("_", " "))
    return (
        f'<svg viewBox="-45 -25 455 255" role="img" aria-label="{words} over time"><path d="M0 0V200H400"/>'
        f'<svg width="400" height="200"><path class="seeds" d="{lines}"/></svg><path d="M0 {level}H400" class="goal"/>'
        f'<text y="-10">{words} of each seed; dashed: the target</text><g text-anchor="end">'
        f'<text x="-5" y="8">{three_digits(top)}</text><text x="-5" y="{level + 4}">{goal:g}</text>'
        f'<text x="-5" y="214">0</text><text x="400" y="218">{three_digits(end_s)} s</text></g></svg>'
    )
