"""`gossim rank`."""

from __future__ import annotations

from itertools import count
from pathlib import Path
from typing import Annotated

import typer

from ..process.console import new_console
from .options import Changes, Jobs, Quiet, permit_imports, set_values

Named = Annotated[
    list[str] | None,
    typer.Argument(
        metavar="[ENTRANT]…",
        help="A built-in name, module:Class, a Python or YAML file, or a folder of such  [default: all built in]",
    ),
]


def rank_command(
    named: Named = None,
    small: Annotated[bool, typer.Option("--small", help="Smaller data, fewer steps and fewer seeds.")] = False,
    changes: Changes = [],  # noqa: B006 (typer reads it and never changes it)
    out: Annotated[
        Path | None, typer.Option(metavar="DIR", help="[default: runs/ranking, or runs/ranking_small]")
    ] = None,
    jobs: Jobs = None,
    force: Annotated[bool, typer.Option("--force", help="Run these entrants again.")] = False,
    quiet: Quiet = False,
) -> None:
    """Rank algorithms on five fixed tasks under equal rules, or add some to a ranking."""
    from ..decide.entrants import read_entrants
    from ..decide.ranking import Ranking, Rules, Score
    from ..decide.ranking_page import in_words, ranking_page, winners
    from ..files.atomic import write_text

    permit_imports()
    out, rules = (
        out or Path("runs/ranking" + "_small" * small),
        Rules.of("small" if small else "whole", set_values(changes)),
    )
    ranking, numbers = Ranking(out, rules, read_entrants(named or []), force), count(1)
    say = new_console(quiet=quiet, highlight=False, markup=False, soft_wrap=True).print
    if total := len(ranking.missing):
        say(
            f"{total} tuned runs: about {ranking.work_s / 3600:.2g} processor hours. After Ctrl-C, the "
            f"same command continues."
        )

    def ended(task: str, name: str, score: Score) -> None:
        say(f"{next(numbers)}/{total} {name}, {task}: {in_words(score)}{'' if score.spent else f': {score.notes[0]}'}")

    try:
        ranking.complete(jobs, ended)
    finally:
        if any((scores := ranking.scores()).values()):
            write_text(out / "ranking.html", ranking_page(rules, scores))
    say("\nSoonest at the target; several names are a tie:")
    for task, own in scores.items():
        say(f"  {task}: {', '.join(winners(own, 'time_s')) or 'nobody'}")
    say(f"page: {out / 'ranking.html'}")
