"""What to do if the run directory already holds a run."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Literal

from ..errors import InputError
from ..files.one_call import kept
from ..scenario.cautions import log_warnings
from ..scenario.scenario import Scenario
from ..tables.run_directory import RunDirectory
from .identity import Identity, told_changes
from .manifest import versions
from .pair import has_ended

Earlier = Literal["none", "unfinished", "finished"]


def earlier(
    store: RunDirectory, scenario: Scenario, identity: Identity, force: bool = False, device: str | None = None
) -> Earlier:
    """Return how much of the requested run is in `store`.

    Args:
        store: The run directory.
        scenario: The requested scenario.
        identity: What decides its numbers.
        force: Whether to start again, whatever is there.
        device: The kind of device on which it would run, if this is known. An unfinished run continues on the same.

    Returns:
        `finished` if it is complete, `unfinished` if it can continue, `none` if it has to start.

    Raises:
        InputError: If another run is there, whose tables would be lost.
    """
    manifest = None if force else store.begun
    if manifest is None:
        return "none"
    changes, finished = identity.changes(Identity.stored(store, manifest)), _is_finished(manifest, scenario)
    if not (changes or finished) and device not in (None, was := manifest.get("device", "none")):
        changes.append(f"device was {was} and is {device}")
    if changes:
        if not _is_worth_keeping(store, manifest):
            return "none"
        raise InputError(f"{_held(store, manifest)}; what you ask for differs: {told_changes(changes)}")
    warn_of_another_gossim(store.path, manifest)
    return "finished" if finished else "unfinished"


def warn_of_another_gossim(path: Path, manifest: Mapping[str, Any]) -> None:
    """Log a warning if another version of gossim began the run in `path`. In one call it is logged once."""
    was, own = (manifest.get("versions") or {}).get("gossim"), versions().get("gossim")
    if was != own and ("gossim", was) not in kept():
        kept()["gossim", was] = own
        rule = "the changelog says which numbers have changed since, and --force computes them again"
        log_warnings([f"{path}: was begun by gossim {was}, and this is gossim {own}: {rule}"])


def refuse_any(store: RunDirectory) -> None:
    """Raise InputError if there is a run in `store` that would be lost, whatever it is."""
    manifest = store.begun
    if manifest is not None and _is_worth_keeping(store, manifest):
        raise InputError(_held(store, manifest))


def _held(store: RunDirectory, manifest: Mapping[str, Any]) -> str:
    what = "a complete run" if manifest["status"] == "complete" else "an unfinished run"
    return f"{store.path}: holds {what}; replace it with --force or choose another with --out"


def _is_worth_keeping(store: RunDirectory, manifest: Mapping[str, Any]) -> bool:
    """Return whether any arm and seed has finished, or can continue."""
    good = any(entry["status"] in ("complete", "interrupted") for entry in manifest["runs"])
    return good or store.parts("").any()


def _is_finished(manifest: Mapping[str, Any], scenario: Scenario) -> bool:
    """Return whether every arm and seed has ended and is in the tables."""
    runs = manifest["runs"]
    ended = {(entry["arm"], entry["seed"]) for entry in runs if has_ended(entry)}
    if manifest["status"] == "running" or manifest.get("recorded", len(runs)) != len(runs):
        return False
    return len(ended) == len(scenario.arms) * scenario.repeats
