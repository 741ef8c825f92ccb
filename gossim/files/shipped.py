"""The example scenarios that ship with gossim."""

from __future__ import annotations

from pathlib import Path


def shipped_scenarios() -> dict[str, Path]:
    """Return the file of each example scenario, by name."""
    return _scenarios_in(".")


def named_scenarios() -> dict[str, Path]:
    """Return the file of each scenario that commands accept by name: the examples, and those of published results."""
    return shipped_scenarios() | _scenarios_in("published")


def _scenarios_in(subfolder: str) -> dict[str, Path]:
    # The files are inside the package directory in an installation, and next to it in a source checkout.
    package = Path(__file__).parents[1]
    folder = (package if (package / "scenarios").is_dir() else package.parent) / "scenarios" / subfolder
    return {path.stem: path for path in sorted(folder.glob("*.yaml"))}


def scenario_file(name: str | Path) -> str | Path:
    """Resolve a path or the name of a shipped scenario to a file. A local file of that name takes precedence."""
    shipped = named_scenarios().get(str(name))
    if shipped is None:
        return name
    return next(
        path for path in (*(Path(f"{name}{suffix}") for suffix in ("", ".yaml", ".yml")), shipped) if path.is_file()
    )
