"""`gossim.lab` in a notebook shows its sliders and figures."""

from __future__ import annotations

import nbformat
import pytest
from nbclient import NotebookClient

from support.speed import LONGEST_S

pytest.importorskip("panel", reason="the extra lab is not installed")

pytestmark = pytest.mark.slow

CELLS = (
    "import gossim\nshown = gossim.lab('scenarios/straggler.yaml')\nshown",
    """import panel
from gossim.interactive.components import NativeSlider

slider, loss = shown.select(NativeSlider)[-1], shown.select(panel.pane.Plotly)[0]
before = loss.object
slider.index += 1
loss.object != before""",
)
"""The second cell moves the learning-rate slider, as the browser would.

That slider changes the loss even on a busy machine, where the preview can be too short for a straggler to matter.
"""


def test_a_notebook_shows_sliders_that_change_the_figures() -> None:
    cells = [nbformat.v4.new_code_cell(source) for source in CELLS]
    notebook = nbformat.v4.new_notebook(cells=cells)
    NotebookClient(notebook, timeout=LONGEST_S).execute()
    first, second = (cell.outputs[-1].data for cell in notebook.cells)
    assert "application/vnd.holoviews_exec.v0+json" in first
    assert "slowdown factor" in first["text/html"]
    assert second["text/plain"] == "True"
