"""Who takes part in a ranking: built-in algorithms, classes of your own, and files or folders of both."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from functools import cache
from pathlib import Path

from ..algorithms import ALGORITHMS, Algorithm
from ..errors import InputError, error_line, nearest
from ..process.global_rng import module_named
from ..scenario.overrides import set_path
from ..scenario.yaml_file import read_scenario
from .candidates import Sections

FREE = ("algorithm", "topology", "optimizer")
"""What an entrant may set. Everything else is the same for all."""

ENDINGS = (".py", ".yaml", ".yml")


def read_entrants(named: Sequence[str]) -> dict[str, Sections]:
    """Return an arm for each entrant, by name; all built-in algorithms if nothing is named. Raises InputError."""
    entrants: dict[str, Sections] = {}
    for text in named or _built_in():
        if not (found := list(_entrants(text))):
            raise InputError(f"{text}: has no subclass of gossim.Algorithm and no YAML file")
        for name, arm in found:
            if not re.fullmatch(r"\w[\w.-]*", name):
                raise InputError(f"{text}: the name '{name}' may only have letters, digits and _ . -")
            if entrants.setdefault(name, arm) != arm:
                raise InputError(f"{text}: another entrant is called {name} too")
    return entrants


@cache
def _built_in() -> dict[str, Sections]:
    return {name: Sections() for name in ALGORITHMS} | dict(read_scenario(Path(__file__).with_suffix(".yaml")))


def _entrants(text: str) -> Iterator[tuple[str, Sections]]:
    path = Path(text)
    if (arm := _built_in().get(text)) is not None:
        yield text, arm | {"algorithm": {"name": text, **arm.get("algorithm", {})}}
    elif path.is_dir():
        files = sorted(file for file in path.iterdir() if file.suffix in ENDINGS and file.name[0] not in "._")
        stated = [each for file in files if file.suffix != ".py" for each in _entrants(str(file))]
        classes = [each for file in files if file.suffix == ".py" for each in _entrants(str(file))]
        taken = [arm["algorithm"].get("name") for _, arm in stated]
        yield from stated + [(name, arm) for name, arm in classes if arm["algorithm"]["name"] not in taken]
    elif path.is_file():
        sys.path.append(str(path.parent.resolve()))
        yield from _classes(path) if path.suffix == ".py" else [(path.stem, _arm(path))]
    elif ":" in text:
        yield text.partition(":")[2], {"algorithm": {"name": text}}
    else:
        raise InputError(f"{text}: is not a file, a folder, an algorithm or module:Class{nearest(text, ALGORITHMS)}")


def _classes(file: Path) -> Iterator[tuple[str, Sections]]:
    try:
        module = module_named(file.stem)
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
    stated = read_scenario(file)
    arm: Sections = {}
    for key, value in stated.items() if isinstance(stated, dict) else ():
        set_path(arm, str(key), value, str(file))
    if "algorithm" not in arm or set(arm) - set(FREE):
        raise InputError(f"{file}: must have `algorithm`, may have `topology` and `optimizer`, and nothing else")
    return {key: value if isinstance(value, dict) else {"name": value} for key, value in arm.items()}
