"""Take over the finished tasks and the checkpoints of stored runs that have some of the same arms."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from ..analysis.final_average import RECORDED
from ..columns import TABLES
from ..errors import InputError
from ..files.atomic import link, write_text
from ..files.json_files import read_mapping
from ..scenario.input_hashes import changed_inputs, inputs
from ..scenario.loaded_files import LOADED, combined, loaded_by, own_packages
from ..scenario.overrides import get_path, merged_arm
from ..scenario.scenario import Scenario
from ..scenario.value_hashes import is_value, names_by_content, source_of
from ..settings import Settings
from ..tables.frames import concat_tables
from ..tables.model_files import relative_path
from ..tables.parts import Part, Parts, RecordedTables
from ..tables.run_directory import SUPERSEDED, TRIALS, RunDirectory
from .manifest import stale_dependencies
from .recovery import lost_model, stored_parts
from .task import Identity, Task, environment_changes, stored_digest, versions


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
    stored = _with_names_by_content(stored)
    stored_arms = _whole_arms(stored)
    for name, sections in _whole_arms(_with_names_by_content(identity)).items():
        equal = [other for other, its in stored_arms.items() if its == sections]
        if not equal:
            continue
        alone = _only(scenario, name)
        used = _with_names_by_content(identity._replace(scenario={}, inputs=inputs(alone))).inputs
        sources = set(map(source_of, used))
        before = {key: digest for key, digest in stored.inputs.items() if source_of(key) in sources}
        if any(key not in identity.inputs and _is_deleted(key) for key in stored.inputs):
            continue  # the arm may have read it from a directory
        if not changed_inputs(before, used) and not stale_dependencies(path, header, alone):
            names[name] = name if name in equal else equal[0]
    return names


def _with_names_by_content(identity: Identity) -> Identity:
    text = json.dumps([identity.scenario, identity.inputs])
    for name, by_content in names_by_content(identity.inputs).items():
        text = text.replace(name, by_content)
    scenario, digests = json.loads(text)
    return identity._replace(scenario=scenario, inputs=digests)


def _whole_arms(identity: Identity) -> dict[str, dict[str, Any]]:
    """Return each arm with the sections that it inherits. Its tables do not depend on the other keys of a scenario."""
    shared = {key: value for key, value in identity.scenario.items() if key in Settings.model_fields}
    return {name: merged_arm(shared, sections) for name, sections in identity.scenario["arms"].items()}


def may_supply(path: Path) -> bool:
    """Return whether a folder may supply tasks. Another version of gossim may have computed other results."""
    if os.path.lexists(path / SUPERSEDED):
        return False
    for header in (path / "manifest.json", *sorted(path.glob(f"{TRIALS}/*/*.json"))):
        with suppress(InputError):
            stored = read_mapping(RunDirectory(header.parent).checked_path(header.name))
            return bool(get_path(stored, "versions.gossim") == versions()["gossim"])
    return False


def supersede(paths: Iterable[Path]) -> None:
    """Keep these runs from supplying tasks, because `--force` says that something unnoticed may have changed."""
    for path in paths:
        if may_supply(path) and os.access(path, os.W_OK):
            write_text(path / SUPERSEDED, "")


def reusable_parts(
    tasks: Sequence[Task], source: RunDirectory, target: RunDirectory, parts: Parts
) -> Iterator[tuple[Task, Part]]:
    """Yield those tasks of one run that `source` has finished, with their results.

    Their models are linked into `target`. The checkpoints of the other tasks are copied into its `parts`.
    """
    try:
        manifest = source.begun
        if manifest is None or not tasks:
            return
        stored = Identity.stored(source, manifest)
        names = same_arms(tasks[0].scenario, tasks[0].identity, stored, manifest, source.path)
        unfinished = source.parts(stored_digest(source, manifest) if names and source.parts("").any() else "")
    except InputError:  # a damaged run is only not reused
        return
    wanted = {(names[task.name], task.seed): task for task in tasks if task.name in names}
    in_tables = stored_parts(source, wanted)
    for (was, seed), task in wanted.items():
        place = list(stored.scenario["arms"]).index(was)
        part = _in_memory(unfinished.load(place, was, seed)) or in_tables.get((was, seed))
        if part is None or part.entry["status"] not in ("complete", "diverged"):
            if was == task.name and _has_same_values(task, unfinished, place):
                parts.take_checkpoint(task.place, seed, unfinished, place)
        elif not (task.with_values and part.recorded.frames["parameters"].empty):
            renamed = _fitted(_renamed(part, task.name), task)
            if own_packages(_only(task.scenario, task.name)):
                renamed.entry[LOADED] = combined(part.entry.get(LOADED), loaded_by(manifest))
            _link_models(source.path, place, was, task, target.path)
            if not lost_model(target, task.scenario, renamed.entry, renamed.recorded.of("workers")):
                yield task, renamed


def _in_memory(part: Part | None) -> Part | None:
    if part is None or not part.recorded.pieces:
        return part
    frames = {name: concat_tables(name, list(part.recorded.of(name))) for name in TABLES}
    return Part(part.entry, RecordedTables((), frames))


def _has_same_values(task: Task, parts: Parts, place: int) -> bool:
    """Return whether a checkpoint records the workers' parameters if and only if the task does."""
    files = (parts.checkpoint(place, task.seed), parts.piece(place, task.seed, 0).path)
    return task.with_values == any(parts.read(file, "parameters.parquet") for file in files)


def _is_deleted(name: str) -> bool:
    """Return whether the name of an input is the path of a data file that no longer exists."""
    return "/" in name and not is_value(name) and not name.endswith((")", ".py")) and not os.path.exists(name)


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


def _link_models(source: Path, place: int, name: str, task: Task, target: Path) -> None:
    workers = {"none": [], "all": [None, *range(task.arm.workers)]}.get(task.arm.save_models, [None])
    for worker in workers:
        file = source / relative_path(place, name, task.seed, worker)
        if file.is_file() and file.resolve().is_relative_to(source.resolve()):
            link(file, target / relative_path(task.place, task.name, task.seed, worker))
