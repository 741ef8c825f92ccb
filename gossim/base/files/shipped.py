"""The example scenarios and the notebooks that ship with gossim."""

from __future__ import annotations

import os
from pathlib import Path


def shipped_scenarios() -> dict[str, Path]:
    """Return the file of each example scenario, by name."""
    return _scenarios_in(".")


def named_scenarios() -> dict[str, Path]:
    """Return the file of each scenario that commands accept by name: the examples, and those of published results
    and of the course.
    """
    return {name: path for group in scenario_groups().values() for name, path in group.items()}


def scenario_groups() -> dict[str, dict[str, Path]]:
    """Return the files of `named_scenarios` by name, under the heading of their group."""
    return {
        "examples": shipped_scenarios(),
        "published results": _scenarios_in("published"),
        "teaching": _scenarios_in("teaching"),
    }


def shipped_notebooks() -> list[Path]:
    """Return the files of the notebooks, in order."""
    return sorted(_folder("notebooks", in_checkout="analysis").glob("*.ipynb"))


def _scenarios_in(subfolder: str) -> dict[str, Path]:
    folder = _folder("scenarios", in_checkout="scenarios") / subfolder
    return {path.stem: path for path in sorted(folder.glob("*.yaml"))}


def _folder(installed: str, in_checkout: str) -> Path:
    """Return a folder that is inside the package in an installation, and next to it in a source checkout."""
    package = Path(__file__).parents[2]
    return package / installed if (package / installed).is_dir() else package.parent / in_checkout


def as_in_checkout(path: str | Path) -> Path | None:
    """Return the shipped file that a path such as `scenarios/straggler.yaml` means, if there is no such folder here."""
    if not Path(path).is_relative_to("scenarios") or os.path.lexists("scenarios"):
        return None
    shipped = _folder("scenarios", in_checkout="scenarios").parent / path
    return shipped if shipped in named_scenarios().values() else None


def scenario_file(name: str | Path) -> str | Path:
    """Resolve a path or the name of a shipped scenario to a file. A local file of that name takes precedence."""
    shipped = named_scenarios().get(str(name))
    if shipped is None:
        return as_in_checkout(name) or name
    return next(
        path for path in (*(Path(f"{name}{suffix}") for suffix in ("", ".yaml", ".yml")), shipped) if path.is_file()
    )
