"""`gossim weights`: compute the weight of each gradient in the final model of a stored run."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from ..base.errors import InputError
from ..base.files.guards import require_suffix
from ..base.process.console import new_console, show_table
from .options import Imports, permit_imports

if TYPE_CHECKING:
    from ..results import Results
    from ..tables.run_directory import RunDirectory


def weights_command(
    directory: Annotated[Path, typer.Argument(metavar="RUN_DIR", help="A run directory.")],
    arm: Annotated[
        str | None,
        typer.Option("--arm", metavar="ARM", help="Only this arm  [default: every arm that has gradient weights]"),
    ] = None,
    seed: Annotated[int | None, typer.Option(metavar="N", help="The seed to analyse  [default: the first]")] = None,
    out: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="Also write the tables FILE, FILE_sums and FILE_shares, as .csv or .parquet"),
    ] = None,
    imports: Imports = False,
) -> None:
    """Compute the weight of each gradient in the final model.

    This simulates the run again without gradients. It prints and plots the sum of the weights in each step, and each
    worker's share of the total.

    Examples:
        gossim weights runs/straggler --arm gosgd_push
    """
    from ..results import Results
    from ..tables.run_directory import RunDirectory

    if out is not None:
        require_suffix(out, ".csv", ".parquet")
    if imports:
        permit_imports(directory)
    store = RunDirectory(directory)
    store.warn_of_successor()
    store.manifest()  # raises InputError unless this is a run directory
    for path in _table_files(out):
        RunDirectory.reject_run_file(path)
    with store.reserved(create=False):
        _report_weights(store, Results.of(store.read(imports)), arm, seed, out)


def _report_weights(store: RunDirectory, results: Results, arm: str | None, seed: int | None, out: Path | None) -> None:
    from ..analysis.weights.tape import NoWeights
    from ..tables.frames import write_frames

    notes = new_console(stderr=True, soft_wrap=True, highlight=False)
    weights_by_arm = {}
    shares_by_arm = {}
    for name in [arm] if arm is not None else results.scenario.arms:
        errors = []
        try:
            weights_by_arm[name] = results.weights(name, seed)
        except NoWeights as error:
            errors.append(error)
        try:
            shares_by_arm[name] = results.shares(name, seed)
        except NoWeights as error:
            errors.append(error)
        if len(errors) == 2 and arm is not None:
            raise errors[0]
        if errors:
            if name in shares_by_arm:
                prefix = "only shares"
            elif name in weights_by_arm:
                prefix = "no shares"
            else:
                prefix = "left out"
            notes.print(f"{prefix}: {errors[0]}", markup=False)
    if not (weights_by_arm or shares_by_arm):
        raise InputError(f"{store.path}: no arm has gradient weights")

    from ..plots import draw_weights
    from ..plots.figure_files import write_figures
    from .tables import shares_table, weights_table

    if weights_by_arm:
        show_table(new_console(), weights_table(weights_by_arm))
    if shares_by_arm:
        show_table(new_console(), shares_table(shares_by_arm))

    gradients = [weights.gradients for weights in weights_by_arm.values()]
    sums = [weights.sums for weights in weights_by_arm.values()]
    for path, frames in zip(_table_files(out), (gradients, sums, list(shares_by_arm.values())), strict=False):
        if frames:
            write_frames(frames, path)
            print(path)
    figures = draw_weights(results, weights_by_arm, shares_by_arm=shares_by_arm)
    for path in write_figures(figures, store.figures, home=store.figures, writer=store.kept):
        print(path)


def _table_files(out: Path | None) -> list[Path]:
    return [out.with_stem(out.stem + suffix) for suffix in ("", "_sums", "_shares")] if out else []
