"""Content hashes of the source code of user-defined algorithms, models, losses and metrics."""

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

NO_SOURCE_FILE = "in no file: "
"""Prefix of the digest of code without a source file, such as notebook cells. Such a digest matches no other."""

EDITED = ", edited since its import"
"""Suffix of the digest of a file that has changed since it was imported, so that the earlier code is still running."""

_first_digests: dict[str, tuple[Any, str | None]] = {}
"""The digest of each imported module's file, stored with the module's spec, which changes when it is reloaded."""


def code_digests(module: str) -> dict[str, str | None]:
    """Return the SHA-256 of each file in the package of `module`, and in the sibling packages that it imports.

    A file that was edited after its import keeps its earlier digest with the suffix EDITED, because the earlier code is
    what runs. gossim's own modules have no digests: like a built-in model, they are identified by its version.
    """
    if module.startswith("gossim."):
        return {}
    if is_interactive(module):
        return {module: f"{NO_SOURCE_FILE}{uuid4()}"}
    module = getattr(getattr(sys.modules.get(module), "__spec__", None), "name", module)  # for `python -m package`
    digests: dict[str, str | None] = {}
    root = None
    visited = set()
    todo = [module.partition(".")[0]]
    while todo:
        visited.add(name := todo.pop())
        location = _locate(name)
        if location is None or (root is not None and location.parent != root):
            continue
        root = location.parent
        files = sorted(location.rglob("*.py")) if location.is_dir() else [location]
        digests |= {path.relative_to(root).as_posix(): _as_imported(path, root) for path in files}
        if root not in _installed_package_directories():
            todo += {top for path in files for top in _imported_packages(str(path))} - visited
    return digests


def is_interactive(module: str) -> bool:
    """Return whether a module was defined interactively, as in a notebook, or may have been modified that way."""
    loaded = sys.modules.get(module)
    if loaded is None:
        return False
    interactive = module == "__main__" and hasattr(sys, "ps1")
    return interactive or (getattr(loaded, "__spec__", None) is None and getattr(loaded, "__file__", None) is None)


def _locate(package: str) -> Path | None:
    """Return the directory of a package or the file of a module, or None if it has neither."""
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


def _installed_package_directories() -> Iterable[Path]:
    """Return the directories of installed packages. Their imports are not followed, because they are versioned."""
    return {Path(sysconfig.get_path(kind)) for kind in ("purelib", "platlib", "stdlib", "platstdlib")}


def _as_imported(path: Path, root: Path) -> str | None:
    """Return the digest of a module's file. For an imported module, it is the digest from when it was first hashed."""
    script = sys.modules["__main__"]
    file = str(path)
    name = ".".join(path.relative_to(root).with_suffix("").parts).removesuffix(".__init__")
    module = script if getattr(script, "__file__", None) == file else sys.modules.get(name)
    if module is None:
        return file_digest(file)
    spec = getattr(module, "__spec__", None) or module
    if file not in _first_digests or _first_digests[file][0] is not spec:
        _first_digests[file] = spec, file_digest(file)
    original = _first_digests[file][1]
    return original if original == file_digest(file) else f"{original}{EDITED}"


@cache_by_file
def file_digest(file: str) -> str | None:
    """Return the SHA-256 of a file, or None if it cannot be read."""
    try:
        with open(file, "rb") as content:
            return hashlib.file_digest(content, "sha256").hexdigest()
    except OSError:
        return None


@cache_by_file
def _imported_packages(file: str) -> frozenset[str]:
    """Return the top-level packages of all absolute imports in a Python file."""
    try:
        tree = ast.parse(Path(file).read_bytes())
    except (OSError, SyntaxError, ValueError):
        return frozenset()
    nodes = list(_statements(tree))
    names = [alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names]
    names += [node.module or "" for node in nodes if isinstance(node, ast.ImportFrom) and node.level == 0]
    return frozenset(name.partition(".")[0] for name in names if name)


def _statements(node: ast.AST) -> Iterator[ast.AST]:
    """Yield the statements in `node` recursively, skipping expressions, which are most nodes and contain no imports."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, (ast.stmt, ast.excepthandler, ast.match_case)):
            yield child
            yield from _statements(child)
