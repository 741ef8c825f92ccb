"""Import the modules that a scenario file names, from the folder of that file or from the working directory.

Python has one module of each name per process. So a name that would mean two files is an error.
"""

from __future__ import annotations

import filecmp
import json
import os
import re
import sys
from collections.abc import Container, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from ..base.errors import InputError
from ..base.files.shipped import scenario_file
from ..base.files.trust import current_trust
from ..base.process.global_rng import import_seeded
from ..base.process.search_path import added_folders, search_first
from ..base.process.user_code import is_users_file
from .yaml_file import lookup_folders, read_scenario

IMPORT_PATH = re.compile(r"(\w+(?:\.\w+)*):[\w.]+")

MANIFESTS = {"scenario.yaml": "manifest.json", "sweep.yaml": "points/**/manifest.json"}
"""The names of stored scenarios, each with a pattern for the manifests that say where its modules were."""


def read_and_import(path: str | Path) -> Any:
    """Read a scenario file like `read_scenario`, and import the user's modules that it names, if that is allowed.

    Raises:
        InputError: If the file cannot be read, or the name of a module means another file in this process.
    """
    data = read_scenario(path)
    if not current_trust().imports:
        return data

    file = Path(os.path.expanduser(scenario_file(path)))
    folders = {module: _folder_of(module, file) for module in dict.fromkeys(_named_modules(data))}
    found = {module: folder for module, folder in folders.items() if folder}
    if found:
        searched = sorted(dict.fromkeys(found.values()), key=lambda folder: folder == Path.cwd())
        _reject_imported_namesakes(searched, found, file)
        for folder in reversed(searched):
            search_first(folder)

    for module, home in folders.items():
        if home:
            with suppress(Exception, SystemExit):  # validation reports it, with the key that names the module
                import_seeded(module)
        else:
            _reject_module_of_another_scenario(module, file)
    return data


def import_stored_modules(directory: Path) -> None:
    """Import the user's modules that the run or the sweep in a directory names. Raises InputError."""
    for name in MANIFESTS:
        if os.path.isfile(directory / name):
            read_and_import(directory / name)


def _named_modules(data: Any) -> Iterator[str]:
    if isinstance(data, Mapping):
        data = [part for key, value in data.items() if key != "title" for part in (key, value)]
    if isinstance(data, list):
        for value in data:
            yield from _named_modules(value)
    elif isinstance(data, str) and (match := IMPORT_PATH.fullmatch(data)):
        package = match[1].partition(".")[0]
        if package not in ("gossim", "__main__"):
            yield match[1]


def _file_in(folders: Iterable[Path], module: str) -> Path | None:
    """Return the source of a module in the first of these folders that has it."""
    for folder in folders:
        path = folder.joinpath(*module.split("."))
        for file in (path / "__init__.py", path.with_suffix(".py")):
            if os.path.isfile(file):
                return file
    return None


def _folder_of(module: str, file: Path) -> Path | None:
    """Return the folder that has a module of the scenario in `file`, or None if it is left to Python to find it."""
    for name in lookup_folders(file):
        folder = Path(name).resolve()
        if not name and (recorded := _recorded_folder(module, file)):
            return recorded
        if _file_in([folder], module):
            return folder
    return None


def _recorded_folder(module: str, file: Path) -> Path | None:
    """Return the folder from which a stored run imported a module, unless it has gone, or a copy replaces it.

    Raises:
        InputError: If the project may have been copied, and the module differs in the copy.
    """
    folder = _root_in_manifest(module.partition(".")[0], file)
    if folder is None or not (recorded := _file_in([folder], module)) or not is_users_file(str(recorded)):
        return None

    ordinary = [Path(entry) for entry in ("", *sys.path) if Path(entry) not in added_folders]
    local = _file_in(ordinary, module)
    if local is None or folder.is_relative_to(Path.cwd()):
        return folder
    if filecmp.cmp(recorded, local, shallow=False):
        return None
    raise InputError(
        f"{file}: was run with {recorded}, which differs from {local.absolute()}; "
        "run the original scenario file, or rename one of the two modules"
    )


def _root_in_manifest(package: str, file: Path) -> Path | None:
    if file.name not in MANIFESTS:
        return None
    for manifest in filter(os.path.isfile, file.parent.glob(MANIFESTS[file.name])):
        with suppress(OSError, ValueError, LookupError, TypeError):  # it has no such entry, or is damaged
            return Path(json.loads(manifest.read_bytes())["loaded"]["roots"][package])
    return None


def _reject_imported_namesakes(folders: list[Path], named: Container[str], file: Path) -> None:
    """Raise InputError if the folders have a module that this process has imported from another file.

    This includes the user's modules that are not `named`, because those that are may import them.
    """
    for name, module in list(sys.modules.items()):
        imported = getattr(getattr(module, "__spec__", None), "origin", None)
        if name == "__main__" or not (isinstance(imported, str) and imported.endswith(".py")):
            continue
        wanted = _file_in(folders, name) if name in named or is_users_file(imported) else None
        if wanted and wanted.resolve() != Path(imported).resolve():
            raise InputError(
                f"{file}: cannot use {wanted}, because this process has already imported {imported}; "
                "rename one of the two modules, or use a new process"
            )


def _reject_module_of_another_scenario(module: str, file: Path) -> None:
    """Raise InputError if Python would find a module only because an earlier scenario has it."""
    added = [folder for folder in added_folders if str(folder) in sys.path]
    if other := _file_in(added, module):
        raise InputError(
            f"{file}: the module '{module}' is neither beside this file nor in the working directory; "
            f"{other} belongs to another scenario"
        )
