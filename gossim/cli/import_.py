"""`gossim import`: convert profiler output or a training log to a table of step times."""

from __future__ import annotations

from enum import StrEnum
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from ..base.errors import InputError, printable
from ..base.process.console import show_warnings
from .log_options import Clock, Column, DropAbove, Pattern, StepsPerRow, Subtract, Unit, WarmUp, Where, WorkerColumn

if TYPE_CHECKING:
    from ..readers.step_logs.options import LogChoices


class Format(StrEnum):
    """The profilers, `log` for any training log, and the programs whose logs it recognizes."""

    KINETO = "kineto"
    NSYS = "nsys"
    LOG = "log"
    MEGATRON = "megatron"
    TORCHTITAN = "torchtitan"
    WANDB = "wandb"
    TENSORBOARD = "tensorboard"
    LIGHTNING = "lightning"


def import_command(
    kind: Annotated[
        Format,
        typer.Argument(
            metavar="FORMAT",
            help="kineto (PyTorch), nsys (nsys stats), megatron, torchtitan, wandb, tensorboard, lightning, or log for "
            "any table or text.",
        ),
    ],
    files: Annotated[list[Path], typer.Argument(metavar="FILE…", help="The files, for any subset of the ranks.")],
    out: Annotated[Path, typer.Option(metavar="CSV", help="The file to write, with columns rank, step and seconds.")],
    name: Annotated[
        str | None, typer.Option("--range", metavar="NAME", help="The NVTX range that encloses a step; nsys only.")
    ] = None,
    column: Column = None,
    clock: Clock = None,
    worker: WorkerColumn = None,
    unit: Unit = None,
    pattern: Pattern = None,
    where: Where = None,
    steps_per_row: StepsPerRow = None,
    subtract: Subtract = None,
    warm_up: WarmUp = None,
    drop_above: DropAbove = None,
) -> None:
    """Convert the step times of a profiler or a log to a CSV file.

    A scenario can replay it with `compute.time_s: {replay: CSV, …}`.

    Examples:
        gossim import log train.csv --column step_ms --out steps.csv
        gossim import kineto rank0.json rank1.json --out steps.csv
    """
    from ..base.files.guards import require_suffix
    from ..readers.hints import OPTIONS
    from ..readers.step_logs.options import LogChoices
    from ..readers.step_logs.text_logs import PRESETS

    if kind is Format.NSYS and name is None:
        raise InputError("--range NAME: is required for nsys")
    if kind is not Format.NSYS and name is not None:
        raise InputError(f"--range {name}: is only for nsys")
    if out.exists() and not out.is_file():
        raise InputError(f"--out {out}: is not a regular file")
    if not out.parent.is_dir():
        raise InputError(f"--out {out}: there is no folder {out.parent}")
    for index, file in enumerate(files):
        if file in files[:index]:
            raise InputError(f"{file}: is given twice; each rank needs a separate file")
        if out.exists() and file.exists() and out.samefile(file):
            raise InputError(f"--out {out}: is one of the input files")
    require_suffix(out, ".csv")
    choices = LogChoices(
        column, clock, worker, unit, pattern, where, steps_per_row, subtract, warm_up, drop_above, format_hint=OPTIONS
    )
    if kind not in (Format.KINETO, Format.NSYS):
        _import_logs(files, out, choices._replace(pattern=pattern or (kind.value if kind in PRESETS else None)))
    elif stated := choices.stated():
        raise InputError(f"{OPTIONS.name(stated[0])}: is only for logs, not for {kind}")
    else:
        _import_profiles(files, out, name)
    print(out)


def _import_logs(files: list[Path], out: Path, choices: LogChoices) -> None:
    from ..base.files.atomic import write_text
    from ..readers.read_report import numbered, step_statistics
    from ..readers.step_logs.read import read_machine_times

    seconds, _, accounts, _ = read_machine_times(files, choices)
    rows = (
        f"{rank},{step},{time:.9g}\n"
        for rank, times in enumerate(seconds.values())
        for step, time in enumerate(times.tolist())
    )
    write_text(out, "rank,step,seconds\n" + "".join(rows))
    for account in accounts:
        print(printable("\n  ".join([f"{account.file}: {account.format}", *account.details()])))
        show_warnings([*map(printable, account.warnings)])
    for rank, (name, times) in enumerate(seconds.items()):
        print(printable(f"rank {numbered(rank, name)}: {step_statistics(times)}"))


def _import_profiles(files: list[Path], out: Path, name: str | None) -> None:
    from ..base.files.atomic import write_text
    from ..readers.profilers.kineto import read_kineto
    from ..readers.profilers.nsys import read_nsys
    from ..readers.profilers.steps import by_rank, steps_csv

    profiles = by_rank([read_kineto(str(file)) if name is None else read_nsys(str(file), name) for file in files])
    write_text(out, steps_csv(profiles))
    for profile in profiles:
        steps = profile.steps
        mean_s = sum(step.seconds for step in steps) / len(steps)
        print(f"rank {profile.rank}: {len(steps)} steps of {mean_s:.4g} s on average, {profile.file}")
        show_warnings(list(profile.warnings))
    ranks = max(profile.world_size or 0 for profile in profiles)
    if len(profiles) < ranks:
        distribution = f"{{distribution: empirical, file: {out}, column: seconds}}"
        show_warnings(
            [f"these are {len(profiles)} of {ranks} ranks: too few for `replay`; use compute.time_s: {distribution}"]
        )
