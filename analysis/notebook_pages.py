"""Run the notebooks in analysis/ and convert each to a documentation page with its outputs and figures.

The notebooks are stored without outputs to keep diffs small. A page contains the text, all outputs, and the code
of the cells tagged `shown`. Its figures are written to a directory with the name of the notebook. `make docs` uses
only the generated pages and does not run the notebooks.
"""

from __future__ import annotations

import re
import shutil
import sys
from pathlib import Path
from typing import Annotated

import nbformat
import typer
from jupyter_client.kernelspec import KernelSpecManager
from jupyter_client.manager import AsyncKernelManager
from nbclient import NotebookClient
from nbclient.exceptions import CellExecutionError
from nbconvert import MarkdownExporter

ROOT = Path(__file__).resolve().parent.parent
NOTEBOOKS = ROOT / "analysis"
PAGES = ROOT / "docs" / "notebooks"

CELL_TIMEOUT_S = 300


OUTPUT = """{%- extends 'markdown/index.md.j2' -%}
{% block input %}{% if 'shown' in cell.metadata.get('tags', []) %}{{ super() }}{% endif %}{% endblock input %}
{% block stream %}
``` {.text .output}
{{ output.text.rstrip() | strip_ansi }}
```
{% endblock stream %}
{% block data_text scoped %}
``` {.text .output}
{{ output.data['text/plain'] }}
```
{% endblock data_text %}"""
"""A template that styles printed output differently from code."""

PANDAS = re.compile(r"<div>\s*<style scoped>.*?</style>\s*<table .*?>(.*?</table>)\s*</div>", re.DOTALL)
"""Matches a pandas table in HTML, including its embedded style sheet."""


def execute(path: Path) -> nbformat.NotebookNode:
    """Run all cells from top to bottom, in the directory of the notebook.

    The kernel uses the Python interpreter that runs this script, even if other kernels are installed.

    Returns:
        The notebook with its outputs.

    Raises:
        CellExecutionError: If a cell fails. The message contains the cell and its traceback.
    """
    notebook = nbformat.read(path, as_version=4)
    # With no kernel directories, jupyter_client uses ipykernel's default kernel, which runs sys.executable.
    kernel = AsyncKernelManager(
        kernel_name="python3", kernel_spec_manager=KernelSpecManager(kernel_dirs=[])
    )
    resources = {"metadata": {"path": str(path.parent)}}
    return NotebookClient(
        notebook, km=kernel, timeout=CELL_TIMEOUT_S, resources=resources, coalesce_streams=True
    ).execute()


def _plain_table(match: re.Match[str]) -> str:
    """Return a pandas table without its styles, with one line per row."""
    return "<table>" + re.sub(r'\n *(?=<(?!tr))|(?<=\n) +| style="[^"]*"', "", match[1])


def page(executed: nbformat.NotebookNode, name: str) -> tuple[str, dict[str, bytes]]:
    """Return the notebook as Markdown, and its figures as PNG bytes keyed by their path relative to the page."""
    options = {"output_files_dir": name, "unique_key": "cell"}
    markdown, resources = MarkdownExporter(raw_template=OUTPUT).from_notebook_node(executed, options)
    figures = {}

    def figure(match: re.Match[str]) -> str:
        """Name a figure after the id of its cell, which is stable when other cells are inserted."""
        cell = executed.cells[int(match["cell"])].id
        path = f"{name}/{cell}{'' if match['output'] == '0' else '-' + match['output']}.png"
        figures[path] = resources["outputs"][match["path"]]
        return f"![{cell.replace('-', ' ')}]({path})"

    markdown = re.sub(
        r"!\[png\]\((?P<path>\S+/cell_(?P<cell>\d+)_(?P<output>\d+)\.png)\)", figure, markdown
    )
    markdown = PANDAS.sub(_plain_table, markdown)
    markdown = markdown.replace("](../docs/", "](../")  # links to the manual start from analysis/
    title, _, rest = markdown.strip().partition("\n")
    source = f"*Notebook `analysis/{name}.ipynb` has the full code. [How to open it](../teaching.md#notebooks).*"
    text = "\n".join(line.rstrip() for line in f"{title}\n\n{source}\n{rest}\n".split("\n"))
    return re.sub(r"\n{3,}", "\n\n", text), figures


def main(
    paths: Annotated[
        list[Path] | None, typer.Argument(help="Notebooks  [default: all in analysis/]")
    ] = None,
    out: Annotated[Path, typer.Option(help="Output directory for the pages.")] = PAGES,
) -> None:
    """Run notebooks and write their pages and figures."""
    for path in paths or sorted(NOTEBOOKS.glob("*.ipynb")):
        try:
            text, figures = page(execute(path.resolve()), path.stem)
        except CellExecutionError as error:
            sys.exit(f"{path}: {error}")
        shutil.rmtree(out / path.stem, ignore_errors=True)
        (out / path.stem).mkdir(parents=True)
        (out / f"{path.stem}.md").write_text(text, encoding="utf-8")
        for name, figure in figures.items():
            (out / name).write_bytes(figure)


if __name__ == "__main__":
    typer.run(main)
