"""Render a notebook of analysis/ as a page: its text, its stored outputs, and the code of the cells tagged `shown`."""

from __future__ import annotations

import re
from pathlib import Path

import nbformat
from nbconvert import MarkdownExporter

TEMPLATE = """{%- extends 'markdown/index.md.j2' -%}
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
"""Styles printed output differently from code."""

PANDAS = re.compile(r"<div>\s*<style scoped>.*?</style>\s*<table .*?>(.*?</table>)\s*</div>", re.DOTALL)
"""Matches a pandas table in HTML, including its embedded style sheet."""

FIGURE = re.compile(r"!\[png\]\((?P<path>\S+/cell_(?P<cell>\d+)_(?P<output>\d+)\.png)\)")


def page(path: Path) -> tuple[str, dict[str, bytes]]:
    """Return a notebook as Markdown, and its figures as PNG bytes by their path relative to the page."""
    notebook = nbformat.read(path, as_version=4)
    options = {"output_files_dir": path.stem, "unique_key": "cell"}
    markdown, resources = MarkdownExporter(raw_template=TEMPLATE).from_notebook_node(notebook, options)
    figures = {}

    def figure(match: re.Match[str]) -> str:
        """Name a figure after the id of its cell, which is stable when other cells are inserted."""
        cell = notebook.cells[int(match["cell"])].id
        name = f"{path.stem}/{cell}-{match['output']}.png"
        figures[name] = resources["outputs"][match["path"]]
        return f"![{cell.replace('-', ' ')}]({name})"

    markdown = FIGURE.sub(figure, markdown)
    markdown = PANDAS.sub(_plain_table, markdown)
    title, _, rest = markdown.strip().partition("\n")
    source = f"*The notebook `{path.name}` has the full code. [How to run it](README.md).*"
    text = "\n".join(line.rstrip() for line in f"{title}\n\n{source}\n{rest}\n".split("\n"))
    return re.sub(r"\n{3,}", "\n\n", text), figures


def _plain_table(match: re.Match[str]) -> str:
    """Return a pandas table without its styles, with one line per row."""
    return "<table>" + re.sub(r'\n *(?=<(?!tr))|(?<=\n) +| style="[^"]*"', "", match[1])
