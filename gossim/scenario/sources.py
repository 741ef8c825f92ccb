"""The forms in which Python functions accept a scenario."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from ..base.errors import InputError
from .arm import Arm
from .defaults import with_defaults
from .modules import read_and_import
from .overrides import plain_copy, with_named_sections
from .scenario import Scenario
from .user_objects import with_names

Source = Scenario | Mapping[str, Any] | str | os.PathLike[str]
"""A `Scenario`, a dictionary, the path of a scenario file, or the name of a built-in scenario."""

FORMS = "a Scenario, a dictionary, the path of a scenario file, or the name of a built-in scenario"


def load(path: str | os.PathLike[str] | Mapping[str, Any]) -> Scenario:
    """Load a scenario. If the scenario names custom algorithms, gossim imports them, which runs their code.

    A path or a module in a file is looked up beside that file, and then in the working directory.

    Args:
        path: A YAML file, the name of a scenario that ships with gossim, or a dictionary with the content of a file.

    Raises:
        InputError: If a module of the file has the name of another one that is already imported.
        ScenarioError: If the scenario is invalid. The error lists all problems found.
    """
    if not isinstance(path, str | os.PathLike):
        return Scenario.parse(path)
    file = os.fsdecode(path)
    return Scenario.parse(read_and_import(file), file)


def scenario_of(source: Source) -> Scenario:
    """Return the scenario to run. This trusts the code and the files that it names. Raises InputError."""
    checked = _checked(source)
    return checked.trusted() if isinstance(checked, Scenario) else load(checked)


def content_of(source: Source) -> tuple[Any, str]:
    """Return a copy of a scenario's content, which is not validated yet, and its name for messages.

    Raises:
        InputError: If `source` has another type, or is a file that cannot be read.
    """
    checked = _checked(source)
    if isinstance(checked, str):
        return with_named_sections(read_and_import(checked)), checked
    if isinstance(checked, Scenario):
        # A default interval must not count as stated, because it may not suit the other points of a sweep.
        given = plain_copy(checked._given)
        return with_defaults(given) | {"probe": given.get("probe", {})}, "scenario"
    return plain_copy(with_named_sections(with_names(checked))), "scenario"


def single_arm(source: Arm | Source) -> Arm:
    """Return an arm unchanged, or the only arm of a scenario. Raises InputError if it has several."""
    if isinstance(source, Arm):
        return source
    (name, arm), *others = scenario_of(source).arms.items()
    if others:
        raise InputError(
            f"arm: must be one arm, but is a scenario with {1 + len(others)} arms; "
            f"choose one from the loaded scenario, as in `scenario.arms[{name!r}]`"
        )
    return arm


def reject_as_results(results: object) -> None:
    """Raise InputError if a scenario, an arm or a path was passed in place of the results of a run."""
    if isinstance(results, Scenario | Arm | Mapping | str | os.PathLike):
        raise InputError(
            f"results: has the type {type(results).__name__}, but must be the results of a run, "
            "from `gossim.run(scenario)` or `gossim.Results.open(directory)`"
        )


def _checked(source: object) -> Scenario | Mapping[str, Any] | str:
    """Return `source`, with a path as a string. Raises InputError if it is not a form of a scenario."""
    if isinstance(source, os.PathLike):
        return os.fsdecode(source)
    if isinstance(source, Scenario | Mapping | str):
        return source
    raise InputError(f"scenario: has the type {type(source).__name__}, but must be {FORMS}")
