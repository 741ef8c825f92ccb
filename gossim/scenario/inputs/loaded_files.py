"""The record of the user's files that stored work has loaded, and the check that they are unchanged."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from pydantic import TypeAdapter

from ...base.process.file_audit import file_digest, imported_files, observed_files
from ..scenario import Scenario
from .code_hashes import locate

LOADED: Final = "loaded"
"""The key of the record in stored work."""

Loaded = dict[str, dict[str, str]]
"""The digests of the `files` by path, and the `roots`: the folder that holds each of the `own_packages`.

The roots show where a project has moved. The record of work without the user's code is empty.
"""


def own_packages(scenario: Scenario) -> list[str]:
    """Return the top-level packages of the user's code in a scenario, except for data, whose samples are hashed."""
    data = {arm.problem.data.name for arm in scenario.arms.values() if arm.problem and arm.problem.data}
    packages = {name.partition(":")[0].partition(".")[0] for name in scenario.own_code() if name not in data}
    return sorted(packages - {"gossim"})


def loaded_now(packages: Sequence[str]) -> Loaded:
    """Return the record for work that this process has done with these `own_packages`."""
    return {"roots": _roots(packages), "files": observed_files()} if packages else {}


def checked_record(stored: object) -> Loaded:
    """Return a record that was read from a file. Raises ValueError if it is invalid."""
    return TypeAdapter(Loaded).validate_python(stored) if stored else {}


def combined(*records: Loaded | None) -> Loaded:
    """Return one record with the files of all, at their current paths. A file keeps its first digest."""
    roots: dict[str, str] = {}
    files: dict[str, str] = {}
    for record in filter(None, records):
        old_roots = record.get("roots", {})
        new_roots = _roots(list(old_roots))
        moves = {old_roots[package]: root for package, root in new_roots.items()}
        roots |= new_roots
        for file, digest in record.get("files", {}).items():
            files.setdefault(_current_path(file, moves), digest)

    if not files:
        return {}
    return {"roots": dict(sorted(roots.items())), "files": dict(sorted(files.items()))}


def files_of(record: Loaded | None) -> dict[str, str]:
    """Return the recorded digest of each file, by its current path."""
    return combined(record).get("files", {})


def portable_digests(record: Loaded) -> dict[str, str]:
    """Return the recorded digests by paths that do not depend on where the project was. It opens no file."""
    root = min(record.get("roots", {}).values(), default=None)
    digests = {}
    for file, digest in record.get("files", {}).items():
        is_comparable = root is not None and _on_one_drive(file, root)
        digests[os.path.relpath(file, root) if is_comparable else file] = digest
    return digests


def current_digests(files: Mapping[str, str]) -> dict[str, str]:
    """Hash these files again. Those that no longer exist are left out."""
    imported = imported_files()
    digests = {file: imported.get(file) or file_digest(file) for file in files}
    return {file: digest for file, digest in digests.items() if digest}


def _roots(packages: Sequence[str]) -> dict[str, str]:
    return {package: str(location.parent) for package in packages if (location := locate(package))}


def _on_one_drive(file: str, root: str) -> bool:
    return os.path.isabs(file) and Path(file).anchor == Path(root).anchor


def _current_path(file: str, moves: Mapping[str, str]) -> str:
    """Return the path of a file after its nearest root has moved. A file outside that root may have stayed behind."""
    if all(before == now for before, now in moves.items()):
        return file
    roots = [root for root in moves if _on_one_drive(file, root)]
    if not roots:
        return file

    # The nearest root is the one from which the path to the file has the fewest `..`.
    root = min(roots, key=lambda root: Path(os.path.relpath(file, root)).parts.count(os.pardir))
    moved = os.path.normpath(os.path.join(moves[root], os.path.relpath(file, root)))
    return moved if Path(file).is_relative_to(root) or os.path.exists(moved) else file
