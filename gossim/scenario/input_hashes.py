"""What decides a run's numbers in addition to its scenario, by content: files, code, and what this code returns."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from ..errors import InputError
from ..problems import DataSpec, ModelSpec, ProblemSettings
from ..problems.data import load_data, outputs_of
from ..process.call_cache import call_cache
from .arm import Arm
from .code_hashes import code_digests, file_digest
from .scenario import Scenario


def inputs(scenario: Scenario) -> dict[str, str]:
    """Return the SHA-256 of everything on which the run depends, by name.

    A file has the path that is written in the scenario; one of a module, that relative to the folder of its package.
    Any text of an arm that is the path of a file counts, including parameters of your own algorithms and models. For a
    `directory`, its `*.bin` and idx files count; for a data set, its `files`. For a module `package.module:Name`, the
    whole package counts, and what it imports from the same folder. If your own algorithm or model gets a folder, each
    file in it counts.

    Your own data count by their samples, and your own networks also by their layers and shapes, because their functions
    may read anything. Their names are `package.module:function(parameters)`. What cannot be read is left out, because
    the run itself reports it.
    """
    files: dict[str, Path] = {}
    found: dict[str, str | None] = {}
    for arm in scenario.arms.values():
        data = arm.problem and arm.problem.data
        for key, text in _texts(arm.model_dump(mode="json")):
            if key in ("name", "loss", "metrics"):
                is_code = ":" in text and not (data and text == data.name)  # of data, the samples count
                found |= code_digests(text.partition(":")[0]) if is_code else {}
            elif key == "directory":
                there = (path for kind in ("*.bin", "*-ubyte", "*-ubyte.gz") for path in Path(text).rglob(kind))
                files |= {path.as_posix(): path for path in there}
            elif os.path.isfile(text):
                files[text] = Path(text)
        files |= {path.as_posix(): path for folder in _own_folders(arm) for path in folder.rglob("*") if path.is_file()}
        if arm.problem and data:
            files |= data.files()
            found |= _returned(arm.problem, data)
    found = {name: file_digest(str(path)) for name, path in files.items()} | found
    return {name: known for name, known in sorted(found.items()) if known is not None}


def initial_weights(scenario: Scenario, seeds: Sequence[int]) -> dict[str, str]:
    """Return a fingerprint of the initial weights of each user-defined model, for each of these seeds.

    A model that cannot be built is left out, because the run reports the error.
    """
    found: dict[str, str] = {}
    for arm in scenario.arms.values():
        if (problem := arm.problem) and (data := problem.data) and ":" in problem.model.name:
            from ..problems.models._fingerprint import fingerprint  # imports torch

            for seed in seeds:
                with suppress(InputError):
                    name = f"{_call(problem.model)} [input shape {data.shape}, {outputs_of(data)} outputs, seed {seed}]"
                    if ("weights", name) not in call_cache():
                        call_cache()["weights", name] = fingerprint(partial(problem.built, seed))
                    found[name] = call_cache()["weights", name]
    return found


def changed_weights(before: Mapping[str, str], now: Mapping[str, str]) -> list[str]:
    """Describe the first model whose fingerprints in two results of `initial_weights` do not match, if any."""
    for name, current in now.items():
        if before.get(name, current) != current:
            from ..problems.models._fingerprint import same_weights  # imports torch

            if not same_weights(before[name], current):
                return [f"the initial weights of {name} have changed"]
    return []


def _own_folders(arm: Arm) -> Iterator[Path]:
    """Return the folders that your own algorithm or model gets as parameters."""
    for part in (arm.algorithm, arm.problem.model if arm.problem else None):
        if part is not None and ":" in part.name:
            yield from (Path(text) for _, text in _texts(part.model_dump(mode="json")) if os.path.isdir(text))


def _returned(problem: ProblemSettings, data: DataSpec) -> dict[str, str]:
    """Return the digests of what your own functions return for a problem, if it has any."""
    found: dict[str, str] = {}
    with suppress(InputError):
        if ":" in data.name:
            found[_call(data)] = load_data(data).digest
        if ":" in problem.model.name:
            found[_call(problem.model)] = _layers(problem)
    return found


def _call(part: DataSpec | ModelSpec) -> str:
    """Return the call of your own function, as `package.module:function(width=4)`."""
    given = part.model_dump(mode="json", exclude={"name", "partition"}, exclude_defaults=True)
    return f"{part.name}({', '.join(f'{key}={value!r}' for key, value in given.items())})"


def _layers(problem: ProblemSettings) -> str:
    """Return the digest of a network's layers and their shapes.

    Their values are covered by `initial_weights`.
    """
    key = "layers", problem.model, problem.data
    if key not in call_cache():
        network = problem.built()
        shapes = [(name, tuple(p.shape), str(p.dtype)) for name, p in network.named_parameters()]
        told = re.sub(" at 0x[0-9a-f]+", "", f"{network} {shapes}")  # without addresses in memory
        call_cache()[key] = hashlib.sha256(told.encode()).hexdigest()
    found: str = call_cache()[key]
    return found


def _texts(data: Any, key: str = "") -> Iterator[tuple[str, str]]:
    """Return each text in `data` with its key."""
    if isinstance(data, str):
        yield key, data
    elif isinstance(data, Mapping):
        for inner, value in data.items():
            yield from _texts(value, inner)
    elif isinstance(data, list):
        for value in data:
            yield from _texts(value, key)
