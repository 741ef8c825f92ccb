"""`gossim import`: convert profiler output to a table of step times."""

from __future__ import annotations

from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer

from ..errors import InputError
from ..process.console import show_warnings


class Profiler(StrEnum):
    KINETO = "kineto"
    NSYS = "nsys"


def import_command(
    profiler: Annotated[Profiler, typer.Argument(help="The profiler: kineto (PyTorch) or nsys (nsys stats).")],
    files: Annotated[
        list[Path], typer.Argument(metavar="FILE…", help="The profiler's output files, for any subset of the ranks.")
    ],
    out: Annotated[Path, typer.Option(metavar="CSV", help="The file to write, with columns rank, step and seconds.")],
    name: Annotated[
        str | None, typer.Option("--range", metavar="NAME", help="The NVTX range that encloses a step; nsys only.")
    ] = None,
) -> None:
    """Convert a profiler's step times to a CSV file.

    A scenario can replay it with `compute.time_s: {replay: CSV, …}`.
    """
    from ..files.atomic import write_text
    from ..files.guards import require_suffix
    from ..readers.kineto import read_kineto
    from ..readers.nsys import read_nsys
    from ..readers.profiler_steps import by_rank, steps_csv

    if (name is None) == (profiler is Profiler.NSYS):
        raise InputError("--range NAME: is required for nsys" if name is None else f"--range {name}: is only for nsys")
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
    profiles = by_rank([read_kineto(str(file)) if name is None else read_nsys(str(file), name) for file in files])
    write_text(out, steps_csv(profiles))
    for profile in profiles:
        steps = profile.steps
        mean_s = sum(step.seconds for step in steps) / len(steps)
        print(f"rank {profile.rank}: {len(steps)} steps of {mean_s:.4g} s on average, {profile.file}")
        show_warnings(list(profile.warnings))
    if len(profiles) < (ranks := max(profile.world_size or 0 for profile in profiles)):
        distribution = f"{{distribution: empirical, file: {out}, column: seconds}}"
        show_warnings(
            [f"these are {len(profiles)} of {ranks} ranks: too few for `replay`; use compute.time_s: {distribution}"]
        )
    print(out)
