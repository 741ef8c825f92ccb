"""`gossim calibrate`: fit the network model to measured message times."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from ..errors import InputError, nearest
from ..process.console import new_console, show_warnings
from .options import quantity_parser

MAX_RESIDUAL = 0.5
"""A relative residual above this value triggers a warning about the fit."""


def calibrate_command(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="A CSV file written by `python -m gossim.measure`.")],
    bandwidth: Annotated[
        float | None,
        typer.Option(
            metavar="RATE",
            parser=quantity_parser("B/s"),
            help="Nominal bandwidth of the link, e.g. 1Gbit/s. If given, `efficiency` is fitted.",
        ),
    ] = None,
    collective: Annotated[str, typer.Option(metavar="NAME", help="The collective whose times were measured.")] = "ring",
) -> None:
    """Fit the `network:` section to measured message times.

    Prints the fitted latency, bandwidth and overhead, and the residuals of the fit.
    """
    import numpy as np
    import yaml
    from rich.table import Table

    from ..cluster.calibration import fit, network_section, predicted_times
    from ..cluster.collectives import COLLECTIVES
    from ..readers.message_times import read_times

    if bandwidth is not None and not 0 < bandwidth <= 1e100:
        raise InputError(f"--bandwidth {bandwidth}: must be > 0, at most 1e100")
    valid_names = [
        name for name, kind in COLLECTIVES.items() if all(not f.is_required() for f in kind.model_fields.values())
    ]
    if collective not in valid_names:
        raise InputError(f"--collective {collective}: unknown collective{nearest(collective, valid_names)}")
    chosen = COLLECTIVES[collective](name=collective)
    times, assumed = read_times(str(file))
    show_warnings(list(assumed))
    parameters = fit(times, chosen, str(file))
    section = network_section(parameters, bandwidth)
    fitted = predicted_times(parameters, list(times), chosen)
    table = Table(title=f"{file}: measured medians and fitted times")
    for column in ("operation", "workers", "bytes", "measured [s]", "fitted [s]", "fitted/measured"):
        table.add_column(column, justify="left" if column == "operation" else "right")
    for (case, seconds), fitted_s in zip(times.items(), fitted, strict=True):
        numbers = f"{seconds:.4g}", f"{fitted_s:.4g}", f"{fitted_s / seconds:.3f}"
        table.add_row(case.operation, f"{case.workers}", f"{case.size_bytes:,}", *numbers)
    notes = new_console(stderr=True, highlight=False, soft_wrap=True)
    notes.print(table)
    residuals = fitted / np.array(list(times.values())) - 1
    worst = int(np.abs(residuals).argmax())
    notes.print(f"relative residuals: {np.sqrt(np.mean(residuals**2)):.1%} r.m.s., worst {residuals[worst]:+.1%}")
    if abs(residuals[worst]) > MAX_RESIDUAL:
        notes.print(
            "[yellow]warning:[/] the fit does not explain every measurement; measure again with more --repeats, on "
            "otherwise idle machines"
        )
    if parameters.overhead_s is None:
        notes.print("the file has no request rows, so latency_s includes message_overhead_s")
    if parameters.reduction_s_per_byte:
        notes.print(f"for allreduce and local_sgd, set reduction_s_per_byte: {parameters.reduction_s_per_byte:.4g}")
    print(yaml.safe_dump({"network": section}, sort_keys=False), end="")
