"""`gossim list`: show the names that a scenario can use."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

import typer

from ..base.errors import InputError
from ..base.limits import SPECTRUM_WORKERS
from ..base.process.console import new_console


class Topic(StrEnum):
    SCENARIOS = "scenarios"
    ALGORITHMS = "algorithms"
    MODELS = "models"
    DATA = "data"
    PARTITIONS = "partitions"
    OPTIMIZERS = "optimizers"
    SCHEDULES = "schedules"
    DISTRIBUTIONS = "distributions"
    STRAGGLERS = "stragglers"
    FAULTS = "faults"
    COMPRESSIONS = "compressions"
    AGGREGATES = "aggregates"
    BYZANTINE = "byzantine"
    COLLECTIVES = "collectives"
    TOPOLOGIES = "topologies"


def list_command(
    topic: Annotated[
        str | None,
        typer.Argument(metavar="[TOPIC|NAME]", help=f"{', '.join(Topic)}, a single name, or a section of a scenario"),
    ] = None,
    workers: Annotated[
        int | None,
        typer.Option(
            metavar="M",
            min=1,
            max=SPECTRUM_WORKERS.maximum,
            help="Number of workers for which spectral gaps are shown  [default: 16]",
        ),
    ] = None,
) -> None:
    """List the names that a scenario can use, or explain one.

    Examples:
        gossim list algorithms
        gossim list gosgd_push
        gossim list probe
        gossim list topologies --workers 32
    """
    from .catalogue import catalogue, explain_name, overview, scenarios

    if workers is not None and topic not in (None, Topic.TOPOLOGIES):
        raise InputError(
            f"--workers {workers}: applies only to topologies, as in `gossim list topologies --workers {workers}`"
        )
    console = new_console(highlight=False)
    topics = [member.value for member in Topic]
    if topic in topics or workers:
        console.print(catalogue(topic or Topic.TOPOLOGIES, workers or 16))
    elif topic is None:
        console.print(scenarios())
        console.print()
        console.print(overview([other for other in topics if other != Topic.SCENARIOS]))
    else:
        print(explain_name(topic, topics))
