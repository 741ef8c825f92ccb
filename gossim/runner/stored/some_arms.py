"""Run some arms of a scenario without losing the others that its directory holds."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from ...base.errors import InputError
from ...scenario.arm_choice import with_chosen_arms
from ...scenario.scenario import Scenario
from ...tables.layouts import RUN
from ...tables.run_directory import RunDirectory
from .keys import ARM_KEYS, arm_keys, differing_entries
from .manifest import stale_dependencies
from .other_version import other_version


def with_arms_to_run(
    scenario: Scenario, asked: Iterable[str] | str, out: str | Path | None, force: bool, keeps_stored: bool
) -> Scenario:
    """Return a scenario with the arms that were asked for.

    With `keeps_stored`, it also has those that `out` holds finished and unchanged, which need no computation.

    Raises:
        InputError: If an arm is unknown, or if `force` would discard the results of another arm.
    """
    chosen = with_chosen_arms(scenario, asked)
    if out is None or len(chosen.arms) == len(scenario.arms):
        return chosen

    manifest = _manifest(Path(out))
    if force and {entry["arm"] for entry in manifest.get("runs", ())} - chosen.arms.keys():
        raise InputError(
            "--force with --arms would also discard the results of the other arms; use a new --out instead"
        )
    if force or not (keeps_stored and manifest) or other_version(Path(out), RUN):
        return chosen
    if stale_dependencies(Path(out), manifest, scenario):
        return chosen
    return with_chosen_arms(scenario, asked, also=_finished_arms(manifest, scenario))


def _manifest(out: Path) -> Mapping[str, Any]:
    with suppress(InputError):  # the command itself reports a damaged run
        if RUN.is_in(out):
            return RunDirectory(out).begun or {}
    return {}


def _finished_arms(manifest: Mapping[str, Any], scenario: Scenario) -> list[str]:
    """Return the arms that the stored run has finished with all seeds, and with their present settings."""
    stored_keys = manifest.get(ARM_KEYS) or {}
    finished = {(run["arm"], run["seed"]) for run in manifest["runs"] if run["status"] in ("complete", "diverged")}
    return [
        name
        for name, key in arm_keys(scenario).items()
        if name in stored_keys
        and not differing_entries(stored_keys[name], key)
        and all((name, seed) in finished for seed in scenario.seeds)
    ]
