"""Check that the points of a sweep, or of its parts, can share one table."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from ...base.errors import InputError
from ...base.process.copies import UNKNOWN
from ...scenario.inputs.input_hashes import changed_weights
from ...scenario.inputs.loaded_files import LOADED, portable_digests
from ...scenario.inputs.value_hashes import ATTRIBUTE, is_ignored, is_value, label_of, source_of
from ..identity import package_versions


def require_same_inputs(located: Iterable[tuple[Path, dict[str, Any]]]) -> None:
    """Raise InputError unless all points ran with the same packages, file contents and initial weights.

    `located` has the manifest of each point, with the directory of its sweep.
    """
    seen: dict[tuple[str, str], tuple[str, Path]] = {}
    weights: dict[str, str] = {}
    for path, manifest in located:
        recorded = {
            "versions": package_versions(manifest.get("versions") or {}),
            "inputs": _shared_inputs(manifest),
            LOADED: portable_digests(manifest.get(LOADED) or {}),
        }
        for what, values in recorded.items():
            for name, value in sorted(values.items()):  # gossim precedes Python and the other packages
                first_value, first_path = seen.setdefault((what, name), (value, path))
                if first_value == value:
                    continue
                if is_value(name):
                    raise InputError(
                        f"{path} and {first_path}: ran with different values of `{label_of(name)}`, which "
                        f"{source_of(name)} reads; all parts need the same value"
                    )
                difference = f"{name} {value}" if what == "versions" else f"a different version of {name}"
                other = f"{first_value}" if what == "versions" else "the original"
                raise InputError(f"{path}: ran with {difference}, and {first_path} with {other}: run one of them again")

        stored_weights = manifest.get("initial_weights") or {}
        if changes := changed_weights(weights, stored_weights):
            raise InputError(f"{path}: {changes[0]} between points of the sweep: run the outdated part again")
        weights |= stored_weights


def _shared_inputs(manifest: dict[str, Any]) -> dict[str, str]:
    """Return the inputs that all points must agree on. The attributes of an algorithm may follow from swept values."""
    recorded = manifest.get("inputs") or {}
    compared = (name for name in recorded if not is_ignored(name) and ATTRIBUTE not in name)
    return {name: recorded[name] for name in compared if not recorded[name].startswith(UNKNOWN)}
