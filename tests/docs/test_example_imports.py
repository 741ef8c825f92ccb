"""The notebooks, scripts and guides import only public names."""

from __future__ import annotations

import ast
import importlib
import json
import re
from pathlib import Path
from pkgutil import resolve_name

import pytest

from support.commands import ROOT

EXAMPLES = ("README.md", "docs/*.md", "analysis/*.ipynb", "analysis/*.py", "scenarios/**/*.py")
EXAMPLES += tuple(f"docs/{folder}/*.md" for folder in ("tutorials", "guides", "reference", "findings", "internals"))

EXAMPLES += ("docs/examples/**/*.py",)
IMPORT = re.compile(r"\bfrom (gossim[\w.]*) import (\([^)]*\)|[\w, ]+)|(?<![\w`] )\bimport (gossim[\w.]*\w)")
DOTTED_NAME = re.compile(r"(?<![\w./-])gossim(?:\.[A-Za-z_]\w*)+")
FILE_SUFFIXES = (".json", ".git")


def example_files(root: Path) -> list[Path]:
    """Return the files of a checkout that users copy code from. The changelog is none, and names private modules."""
    return sorted(path for pattern in EXAMPLES for path in root.glob(pattern))


def source_of(path: Path) -> str:
    """Return the text of a file; for a notebook, the text of all cells."""
    text = path.read_text(encoding="utf-8")
    return "\n".join("".join(cell["source"]) for cell in json.loads(text)["cells"]) if path.suffix == ".ipynb" else text


def imports_in(text: str) -> set[str]:
    """Return the gossim imports in code or prose, with one imported name per statement."""
    statements = set()
    for module, names, plain_module in IMPORT.findall(text):
        if plain_module:
            statements.add(f"import {plain_module}")
        else:
            (parsed,) = ast.parse(f"from {module} import {names.strip(', ')}").body
            statements |= {f"from {module} import {alias.name}" for alias in parsed.names}
    return statements


def dotted_names_in(text: str) -> set[str]:
    """Return names such as `gossim.timing.worker.Worker` that occur outside of import statements."""
    return {name for name in DOTTED_NAME.findall(IMPORT.sub("", text)) if not name.endswith(FILE_SUFFIXES)}


def public_names() -> set[str]:
    """Return the modules that docs/reference/compatibility.md lists, and the qualified names of their public members.

    test_project.py checks that the names in a row are the module's `__all__`. A row without names stands for all of it.
    """
    page = (ROOT / "docs" / "reference" / "compatibility.md").read_text(encoding="utf-8")
    public = set()
    for module, row in re.findall(r"^\| `(gossim[\w.]*)` \| (.*) \|$", page, re.MULTILINE):
        names = re.findall(r"`(\w+)`", row) or importlib.import_module(module).__all__
        public |= {module, *(f"{module}.{name}" for name in names)}
    return public


def private_references(text: str, public: set[str], dotted: bool) -> list[str]:
    """Return the imports in `text` that are not public, and with `dotted` also such dotted names."""
    private = [
        statement
        for statement in imports_in(text)
        if statement.removeprefix("from ").replace(" import ", ".").removeprefix("import ") not in public
    ]
    for name in dotted_names_in(text) if dotted else ():
        parent = name.rpartition(".")[0]
        if name not in public and not (parent in public and isinstance(resolve_name(parent), type)):
            private.append(name)
    return sorted(private)


@pytest.mark.parametrize("path", example_files(ROOT), ids=lambda path: path.name)
def test_examples_use_only_public_names(path: Path) -> None:
    """Pages may mention private modules in prose, but nothing may import them."""
    assert private_references(source_of(path), public_names(), dotted=path.suffix != ".md") == []


def test_product_tests_import_only_public_names_from_partly_public_packages() -> None:
    """tests/ruff.toml bans the private packages, but cannot distinguish names within a package."""
    pattern = re.compile(r"^ *(?:from|import) gossim\.(?:analysis|plots|report)\b[^(\n]*(?:\([^)]*\))?", re.M)
    lines = [line for path in (ROOT / "tests" / "product").rglob("*.py") for line in pattern.findall(source_of(path))]
    assert private_references("\n".join(lines), public_names(), dotted=False) == []


def test_private_names_are_detected() -> None:
    text = """
        import gossim.base.rng
        from gossim import Algorithm, theory
        from gossim.plots import (
            draw as plot,
            style,
        )
        from gossim.base.validation.fields import Probability
        gossim.Results.open(gossim.runner.run.run(gossim.load("gossim.schema.json")))
    """
    assert private_references(text, public_names(), dotted=True) == [
        "from gossim.base.validation.fields import Probability",
        "from gossim.plots import draw",
        "gossim.runner.run.run",
        "import gossim.base.rng",
    ]
