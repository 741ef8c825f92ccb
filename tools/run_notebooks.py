"""Run the notebooks in analysis/, and store their outputs and figures in them: `make notebooks`."""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Annotated

import nbformat
import typer
from jupyter_client.kernelspec import KernelSpecManager
from jupyter_client.manager import AsyncKernelManager
from nbclient import NotebookClient
from nbclient.exceptions import CellExecutionError

NOTEBOOKS = Path(__file__).resolve().parents[1] / "analysis"

CELL_TIMEOUT_S = 600

PROGRESS = re.compile(r"(\[\d+:\d\d:\d\d\] .*\n)+")
"""The lines that a long call prints, which depend on the speed of the machine."""


def execute(path: Path) -> nbformat.NotebookNode:
    """Run all cells in the directory of the notebook, with this Python even if other kernels are installed.

    Returns:
        The notebook with its outputs, and without the times and versions that would change in every run.

    Raises:
        CellExecutionError: If a cell fails. The message contains the cell and its traceback.
    """
    notebook = nbformat.read(path, as_version=4)
    metadata = notebook.metadata.copy()
    # With no kernel directories, jupyter_client uses ipykernel's default kernel, which runs sys.executable.
    kernel = AsyncKernelManager(kernel_name="python3", kernel_spec_manager=KernelSpecManager(kernel_dirs=[]))
    resources = {"metadata": {"path": str(path.parent)}}
    client = NotebookClient(
        notebook, km=kernel, timeout=CELL_TIMEOUT_S, resources=resources, coalesce_streams=True, record_timing=False
    )
    client.execute()
    notebook.metadata = metadata
    for cell in notebook.cells:
        if cell.cell_type == "code":
            cell.outputs = [output for output in cell.outputs if not PROGRESS.fullmatch(output.get("text", ""))]
    return notebook


def main(
    paths: Annotated[list[Path] | None, typer.Argument(help="Notebooks  [default: all in analysis/]")] = None,
    out: Annotated[Path | None, typer.Option(help="Output directory  [default: replace each notebook]")] = None,
) -> None:
    """Run notebooks, and write them with their outputs."""
    for path in paths or sorted(NOTEBOOKS.glob("*.ipynb")):
        try:
            notebook = execute(path.resolve())
        except CellExecutionError as error:
            sys.exit(f"{path}: {error}")
        nbformat.write(notebook, (out or path.parent) / path.name)


if __name__ == "__main__":
    typer.run(main)
