"""Read the entrants of a ranking: built-in algorithms, custom classes, and files or folders that define them."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from functools import cache
from pathlib import Path

from ...algorithms import ALGORITHMS, Algorithm
from ...base.errors import InputError, did_you_mean, error_line
from ...base.process.global_rng import import_seeded
from ...scenario.hints import variant_hint
from ...scenario.modules import read_and_import
from ...scenario.overrides import ScenarioDict, get_path, set_path
from ...scenario.yaml_file import read_scenario

ENTRANT_KEYS = ("algorithm", "topology", "optimizer")
"""The sections that an entrant may set. All others are fixed by the benchmark."""

TUNE = "tune"
"""The key under which a YAML entrant lists the values of its main parameter."""

SUFFIXES = (".py", ".yaml", ".yml")


def read_entrants(arguments: Sequence[str]) -> dict[str, ScenarioDict]:
    """Return the arm of each entrant by name. Raises InputError."""
    entrants: dict[str, ScenarioDict] = {}
    for argument in arguments:
        arms = list(_entrants(argument))
        if not arms:
            raise InputError(f"{argument}: has no subclass of gossim.Algorithm and no YAML file")
        for name, arm in arms:
            if not re.fullmatch(r"\w[\w.-]*", name):
                raise InputError(f"{argument}: the name '{name}' may contain only letters, digits and _ . -")
            if entrants.setdefault(name, arm) != arm:
                raise InputError(f"{argument}: another algorithm already has the name {name}")
    return entrants


@cache
def built_in() -> dict[str, ScenarioDict]:
    """Return the arm of each built-in entrant."""
    arms = {name: ScenarioDict() for name in ALGORITHMS}
    arms |= read_scenario(Path(__file__).with_suffix(".yaml"))
    for name, arm in arms.items():
        algorithm = {"name": name, **arm.get("algorithm", {})}
        arms[name] = arm | {"algorithm": algorithm}
    return arms


def _entrants(argument: str) -> Iterator[tuple[str, ScenarioDict]]:
    """Yield the name and arm of each entrant that one command-line argument specifies."""
    path = Path(argument)
    arm = built_in().get(argument)
    if arm is not None:
        yield argument, arm
    elif path.is_dir():
        yield from _in_folder(path)
    elif path.is_file():
        if path.suffix == ".py":
            sys.path.append(str(path.parent.resolve()))
            yield from _classes(path)
        else:
            yield path.stem, _read_arm(path)
    elif ":" in argument:
        yield argument.partition(":")[2], {"algorithm": {"name": argument}}
    else:
        hint = variant_hint(argument) or did_you_mean(argument, ALGORITHMS)
        raise InputError(f"{argument}: is not a file, a folder, an algorithm or module:Class{hint}")


def _in_folder(folder: Path) -> Iterator[tuple[str, ScenarioDict]]:
    """Yield the YAML entrants of a folder, and then its classes that none of these configures."""
    files = sorted(file for file in folder.iterdir() if file.suffix in SUFFIXES and file.name[0] not in "._")
    configured: list[tuple[str, ScenarioDict]] = []
    for file in files:
        if file.suffix != ".py":
            configured += _entrants(str(file))
    yield from configured

    configured_classes = [arm["algorithm"].get("name") for _, arm in configured]
    for file in files:
        if file.suffix == ".py":
            for name, arm in _entrants(str(file)):
                if arm["algorithm"]["name"] not in configured_classes:
                    yield name, arm


def _classes(file: Path) -> Iterator[tuple[str, ScenarioDict]]:
    """Yield the public subclasses of Algorithm that a Python file defines, excluding those that it imports."""
    try:
        module = import_seeded(file.stem)
    except (Exception, SystemExit) as error:  # a user's module may do anything
        raise InputError(f"{file}: cannot be imported: {error_line(error)}") from None
    if Path(getattr(module, "__file__", None) or "").resolve() != file.resolve():
        raise InputError(f"{file}: another module is called {file.stem}; rename the file")

    for name, value in vars(module).items():
        is_algorithm = isinstance(value, type) and issubclass(value, Algorithm)
        if is_algorithm and value.__module__ == file.stem and name[0] != "_":
            yield name, {"algorithm": {"name": f"{file.stem}:{name}"}}


def _read_arm(file: Path) -> ScenarioDict:
    """Read the arm of a YAML entrant."""
    data = read_and_import(file)
    if not isinstance(data, dict):
        data = {}
    tuned = data.pop(TUNE, None)

    arm: ScenarioDict = {}
    for key, value in data.items():
        set_path(arm, str(key), value, str(file))
    if "algorithm" not in arm or set(arm) - set(ENTRANT_KEYS):
        raise InputError(
            f"{file}: must have `algorithm`, may have `topology`, `optimizer` and `{TUNE}`, and nothing else"
        )
    arm = {key: value if isinstance(value, dict) else {"name": value} for key, value in arm.items()}

    if tuned is not None:
        arm[TUNE] = _main_parameter(file, tuned)
        for key, values in arm[TUNE].items():
            if get_path(arm, key) is None:  # the parameter may be required
                set_path(arm, key, values[1], str(file))
    return arm


def _main_parameter(file: Path, tuned: object) -> ScenarioDict:
    """Return the section `tune` of an entrant. Raises InputError unless it has three values of one parameter."""
    if isinstance(tuned, dict) and len(tuned) == 1:
        ((key, values),) = tuned.items()
        is_parameter = str(key).startswith(("algorithm.", "topology")) and key != "algorithm.name"
        has_three = isinstance(values, list) and len(values) == 3 and len(set(map(repr, values))) == 3
        if is_parameter and has_three:
            return {key: values}
    raise InputError(
        f"{file}: `{TUNE}` must give three different values of one parameter of the algorithm or topology, "
        "such as {algorithm.period: [2, 8, 32]}"
    )
