"""Continue the runs that named an algorithm object by its class alone, although it had fields with `exclude=True`."""

from __future__ import annotations

import os
from pathlib import Path

from ..errors import InputError
from ..scenario.inputs.value_hashes import ATTRIBUTE, source_of
from ..scenario.scenario import Scenario
from ..scenario.user_objects import unstored_fields
from ..tables.run_directory import RunDirectory


def with_stored_names(scenario: Scenario, out: str | os.PathLike[str] | None) -> Scenario:
    """Return the scenario with the plain name in each arm whose excluded fields are inputs of the run in `out`."""
    if out is None or not any(map(unstored_fields, scenario._objects.values())):
        return scenario
    try:
        manifest = RunDirectory(Path(out)).begun or {}
    except InputError:  # the command itself reports a damaged run
        return scenario

    stored = set(map(source_of, manifest.get("inputs", ())))
    arms = dict(scenario.arms)
    for name, given in scenario._objects.items():
        if any(f"{name}{ATTRIBUTE}{field}" in stored for field in unstored_fields(given)):
            algorithm = arms[name].algorithm.model_copy(update={"name": given.name})
            algorithm.model_fields_set.update(unstored_fields(given))
            arms[name] = arms[name].model_copy(update={"algorithm": algorithm})
    return scenario.model_copy(update={"arms": arms})
