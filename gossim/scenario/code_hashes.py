"""The code of your own algorithms, models, losses and metrics, by content."""

from __future__ import annotations

import ast
import hashlib
import importlib.util
import sys
import sysconfig
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any
from uuid import uuid4

from ..readers.from_file import cache_by_file

IN_NO_FILE = "in no file: "
"""Begins the digest of code that nobody can compare, such as that of a notebook's cells. It equals no other digest."""

EDITED = ", edited since its import"
"""Ends the digest of a module's file if that has changed, and the code that runs is still the earlier one."""

_known: dict[str, tuple[Any, str | None]] = {}
"""The digest of the file of each imported module, with the module's spec, which is another after a reload."""


def code_digests(module: str) -> dict[str, str | None]:
    """Return the SHA-256 of each file of the package of `module`, and of neighbouring packages that it imports.

    A file that has been edited since it was imported has its earlier digest, marked as EDITED, because its earlier code
    runs.
    """
    if is_in_no_file(module):
        return {module: f"{IN_NO_FILE}{uuid4()}"}
    module = getattr(getattr(sys.modules.get(module), "__spec__", None), "name", module)  # of `python -m package`
    found: dict[str, str | None] = {}
    home, known, todo = None, set(), [module.partition(".")[0]]
    while todo:
        known.add(name := todo.pop())
        place = _place(name)
        if place is None or (home is not None and place.parent != home):
            continue
        home = place.parent
        files = sorted(place.rglob("*.py")) if place.is_dir() else [place]
        found |= {path.relative_to(home).as_posix(): _as_imported(path, home) for path in files}
        if home not in _installed():
            todo += {top for path in files for top in _imported(str(path))} - known
    return found


def is_in_no_file(module: str) -> bool:
    """Return whether the code of a module was typed in, as in a notebook, or may have been changed in that way."""
    there = sys.modules.get(module)
    if there is None:
        return False
    typed = module == "__main__" and hasattr(sys, "ps1")
    return typed or (getattr(there, "__spec__", None) is None and getattr(there, "__file__", None) is None)


def _place(package: str) -> Path | None:
    """Return the folder of a package or the file of a module, or None if it has neither."""
    script = getattr(sys.modules["__main__"], "__file__", None)
    if package == "__main__" and script:
        return Path(script).absolute()
    try:
        spec = importlib.util.find_spec(package)
    except (ImportError, ValueError):
        return None
    folders = list((spec and spec.submodule_search_locations) or [])
    if folders:
        return Path(folders[0]).absolute()
    return Path(spec.origin).absolute() if spec is not None and spec.has_location and spec.origin else None


def _installed() -> Iterable[Path]:
    """Return the folders of installed packages, which have a version."""
    return {Path(sysconfig.get_path(kind)) for kind in ("purelib", "platlib", "stdlib", "platstdlib")}


def _as_imported(path: Path, home: Path) -> str | None:
    """Return the digest of a module's file, or the one that it had when the imported module was first seen here."""
    script, file = sys.modules["__main__"], str(path)
    name = ".".join(path.relative_to(home).with_suffix("").parts).removesuffix(".__init__")
    there = script if getattr(script, "__file__", None) == file else sys.modules.get(name)
    if there is None:
        return file_digest(file)
    spec = getattr(there, "__spec__", None) or there
    if file not in _known or _known[file][0] is not spec:
        _known[file] = spec, file_digest(file)
    was = _known[file][1]
    return was if was == file_digest(file) else f"{was}{EDITED}"


@cache_by_file
def file_digest(file: str) -> str | None:
    """Return the SHA-256 of a file, or None if it cannot be read."""
    try:
        with open(file, "rb") as content:
            return hashlib.file_digest(content, "sha256").hexdigest()
    except OSError:
        return None


@cache_by_file
def _imported(file: str) -> frozenset[str]:
    """Return the packages that a Python file imports by name, anywhere in it."""
    try:
        tree = ast.parse(Path(file).read_bytes())
    except (OSError, SyntaxError, ValueError):
        return frozenset()
    nodes = list(_statements(tree))
    names = [alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names]
    names += [node.module or "" for node in nodes if isinstance(node, ast.ImportFrom) and node.level == 0]
    return frozenset(name.partition(".")[0] for name in names if name)


def _statements(node: ast.AST) -> Iterator[ast.AST]:
    """Return the statements in `node`, without their expressions, which are most of a file and import nothing."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, (ast.stmt, ast.excepthandler, ast.match_case)):
            yield child
            yield from _statements(child)
