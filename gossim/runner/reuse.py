"""Take over the finished tasks of stored runs that have some of the same arms."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from ..analysis.final_average import RECORDED
from ..columns import TABLES
from ..errors import InputError
from ..files.atomic import atomic_path, make_folder
from ..scenario.input_hashes import changed_inputs, inputs
from ..scenario.loaded_files import LOADED, loaded_by, own_packages
from ..scenario.overrides import merged_arm
from ..scenario.scenario import Scenario
from ..settings import Settings
from ..tables.model_files import relative_path
from ..tables.parts import Part
from ..tables.run_directory import RunDirectory
from .manifest import is_reusable
from .recovery import lost_model, stored_parts
from .task import Identity, Task, environment_changes


def same_arms(
    scenario: Scenario, identity: Identity, stored: Identity, header: Mapping[str, Any], path: Path
) -> dict[str, str]:
    """Return the name of each arm in the stored work that gives the same results, by its name in the scenario.

    Args:
        scenario: The scenario that is to run.
        identity: Its identity, with the device.
        stored: The identity of the stored work.
        header: Its manifest.
        path: Its folder.
    """
    if identity.scenario["seed"] != stored.scenario["seed"]:  # only the first seed has a timeline
        return {}
    if identity.stored_executor != stored.stored_executor:
        return {}
    if environment_changes({"versions": stored.versions, "device": stored.device}, identity.versions, identity.device):
        return {}
    names = {}
    stored_arms = _whole_arms(stored)
    for name, sections in _whole_arms(identity).items():
        equal = [other for other, its in stored_arms.items() if its == sections]
        if not equal:
            continue
        alone = _only(scenario, name)
        used = inputs(alone)
        before = {key: digest for key, digest in stored.inputs.items() if key in used}
        if any(key not in identity.inputs and _is_deleted(key) for key in stored.inputs):
            continue  # the arm may have read it from a directory
        if not changed_inputs(before, used) and is_reusable(path, header, alone):
            names[name] = name if name in equal else equal[0]
    return names


def _whole_arms(identity: Identity) -> dict[str, dict[str, Any]]:
    """Return each arm with the sections that it inherits. Its tables do not depend on the other keys of a scenario."""
    shared = {key: value for key, value in identity.scenario.items() if key in Settings.model_fields}
    return {name: merged_arm(shared, sections) for name, sections in identity.scenario["arms"].items()}


def reusable_parts(tasks: Sequence[Task], source: RunDirectory, target: RunDirectory) -> Iterator[tuple[Task, Part]]:
    """Yield those tasks of one run that `source` has finished, with their results. Their models are copied."""
    try:
        manifest = source.begun
        if manifest is None or not tasks:
            return
        stored = Identity.stored(source, manifest)
        names = same_arms(tasks[0].scenario, tasks[0].identity, stored, manifest, source.path)
    except InputError:  # a damaged run is only not reused
        return
    wanted = {(names[task.name], task.seed): task for task in tasks if task.name in names}
    for (was, seed), part in stored_parts(source, wanted).items():
        task = wanted[was, seed]
        lacks_values = task.with_values and part.recorded.frames["parameters"].empty
        if part.entry["status"] in ("complete", "diverged") and not lacks_values:
            renamed = _fitted(_renamed(part, task.name), task)
            if own_packages(_only(task.scenario, task.name)):
                renamed.entry[LOADED] = loaded_by(manifest)
            _copy_models(source.path, list(stored.scenario["arms"]).index(was), was, task, target.path)
            if not lost_model(target, task.scenario, renamed.entry, renamed.recorded.of("workers")):
                yield task, renamed


def _is_deleted(name: str) -> bool:
    """Return whether the name of an input is the path of a data file that no longer exists."""
    return "/" in name and not name.endswith((")", ".py")) and not os.path.exists(name)


def _only(scenario: Scenario, name: str) -> Scenario:
    return scenario.model_copy(update={"arms": {name: scenario.arms[name]}})


def _renamed(part: Part, name: str) -> Part:
    entry = part.entry | {"arm": name}
    if entry.get("error"):
        entry["error"] = entry["error"].replace(f"arm '{part.entry['arm']}'", f"arm '{name}'", 1)
    frames = {key: rows.assign(arm=name).astype(rows.dtypes.to_dict()) for key, rows in part.recorded.frames.items()}
    return Part(entry, part.recorded._replace(frames=frames))


def _fitted(part: Part, task: Task) -> Part:
    """Remove what a part has only because of the other arms or the target of its run."""
    frames = dict(part.recorded.frames)
    for name, metrics in (("probes", task.scenario.metric_columns), ("own_models", task.scenario.own_columns)):
        frames[name] = frames[name].filter(items=[*(column.name for column in TABLES[name]), *metrics])
    if not task.with_values:
        frames["parameters"] = frames["parameters"].iloc[:0]
    entry = {key: value for key, value in part.entry.items() if key != RECORDED}
    return Part(entry, part.recorded._replace(frames=frames))


def _copy_models(source: Path, place: int, name: str, task: Task, target: Path) -> None:
    workers = {"none": [], "all": [None, *range(task.arm.workers)]}.get(task.arm.save_models, [None])
    for worker in workers:
        file = source / relative_path(place, name, task.seed, worker)
        if file.is_file() and file.resolve().is_relative_to(source.resolve()):
            copy = target / relative_path(task.place, task.name, task.seed, worker)
            make_folder(copy.parent)
            with atomic_path(copy) as temporary:
                shutil.copyfile(file, temporary)
