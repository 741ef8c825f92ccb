"""Read the entrants of a ranking: built-in algorithms, custom classes, and files or folders that define them."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from functools import cache
from pathlib import Path

from ...algorithms import ALGORITHMS, Algorithm
from ...errors import InputError, error_line, nearest
from ...process.global_rng import import_seeded
from ...scenario.overrides import Sections, get_path, set_path
from ...scenario.yaml_file import read_scenario

ENTRANT_KEYS = ("algorithm", "topology", "optimizer")
"""The sections that an entrant may set. All others are fixed by the benchmark."""

TUNE = "tune"
"""The key under which a YAML entrant lists the values of its main parameter."""

SUFFIXES = (".py", ".yaml", ".yml")


def read_entrants(arguments: Sequence[str]) -> dict[str, Sections]:
    """Return the arm of each entrant by name. Raises InputError."""
    entrants: dict[str, Sections] = {}
    for argument in arguments:
        arms = list(_entrants(argument))
        if not arms:
            raise InputError(f"{argument}: has no subclass of gossim.Algorithm and no YAML file")
        for name, arm in arms:
            if not re.fullmatch(r"\w[\w.-]*", name):
                raise InputError(f"{argument}: the name '{name}' may contain only letters, digits and _ . -")
            if entrants.setdefault(name, arm) != arm:
                raise InputError(f"{argument}: another entrant already has the name {name}")
    return entrants


@cache
def built_in() -> dict[str, Sections]:
    """Return the arm of each built-in entrant."""
    arms = {name: Sections() for name in ALGORITHMS} | dict(read_scenario(Path(__file__).with_suffix(".yaml")))
    return {name: arm | {"algorithm": {"name": name, **arm.get("algorithm", {})}} for name, arm in arms.items()}


def _entrants(argument: str) -> Iterator[tuple[str, Sections]]:
    """Yield the name and arm of each entrant that one command-line argument specifies."""
    path = Path(argument)
    arm = built_in().get(argument)
    if arm is not None:
        yield argument, arm
    elif path.is_dir():
        files = sorted(file for file in path.iterdir() if file.suffix in SUFFIXES and file.name[0] not in "._")
        configured = [entrant for file in files if file.suffix != ".py" for entrant in _entrants(str(file))]
        classes = [entrant for file in files if file.suffix == ".py" for entrant in _entrants(str(file))]
        taken = [arm["algorithm"].get("name") for _, arm in configured]
        yield from configured + [(name, arm) for name, arm in classes if arm["algorithm"]["name"] not in taken]
    elif path.is_file():
        sys.path.append(str(path.parent.resolve()))
        yield from _classes(path) if path.suffix == ".py" else [(path.stem, _arm(path))]
    elif ":" in argument:
        yield argument.partition(":")[2], {"algorithm": {"name": argument}}
    else:
        raise InputError(
            f"{argument}: is not a file, a folder, an algorithm or module:Class{nearest(argument, ALGORITHMS)}"
        )


def _classes(file: Path) -> Iterator[tuple[str, Sections]]:
    """Yield the public subclasses of Algorithm that a Python file defines, excluding those that it imports."""
    try:
        module = import_seeded(file.stem)
    except (Exception, SystemExit) as error:  # a user's module may do anything
        raise InputError(f"{file}: cannot be imported: {error_line(error)}") from None
    if Path(getattr(module, "__file__", None) or "").resolve() != file.resolve():
        raise InputError(f"{file}: another module is called {file.stem}; rename the file")
    for name, value in vars(module).items():
        if (
            isinstance(value, type)
            and issubclass(value, Algorithm)
            and value.__module__ == file.stem
            and name[0] != "_"
        ):
            yield name, {"algorithm": {"name": f"{file.stem}:{name}"}}


def _arm(file: Path) -> Sections:
    """Read the arm of a YAML entrant."""
    data = read_scenario(file)
    arm: Sections = {}
    tuned = data.pop(TUNE, None) if isinstance(data, dict) else None
    for key, value in data.items() if isinstance(data, dict) else ():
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


def _main_parameter(file: Path, tuned: object) -> Sections:
    """Return the section `tune` of an entrant. Raises InputError unless it has three values of one parameter."""
    key, values = next(iter(tuned.items())) if isinstance(tuned, dict) and len(tuned) == 1 else ("", None)
    has_three = isinstance(values, list) and len(values) == len({*map(repr, values)}) == 3
    if not (has_three and str(key).startswith(("algorithm.", "topology")) and key != "algorithm.name"):
        raise InputError(
            f"{file}: `{TUNE}` must give three different values of one parameter of the algorithm or topology, "
            "such as {algorithm.period: [2, 8, 32]}"
        )
    return {key: values}
