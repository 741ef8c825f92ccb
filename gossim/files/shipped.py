"""The example scenarios that ship with gossim."""

from __future__ import annotations

from pathlib import Path


def shipped_scenarios() -> dict[str, Path]:
    """Return the file of each shipped scenario, by name.

    The files are inside the package directory in an installation, and next to it in a source checkout.
    """
    package = Path(__file__).parents[1]
    folder = package / "scenarios" if (package / "scenarios").is_dir() else package.parent / "scenarios"
    return {path.stem: path for path in sorted(folder.glob("*.yaml"))}


def scenario_file(name: str | Path) -> str | Path:
    """Resolve a path or the name of a shipped scenario to a file. A local file of that name takes precedence."""
    if (shipped := shipped_scenarios().get(str(name))) is None:
        return name
    return next(
        path for path in (*(Path(f"{name}{suffix}") for suffix in ("", ".yaml", ".yml")), shipped) if path.is_file()
    )
