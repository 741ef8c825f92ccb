"""`gossim rank`: rank algorithms on fixed benchmarks."""

from __future__ import annotations

from itertools import count
from pathlib import Path
from typing import Annotated

import typer

from ..process.console import new_console
from .options import Changes, Jobs, Quiet, parse_set_option, permit_imports

Entrants = Annotated[
    list[str] | None,
    typer.Argument(
        metavar="[ENTRANT]…",
        help="A built-in name, module:Class, a Python or YAML file, or a folder of such files  "
        "[default: all built-in algorithms]",
    ),
]


def rank_command(
    entrants: Entrants = None,
    small: Annotated[
        bool, typer.Option("--small", help="Use a smaller data set, fewer steps and fewer seeds.")
    ] = False,
    changes: Changes = [],  # noqa: B006 (typer reads it and never changes it)
    out: Annotated[
        Path | None,
        typer.Option(metavar="DIR", help="Output directory  [default: runs/ranking, or runs/ranking_small]"),
    ] = None,
    jobs: Jobs = None,
    force: Annotated[
        bool, typer.Option("--force", help="Discard the stored results of these entrants, and run them again.")
    ] = False,
    quiet: Quiet = False,
) -> None:
    """Rank algorithms on five fixed benchmarks.

    Every entrant gets the same budget for tuning its learning rate. Entrants can be added to a stored ranking.
    """
    from ..decide.entrants import read_entrants
    from ..decide.ranking import Ranking, Rules, Score
    from ..decide.ranking_page import format_score, ranking_page, winners
    from ..files.atomic import write_text

    permit_imports()
    out = out or Path("runs/ranking" + "_small" * small)
    rules = Rules.of("small" if small else "full", parse_set_option(changes))
    ranking, numbers = Ranking(out, rules, read_entrants(entrants or []), force), count(1)
    show = new_console(quiet=quiet, highlight=False, markup=False, soft_wrap=True).print
    if total := len(ranking.missing):
        show(
            f"{total} tuned runs: about {ranking.work_s / 3600:.2g} CPU hours. After Ctrl-C, the same command resumes."
        )

    def report_score(benchmark: str, name: str, score: Score) -> None:
        reason = "" if score.spent else f": {score.notes[0]}"
        show(f"{next(numbers)}/{total} {name}, {benchmark}: {format_score(score)}{reason}")

    try:
        ranking.complete(jobs, report_score)
    finally:
        if any((scores := ranking.scores()).values()):
            write_text(out / "ranking.html", ranking_page(rules, scores))
    show("\nFastest to reach the target (several names indicate a tie):")
    for benchmark, by_entrant in scores.items():
        show(f"  {benchmark}: {', '.join(winners(by_entrant, 'time_s')) or 'none'}")
    show(f"page: {out / 'ranking.html'}")
