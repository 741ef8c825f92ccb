"""Say how to keep stored work after an edit that has changed the default probes."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from ...base.errors import InputError
from ...base.process.call_cache import warn_once
from ...base.validation.violations import one_line
from ...scenario.default_probes import EVERY, FINAL_TRAIN_SAMPLES, PROBE_KEYS
from ...scenario.defaults import derived_values
from ...scenario.overrides import get_path
from ...scenario.scenario import Scenario
from ...tables.own_files import SCENARIO, TRIALS
from ...tables.run_directory import RunDirectory
from ...timing.settings import Settings


def folders_with_scenario(path: Path) -> list[Path]:
    """Return the first of a run and its trials that has stored a scenario, if any has."""
    files = [*path.glob(SCENARIO), *sorted(path.glob(f"{TRIALS}/*/{SCENARIO}"))]
    return [file.parent for file in files[:1]]


def warn_of_other_probes(out: Path, folders: Iterable[Path], scenarios: Sequence[Scenario]) -> None:
    """Print the `probe` line of stored runs that differ from some requested scenarios only by default probes.

    Args:
        out: The directory of the stored work.
        folders: Its run directories.
        scenarios: The requested scenario, or the points of a sweep.
    """
    requested = {_without_probes(scenario): scenario for scenario in scenarios if EVERY in scenario._defaults}
    for folder in folders if requested else ():
        with suppress(InputError):  # a damaged run is not reused in any case
            stored = RunDirectory(folder).scenario()
            scenario = requested.get(_without_probes(stored))
            if scenario is None:
                continue
            if _probe_values(stored) != _probe_values(scenario):
                change = f"{out}: the default probes have changed, so its runs are not reused."
                warn_once(f"{change} To reuse them, state:\n  {_probe_line(stored)}")
            return


def _probe_values(settings: Settings) -> dict[str, Any]:
    values = derived_values(settings)
    return {key: values.get(key) for key in PROBE_KEYS}


def _without_probes(scenario: Scenario) -> str:
    """Return a text that is equal for scenarios whose shared sections differ at most in the `PROBE_KEYS`."""
    sections = scenario.model_dump(mode="json", include={*Settings.model_fields, "seed"} - {"save_models"})
    for key in PROBE_KEYS:
        *parents, name = key.split(".")
        section = get_path(sections, ".".join(parents)) or {}
        section.pop(name, None)
    sections["until"].pop("target", None)  # trials never stop there
    return json.dumps(sections, sort_keys=True)


def _probe_line(stored: Scenario) -> str:
    """Return the section `probe` of the stored scenario, with all keys that differ from their plain defaults."""
    probe = stored.probe.model_dump(mode="json", exclude_defaults=True)
    line = f"probe: {one_line(probe)}"

    final_samples = _probe_values(stored)[FINAL_TRAIN_SAMPLES]
    if final_samples:
        line += f"\n  and {FINAL_TRAIN_SAMPLES} = {final_samples}"
    return line
