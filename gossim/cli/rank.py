"""`gossim rank`: rank algorithms on fixed benchmarks."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from ..process.console import new_console, show_warnings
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
    """Rank algorithms and their controls on fixed benchmarks.

    All algorithms are screened. The best two of each family, the controls and the entrants that you name are then tuned
    and run in full. Entrants can be added to a stored ranking.

    Examples:
        gossim rank --small gosgd_push dpsgd
    """
    from ..decide.ranking.base import Entry, Stage
    from ..decide.ranking.directory import PAGE, Ranking, rules_in
    from ..decide.ranking.findings import format_screening, format_time, summary
    from ..decide.ranking.score import RETUNED, SCORE, SCREENING, Score

    permit_imports()
    out = out or Path("runs/ranking_small" if small else "runs/ranking")
    rules = rules_in(out, "small" if small else "full", parse_set_option(changes))
    ranking = Ranking(out, rules, entrants or [], force)
    show_warnings(rules.warnings(), quiet)
    show = new_console(quiet=quiet, highlight=False, markup=False, soft_wrap=True).print
    if total := len(ranking.missing):
        show(
            f"{total} tuned runs: about {ranking.work_s / 3600:.2g} CPU hours. After Ctrl-C, the same command resumes."
        )

    def report_score(stage: Stage, entry: Entry, score: Score) -> None:
        benchmark, name = entry
        prefix = {SCREENING: "screened ", SCORE: "", RETUNED: "tuned again "}[stage.key]
        number = f"{prefix}{stage.entries.index(entry) + 1}/{len(stage.entries)}"
        result = format_screening(score) if stage.key == SCREENING else format_time(score)
        reason = [] if score.spent else score.notes[:1]
        show(": ".join([f"{number} {name}, {benchmark}", result, *reason]))

    ranking.complete(jobs, report_score)
    show("")
    results = ranking.results()
    for benchmark in rules.benchmarks:
        show(f"{benchmark}: {' '.join(summary(rules, results, benchmark))}")
    show(f"page: {out / PAGE}")
