"""The notebooks in analysis/ are stored with their figures, and give these outputs when they run."""

from __future__ import annotations

import os
import re
import runpy
import subprocess
import sys
from pathlib import Path
from typing import Any

import nbformat
import pytest

from support.commands import ROOT, gossim_command
from support.datasets import needs_the_text_of_the_pages
from support.processes import ran

NOTEBOOKS = sorted((ROOT / "analysis").glob("*.ipynb"))
README = (ROOT / "analysis" / "README.md").read_text(encoding="utf-8")
SCRIPT = ROOT / "tools" / "run_notebooks.py"
page = runpy.run_path(str(ROOT / "tools" / "manual" / "notebooks.py"))["page"]

each_notebook = pytest.mark.parametrize("path", NOTEBOOKS, ids=lambda path: path.stem)


def executed(path: Path, scratch: Path) -> subprocess.CompletedProcess[str]:
    """Run a notebook and write it into `scratch`, in a process that ignores the user's settings."""
    environment = {
        **{name: value for name, value in os.environ.items() if not name.startswith(("JUPYTER", "PYTEST"))},
        "PYTHONPATH": str(ROOT),
        "PYTHONDONTWRITEBYTECODE": "1",
        "IPYTHONDIR": str(scratch / "ipython"),
        "JUPYTER_CONFIG_DIR": str(scratch / "config"),
        "JUPYTER_DATA_DIR": str(scratch / "data"),
        "JUPYTER_RUNTIME_DIR": str(scratch / "runtime"),
    }
    return ran([sys.executable, SCRIPT, path, "--out", scratch], Path.cwd(), environment)


def files() -> set[Path]:
    """Return the files in analysis/ and next to it, without hidden files and caches."""
    found = {*ROOT.iterdir(), *(ROOT / "analysis").rglob("*")}
    return {path for path in found if not path.name.startswith((".", "__"))}


def written(path: Path, *sources: str) -> Path:
    """Write a notebook with these code cells."""
    cells: list[Any] = [nbformat.v4.new_code_cell(source) for source in sources]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), path)
    return path


@each_notebook
def test_a_notebook_is_stored_as_run_from_top_to_bottom(path: Path) -> None:
    """It must be valid, use the kernel `python3`, and have readable cell ids."""
    notebook = nbformat.read(path, as_version=4)
    nbformat.validate(notebook)
    assert (notebook.nbformat, notebook.nbformat_minor) == (4, 5)
    assert notebook.metadata.kernelspec.name == "python3"
    for cell in notebook.cells:
        assert re.fullmatch(r"[a-z][a-z0-9-]*", cell.id)
    code = [cell for cell in notebook.cells if cell.cell_type == "code"]
    assert [cell.execution_count for cell in code] == list(range(1, len(code) + 1)), "run `make notebooks`"
    assert not [output for cell in code for output in cell.outputs if output.get("name") == "stderr"]
    assert f"]({path.name})" in README


@each_notebook
def test_a_notebook_has_at_most_100_lines_of_code_and_20_in_a_cell(path: Path) -> None:
    """Blank lines and comments count."""
    cells = nbformat.read(path, as_version=4).cells
    lines = {cell.id: len(cell.source.splitlines()) for cell in cells if cell.cell_type == "code"}
    assert sum(lines.values()) <= 100, lines
    assert max(lines.values()) <= 20, lines


@each_notebook
def test_the_page_of_a_notebook_holds_its_cells_in_order_and_its_figures(path: Path) -> None:
    text, figures = page(path)
    title, *cells = nbformat.read(path, as_version=4).cells
    assert title.source.partition("\n")[2].strip() in text
    place = 0
    for cell in [cell for cell in cells if cell.cell_type != "code" or "shown" in cell.metadata.get("tags", [])]:
        shown = re.sub(r"\n{3,}", "\n\n", cell.source.strip())
        assert shown in text[place:], cell.id
        place = text.index(shown, place) + len(shown)
    assert len(figures) >= 2
    assert re.findall(r"!\[[\w ]+\]\((\S+\.png)\)", text) == list(figures)


def test_every_link_in_the_copies_has_its_file(folder):
    assert gossim_command("new", "notebooks", cwd=folder).returncode == 0
    cells = [cell for path in folder.glob("notebooks/*") for cell in nbformat.read(path, as_version=4).cells]
    links = {link for cell in cells if cell.cell_type == "markdown" for link in re.findall(r"\]\((.*?)\)", cell.source)}
    assert links
    assert links <= {path.name for path in NOTEBOOKS}


NUMBER = r"(\d+(?:\.\d+)?)"

FLOAT32 = {"7_a_small_language_model"}
"""Notebooks whose training amplifies rounding, which in float32 depends on the processor."""


def as_printed(number, relative=0):
    """Allow one unit of the last decimal, because another processor may round the other way. An integer is exact."""
    decimals = len(number.partition(".")[2])
    return pytest.approx(float(number), rel=relative, abs=1.01 * 10**-decimals if decimals else 0)


def test_a_number_may_differ_by_one_unit_of_its_last_decimal():
    assert as_printed("2.7") == 2.8
    assert as_printed("2.70") != 2.8
    assert as_printed("2.7") != 2.9
    assert as_printed("27") != 28


@pytest.mark.sample("5_choosing_for_a_cluster")
@pytest.mark.system
@pytest.mark.release
@each_notebook
def test_a_notebook_runs_and_prints_what_it_stores(path: Path, tmp_path: Path) -> None:
    before, source = files(), path.read_bytes()
    copy = tmp_path / "notebooks" / path.name  # as after `gossim new notebooks`
    copy.parent.mkdir()
    copy.write_bytes(source)
    done = executed(copy, tmp_path)
    assert done.returncode == 0, re.sub(r"\x1b\[[\d;]*m", "", done.stderr)
    assert files() == before
    assert path.read_bytes() == source
    if path.stem.startswith("7_"):
        needs_the_text_of_the_pages()
    printed, shown = (re.split(NUMBER, page(notebook)[0]) for notebook in (tmp_path / path.name, path))
    assert printed[::2] == shown[::2]
    relative = 0.03 if path.stem in FLOAT32 else 0
    assert [*map(float, printed[1::2])] == [as_printed(number, relative) for number in shown[1::2]]


@pytest.mark.slow
def test_an_error_in_a_notebook_is_reported_with_its_cell(tmp_path: Path) -> None:
    broken = written(tmp_path / "broken.ipynb", "half = 1 / 2", "whole = half / (half - 0.5)")
    done = executed(broken, tmp_path)
    assert done.returncode == 1
    assert "whole = half / (half - 0.5)" in done.stderr
    assert "ZeroDivisionError" in done.stderr
