"""`gossim trace`: export the timeline of a stored run."""

from __future__ import annotations

import sys
from contextlib import nullcontext
from pathlib import Path
from typing import Annotated

import typer

from ..base.files.guards import require_suffix
from .options import Imports, permit_imports


def trace_command(
    directory: Annotated[Path, typer.Argument(metavar="RUN_DIR", help="A run directory.")],
    out: Annotated[Path | None, typer.Option(metavar="FILE", help="Output file  [default: RUN_DIR/trace.json]")] = None,
    arm: Annotated[str | None, typer.Option("--arm", metavar="ARM", help="Export only this arm.")] = None,
    imports: Imports = False,
) -> None:
    """Export the workers' timelines as a Chrome trace.

    Open the file with ui.perfetto.dev or chrome://tracing.

    Examples:
        gossim trace runs/straggler --arm gosgd_push
    """
    from ..analysis.export.chrome_trace import write_trace
    from ..tables.kept_files import OVERWRITING
    from ..tables.run_directory import RunDirectory

    if out is not None:
        require_suffix(out, ".json")
    if imports:
        permit_imports(directory)
    store = RunDirectory(directory)
    store.warn_of_successor()
    store.manifest()  # raises InputError unless this is a run directory
    if out is not None:
        RunDirectory.reject_run_file(out)
    with store.reserved(create=False) if out is None else nullcontext():
        results = store.read(imports)
        arrows = write_trace(results, out or store.trace, arm, OVERWRITING if out else store.kept)
    messages = results.timeline[results.timeline["activity"] == "message"]
    if not arrows and len(messages) and messages[["receiver", "size_bytes"]].isna().all(axis=None):
        print(
            f"{directory}: was recorded without the receivers of messages, so the trace has no arrows", file=sys.stderr
        )
    print(out or store.trace)
