"""The options that choose how a log of step times is read, which `advise` and `import` share."""

from __future__ import annotations

from typing import Annotated, Any

import typer

LOG = "How to read a log (optional)"


def _option(*names: str, **kwargs: Any) -> Any:
    return typer.Option(*names, rich_help_panel=LOG, **kwargs)


Column = Annotated[
    str | None, _option(metavar="NAME", help="The column of step times, or one for each worker, as in a_ms,b_ms.")
]
Clock = Annotated[
    str | None, _option(metavar="NAME", help="A column of timestamps, whose differences are the step times.")
]
WorkerColumn = Annotated[
    str | None,
    _option(metavar="NAME", help="The columns that identify a worker, e.g. rank, host,gpu, file or none."),
]
Unit = Annotated[str | None, _option("--unit", metavar="UNIT", help="The unit of the step times, e.g. ms or it/s.")]
Pattern = Annotated[
    str | None,
    _option(metavar="REGEX", help="For a text log: megatron, torchtitan, or a regular expression for the time."),
]
Where = Annotated[str | None, _option(metavar="NAME=VALUE", help="Use only these rows, e.g. mode=train.")]
StepsPerRow = Annotated[
    int | None,
    _option(metavar="N", min=1, help="The number of steps in each logged duration, or between two logged timestamps."),
]
Subtract = Annotated[
    str | None, _option(metavar="TIME|NAME", help="The communication in each logged step: a time or a column.")
]
WarmUp = Annotated[
    int | None, _option(metavar="N", min=0, help="Drop the first N times of each worker  [default: detected]")
]
DropAbove = Annotated[str | None, _option(metavar="TIME", help="Drop the steps that take longer, e.g. 10s.")]
