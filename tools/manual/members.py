"""Expand markers in the reference pages from the registries, so that every registered class is documented.

`<!-- each of gossim.algorithms.ALGORITHMS -->`: every entry of a registry, under the names that scenarios use.
`<!-- each file of gossim.theory -->`: the modules of a package, with their members.
`<!-- one: gossim.timing.settings.Until as until -->`: a single section of a scenario.
`<!-- whole: gossim.Results as {…} -->`: an object with its members, and options of mkdocstrings.

Each entry shows its docstring and its parameters, with constraints and defaults as in `gossim list`. For readers of the
repository, each marker is followed by a list of links to the code, with the description and the keys of each entry that
a scenario can use. Run this file to regenerate these lists.
"""

import inspect
import re
import runpy
from collections import Counter
from collections.abc import Callable, Collection, Iterable
from pathlib import Path
from pkgutil import iter_modules, resolve_name
from textwrap import indent
from types import ModuleType
from typing import Any

from pydantic import BaseModel

from gossim.base.validation.describe import describe_key, key_meaning, keys
from gossim.cli.catalogue import scenario_sections

ROOT = Path(__file__).resolve().parents[2]
LISTINGS = runpy.run_path(str(Path(__file__).with_name("listings.py")))  # hooks have no package
SHARED_INTRODUCTION = "Several entries on this page have these **shared keys**. Each entry gives its own default."
PLACE = re.compile(r"^<!-- (each of|each file of|one:|whole:) (.+?)(?: as (.+))? -->(?:\n+[- ] .*)*$", re.MULTILINE)


def entry(name: str, path: str, level: int, options: str = "") -> str:
    """Return the block that mkdocstrings replaces with the docstring."""
    return f'''::: {path}
    options: {{heading: "{name}", toc_label: "{name}", heading_level: {level}{options}}}
'''


def meanings_of(thing: Any) -> dict[str, str]:
    """Return the meaning of each key of an entry."""
    if not (isinstance(thing, type) and issubclass(thing, BaseModel)):
        return {}
    return {key: key_meaning(thing, key) for key in keys(thing)}


class SharedKeys:
    """The keys that several entries of a page share, so that the page explains each of them once."""

    def __init__(self) -> None:
        self._meanings: dict[str, str] = {}

    def introduce(self, things: Iterable[Any]) -> str:
        """Return the table of the keys that these entries share, and that no earlier table has. It may be empty."""
        counts = Counter(pair for thing in things for pair in meanings_of(thing).items())
        new: dict[str, str] = {}
        for (key, text), count in counts.most_common():
            if count >= LISTINGS["MIN_SHARING"] and key not in self._meanings:
                new.setdefault(key, text)
        if not new:
            return ""

        self._meanings |= new
        rows = [[f"`{key}`", LISTINGS["one_line"](text)] for key, text in new.items()]
        return f"{SHARED_INTRODUCTION}\n\n" + LISTINGS["table"](["key", "meaning"], rows)

    def of(self, thing: Any) -> list[str]:
        """Return the keys of an entry that the page has explained."""
        return [key for key, text in meanings_of(thing).items() if text == self._meanings.get(key)]


def registry(things: dict[str, Any], level: int, shared: SharedKeys) -> str:
    table = shared.introduce(things.values())
    parts = [table] if table else []
    parts += [member(name, thing, level, shared.of(thing)) for name, thing in things.items()]
    return "\n".join(parts)


def member(name: str, thing: type | Callable, level: int, shared: Collection[str] = ()) -> str:
    path = f"{thing.__module__}.{thing.__qualname__}"
    if not (isinstance(thing, type) and issubclass(thing, BaseModel)):
        return entry(name, path, level, ", members: false")
    meanings = {key: "a shared key" if key in shared else key_meaning(thing, key) for key in keys(thing)}
    lines = [f"\n- `{describe_key(thing, key)}`: {text}" for key, text in meanings.items()]
    return entry(name, path, level, ", members: false, show_docstring_attributes: false") + "".join(lines) + "\n"


def files(package: ModuleType, level: int) -> str:
    names = [module.name for module in iter_modules(package.__path__)]
    return "\n".join(entry(name.replace("_", " "), f"{package.__name__}.{name}", level) for name in names)


def on_page_markdown(markdown: str, **_: object) -> str:
    shared = SharedKeys()

    def expanded(place: re.Match) -> str:
        kind, path, name = place.groups()
        level = 3 if "\n## " in markdown[: place.start()] else 2
        if kind == "whole:":
            return f"::: {path}\n    options: {name or {}}\n"
        if kind == "each of":
            return registry(resolve_name(path), level, shared)
        return files(resolve_name(path), level) if kind == "each file of" else member(name, resolve_name(path), level)

    return PLACE.sub(expanded, markdown)


def link(name: str, thing: Any, with_keys: bool, shared: Collection[str]) -> str:
    """Return a list item with a link to the source file, and the docstring's first sentence or else the keys."""
    file = Path(inspect.getfile(inspect.unwrap(thing))).resolve().relative_to(ROOT).as_posix()
    sentence = re.split(r"(?<=\.)(?<!al\.)\s|\n\n", inspect.getdoc(thing) or "")[0]
    text = " ".join(sentence.split())
    sections = {cls: key for key, cls in scenario_sections().items()}
    if thing in sections:
        text += f" See [its keys](keys.md#{sections[thing]})."
    elif with_keys and hasattr(thing, "model_fields"):
        text = indent(LISTINGS["key_table"](thing, shared), "  ").strip()
    return f"\n- [`{name}`](../../../{file}): {text}"


def with_lists(markdown: str) -> str:
    """Return a page with the current list after each marker."""
    shared = SharedKeys()

    def listed(place: re.Match) -> str:
        kind, path, name = place.groups()
        things = resolve_name(path)
        if kind == "each file of":
            things = {module.name: resolve_name(f"{path}.{module.name}") for module in iter_modules(things.__path__)}
        elif kind != "each of":
            things = {name if kind == "one:" else path: things}

        table = shared.introduce(things.values())
        items = ["\n- " + indent(table, "  ").strip()] if table else []
        items += [link(key, thing, kind != "whole:", shared.of(thing)) for key, thing in things.items()]
        return place[0].partition("\n")[0] + "".join(items)

    return PLACE.sub(listed, markdown)


if __name__ == "__main__":
    for page in (ROOT / "docs" / "reference" / "api").glob("*.md"):
        page.write_text(with_lists(page.read_text(encoding="utf-8")), encoding="utf-8")
