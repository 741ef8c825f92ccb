"""Content hashes of the source code of user-defined algorithms, models, losses and metrics."""

from __future__ import annotations

import importlib.util
import sys
from pathlib import Path

from ...base.process.file_audit import file_digest, imported_digest

NO_SOURCE_FILE = "in no file: "
"""The digest of notebook cells, which `value_hashes` covers."""


def code_digests(module: str) -> dict[str, str | None]:
    """Return the SHA-256 of each file in the package of `module`.

    A file that was edited after its import keeps its earlier digest with the suffix EDITED, because the earlier code is
    what runs. gossim's own modules have no digests: like a built-in model, they are identified by its version.
    """
    if module.startswith("gossim."):
        return {}
    if is_interactive(module):
        return {module: NO_SOURCE_FILE}

    spec = getattr(sys.modules.get(module), "__spec__", None)
    module = getattr(spec, "name", module)  # for `python -m package`
    location = locate(module.partition(".")[0])
    if location is None:
        return {}

    root = location.parent
    files = sorted(location.rglob("*.py")) if location.is_dir() else [location]
    return {path.relative_to(root).as_posix(): _module_digest(path, root) for path in files}


def is_interactive(module: str) -> bool:
    """Return whether a module was defined interactively, as in a notebook, or may have been modified that way."""
    loaded = sys.modules.get(module)
    if loaded is None:
        return False
    interactive = module == "__main__" and hasattr(sys, "ps1")
    return interactive or (getattr(loaded, "__spec__", None) is None and getattr(loaded, "__file__", None) is None)


def locate(package: str) -> Path | None:
    """Return the directory of a package or the file of a module, or None if it has neither."""
    script = getattr(sys.modules["__main__"], "__file__", None)
    if package == "__main__" and script:
        return Path(script).absolute()

    try:
        spec = importlib.util.find_spec(package.partition(".")[0])  # a dotted name would import its parent
    except (ImportError, ValueError):
        return None
    if spec is None:
        return None

    folders = list(spec.submodule_search_locations or [])
    if folders:
        return Path(folders[0]).absolute()
    if spec.has_location and spec.origin:
        return Path(spec.origin).absolute()
    return None


def _module_digest(path: Path, root: Path) -> str | None:
    """Return the digest of a module's file. For an imported module, it is the digest at its import."""
    script = sys.modules["__main__"]
    file = str(path)
    name = ".".join(path.relative_to(root).with_suffix("").parts).removesuffix(".__init__")
    module = script if getattr(script, "__file__", None) == file else sys.modules.get(name)
    return file_digest(file) if module is None else imported_digest(file)
