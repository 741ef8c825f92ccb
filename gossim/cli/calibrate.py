"""`gossim calibrate`: fit the network model to measured message times."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from ..base.errors import InputError, did_you_mean, printable
from ..base.process.console import new_console, show_warnings
from .options import quantity_parser

if TYPE_CHECKING:
    from rich.console import Console

    from ..cluster.collectives.standard import Collective
    from ..cluster.measured_network import MeasuredNetwork

MAX_RESIDUAL = 0.5
"""A relative residual above this value triggers a warning about the fit."""


def calibrate_command(
    files: Annotated[
        list[Path],
        typer.Argument(
            metavar="FILE…", help="The output of `python -m gossim.measure` or nccl-tests, or that of ping and iperf3."
        ),
    ],
    bandwidth: Annotated[
        float | None,
        typer.Option(
            metavar="RATE",
            parser=quantity_parser("B/s"),
            help="Nominal bandwidth of the link, e.g. 1Gbit/s. If given, `efficiency` is fitted.",
        ),
    ] = None,
    collective: Annotated[str, typer.Option(metavar="NAME", help="The collective whose times were measured.")] = "ring",
    workers: Annotated[
        int | None, typer.Option(metavar="M", min=2, help="Number of ranks, if the output of nccl-tests lists none.")
    ] = None,
) -> None:
    """Fit the `network:` section to measured message times.

    Prints the fitted latency, bandwidth and overhead, and the residuals of the fit.

    Examples:
        gossim calibrate times.csv --bandwidth 1Gbit/s
    """
    import yaml

    from ..cluster.calibration import network_section
    from ..cluster.collectives.standard import COLLECTIVES
    from ..cluster.measured_network import measured_network
    from ..readers.hints import OPTIONS

    if bandwidth is not None and not 0 < bandwidth <= 1e100:
        raise InputError(f"--bandwidth {bandwidth}: must be > 0, at most 1e100")
    valid_names = [
        name for name, kind in COLLECTIVES.items() if all(not f.is_required() for f in kind.model_fields.values())
    ]
    if collective not in valid_names:
        raise InputError(f"--collective {collective}: unknown collective{did_you_mean(collective, valid_names)}")
    chosen = COLLECTIVES[collective](name=collective)
    measured = measured_network([*map(str, files)], chosen, workers, OPTIONS)
    section = network_section(measured.fitted, bandwidth)
    notes = new_console(stderr=True, highlight=False, soft_wrap=True)
    for account in measured.accounts:
        notes.print(printable("\n  ".join([f"{account.file}: {account.format}", *account.details()])), markup=False)
        show_warnings([*map(printable, dict.fromkeys(account.warnings))])
    if measured.times:
        _show_fit(measured, chosen, notes)
    print(yaml.safe_dump({"network": section}, sort_keys=False), end="")


def _show_fit(measured: MeasuredNetwork, collective: Collective, notes: Console) -> None:
    """Print the measured and fitted times, and the parameters that the `network` section does not have."""
    import numpy as np
    from rich import box
    from rich.markup import escape
    from rich.table import Table

    from ..cluster.calibration import predicted_times

    parameters, times, _ = measured
    fitted = predicted_times(parameters, list(times), collective)
    table = Table(title="measured medians and fitted times", box=box.HORIZONTALS, padding=(0, 1, 0, 0), pad_edge=False)
    for column in ("operation", "workers", "bytes", "measured [s]", "fitted [s]", "ratio"):
        table.add_column(escape(column), justify="left" if column == "operation" else "right")
    for (case, seconds), fitted_s in zip(times.items(), fitted, strict=True):
        numbers = f"{seconds:.4g}", f"{fitted_s:.4g}", f"{fitted_s / seconds:.3f}"
        table.add_row(case.operation, f"{case.workers}", f"{case.size_bytes:,}", *numbers)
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
