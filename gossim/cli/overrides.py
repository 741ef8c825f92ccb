"""Load a scenario with the overrides of `--set` and `--vary`, and name its run directory."""

from __future__ import annotations

import hashlib
import re
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ..errors import InputError, ScenarioError
from .options import parse_set_option

if TYPE_CHECKING:
    from ..scenario.scenario import Scenario


MAX_NAME_LENGTH = 100
"""The maximum number of characters that the overrides contribute to the name of a run directory."""


def default_name(path: Path, changes: list[str]) -> str:
    """Return the default name of a run directory: the scenario's name, followed by the overrides.

    If the overrides must be shortened, or contain characters that are unsafe in file names, a digest is appended to
    keep the name unique.
    """
    if not changes:
        return path.stem
    joined = ",".join(changes)
    name = re.sub(r"[^\w.=,+-]+", "-", joined)
    if name != joined or len(name) > MAX_NAME_LENGTH:
        name = f"{name[:MAX_NAME_LENGTH]}-{hashlib.sha256(joined.encode()).hexdigest()[:8]}"
    return f"{path.stem},{name}"


def load_with_changes(
    path: Path, changes: list[str], option_values: dict[str, Any], grid: dict[str, list[Any]], form: Any = None
) -> Scenario:
    """Load the scenario in `path`, apply overrides, and vary its arms.

    Args:
        path: The scenario file, or the name of a shipped scenario.
        changes: The arguments of `--set`.
        option_values: Values from dedicated options such as `--device`, by scenario key.
        grid: The values of `--vary`, by scenario key.
        form: What to load instead of `path`, such as the content of an earlier form of that scenario.
    """
    from ..scenario.scenario import Scenario, load

    overrides = parse_set_option(changes)
    if duplicates := [key for key in option_values if key in overrides]:
        raise InputError(f"--{duplicates[0]} {option_values[duplicates[0]]}: conflicts with --set {duplicates[0]}")
    overrides |= option_values
    reject_set_and_varied(grid, overrides)
    source = f"{path} with {', '.join(overrides)}"
    try:
        scenario = load(form or path)
    except ScenarioError:  # the overrides may supply what is missing or wrong
        from ..scenario.sources import content_of
        from ..scenario.sweep import override_sweep

        data, _ = content_of(form or path)
        if not (changes and isinstance(data, dict)):
            raise
        scenario = Scenario.parse(override_sweep(data, overrides, source), source)
    else:
        scenario = scenario.override(overrides, source) if overrides else scenario
    if grid:
        from ..scenario.vary import vary_arms

        scenario = vary_arms(scenario, grid, str(path))
    return scenario


def reject_set_and_varied(grid: dict[str, list[Any]], overrides: dict[str, Any]) -> None:
    """Raise InputError if a varied key is, contains or lies within one that is set."""
    from ..scenario.overrides import overlapping_keys

    for key in grid:
        if conflicts := overlapping_keys(key, overrides):
            raise InputError(f"--vary {key}: {conflicts[0]} is also set to a single value")
