"""`gossim doctor`."""

from __future__ import annotations

from typing import Annotated

import typer

from ..base.errors import RunError
from ..base.process.console import new_console


def doctor_command(
    device: Annotated[str, typer.Option(metavar="D", help="The device to test: auto, cpu or cuda.")] = "auto",
) -> None:
    """Show and test the device, cores and memory that gossim uses.

    Short runs of an MLP, a CNN and a transformer are compared with the reference executor on the CPU, and timed. On a
    GPU, replayed gradients are compared with ordinary ones. The exit status is 1 if a run fails or disagrees.

    Examples:
        gossim doctor --device cpu
    """
    from rich import box
    from rich.table import Table

    from ..problems.device import device_named
    from .device_checks import MODELS, TOLERANCES, WORKERS, describe_machine, diagnose

    selected = device_named(device)
    console = new_console(highlight=False, markup=False)
    for label, value in describe_machine(selected, device).items():
        console.print(f"{label:<8}{value}", soft_wrap=True)
    table = Table("model", "result", box=box.HORIZONTALS, pad_edge=False)
    faults = []
    replay_lines = []
    for heading in (*(f"error in\n{dtype}" for dtype in TOLERANCES), "steps/s", "reference\nsteps/s"):
        table.add_column(heading, justify="right")
    for model in MODELS:
        with console.status(f"training the {model}"):
            result = diagnose(model, selected.type)
        if isinstance(result, str):
            faults.append(f"{model}: {result}")
            table.add_row(model, "FAILED")
            continue
        faults += [f"{model}: {fault}" for fault in result.faults]
        if result.replays:
            replay_lines.append(f"{model}: replayed gradients have the bits of ordinary passes.")
        elif result.obstacle:
            replay_lines.append(f"{model}: its gradients are not replayed, because {result.obstacle}.")
        errors = [f"{error:.0e}" if error else "0" for error in result.errors.values()]
        rates = f"{result.steps_per_s:,.0f}", f"{result.reference_steps_per_s:,.0f}"
        table.add_row(model, "DISAGREES" if result.faults else "agrees", *errors, *rates)
    console.print(table)
    console.print(
        f"Each run has {WORKERS} workers. An error is the largest relative difference of a loss or consensus distance "
        "from the CPU reference in float64. Speeds are for float32."
    )
    for line in replay_lines:
        console.print(line)
    if faults:
        raise RunError("\n".join([f"do not trust results from the device {selected.type}:", *faults]))
