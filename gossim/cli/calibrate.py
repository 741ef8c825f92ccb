"""`gossim calibrate`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from ..errors import InputError, nearest
from ..process.console import new_console, show_warnings
from .options import number_in

FAR_OFF = 0.5
"""Relative residual from which a warning says that the fit does not explain a measurement."""


def calibrate_command(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="A CSV file, as `python -m gossim.measure` writes it.")],
    bandwidth: Annotated[
        float | None,
        typer.Option(
            metavar="RATE",
            parser=number_in("B/s"),
            help="Nominal bandwidth of the link, e.g. 1Gbit/s, to fit efficiency.",
        ),
    ] = None,
    collective: Annotated[str, typer.Option(metavar="NAME", help="The collective whose times were measured.")] = "ring",
) -> None:
    """Fit the `network:` section to measured message times.

    Prints latency, bandwidth and overhead, and how far the fit is from the measurements.
    """
    import numpy as np
    import yaml
    from rich.table import Table

    from ..cluster.calibration import fit, network_section, predicted_times
    from ..cluster.collectives import COLLECTIVES
    from ..readers.message_times import read_times

    if bandwidth is not None and not 0 < bandwidth <= 1e100:
        raise InputError(f"--bandwidth {bandwidth}: must be > 0, at most 1e100")
    alone = [name for name, kind in COLLECTIVES.items() if all(not f.is_required() for f in kind.model_fields.values())]
    if collective not in alone:
        raise InputError(f"--collective {collective}: unknown collective{nearest(collective, alone)}")
    chosen = COLLECTIVES[collective](name=collective)
    times, assumed = read_times(str(file))
    show_warnings(list(assumed))
    own = fit(times, chosen, str(file))
    section = network_section(own, bandwidth)
    fitted = predicted_times(own, list(times), chosen)
    table = Table(title=f"{file}: medians, and what the fit says")
    for column in ("operation", "workers", "bytes", "measured [s]", "fitted [s]", "fitted/measured"):
        table.add_column(column, justify="left" if column == "operation" else "right")
    for (case, seconds), model in zip(times.items(), fitted, strict=True):
        numbers = f"{seconds:.4g}", f"{model:.4g}", f"{model / seconds:.3f}"
        table.add_row(case.operation, f"{case.workers}", f"{case.size_bytes:,}", *numbers)
    notes = new_console(stderr=True, highlight=False, soft_wrap=True)
    notes.print(table)
    apart = fitted / np.array(list(times.values())) - 1
    worst = int(np.abs(apart).argmax())
    notes.print(f"relative residuals: {np.sqrt(np.mean(apart**2)):.1%} r.m.s., {apart[worst]:+.1%} at the worst")
    if abs(apart[worst]) > FAR_OFF:
        notes.print(
            "[yellow]warning:[/] the fit does not explain every measurement; measure again with more --repeats, on "
            "machines that do nothing else"
        )
    if own.overhead_s is None:
        notes.print("no request rows: latency_s holds message_overhead_s too")
    if own.reduction_s_per_byte:
        notes.print(f"algorithms with a collective: reduction_s_per_byte: {own.reduction_s_per_byte:.4g}")
    print(yaml.safe_dump({"network": section}, sort_keys=False), end="")
