"""YAML 1.2 with its core schema: `1e-3` and `1.25e8` are numbers, `yes` is a text, and `010` is ten.

PyYAML follows YAML 1.1, and silently uses the last of two equal keys, which is an error here.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

import yaml

try:
    from yaml.cyaml import CParser
except ImportError:  # PyYAML was built without libyaml
    CParser = None

_SCALARS = {
    "bool": ("true|True|TRUE|false|False|FALSE", "tTfF"),
    "null": ("null|Null|NULL|~|", ["n", "N", "~", ""]),
    "int": ("[-+]?[0-9]+|0x[0-9a-fA-F]+|0o[0-7]+", "-+0123456789"),
    "float": (
        r"[-+]?(\.[0-9]+|[0-9]+\.[0-9]*|[0-9]+(?=[eE]))([eE][-+]?[0-9]+)?|[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)",
        "-+.0123456789",
    ),
    "merge": ("<<", "<"),
}
"""The types of plain scalars, each with a pattern and the characters with which it can begin."""


def _resolvers() -> dict[str, list[tuple[str, re.Pattern[str]]]]:
    table: dict[str, list[tuple[str, re.Pattern[str]]]] = {}
    for kind, (pattern, beginnings) in _SCALARS.items():
        for beginning in beginnings:
            table.setdefault(beginning, []).append((f"tag:yaml.org,2002:{kind}", re.compile(f"^(?:{pattern})$")))
    return table


_MERGE = object()
"""Stands for the merge key `<<`, which is another key than the text "<<"."""

LARGEST_TEXT, MOST_VALUES, DEEPEST, MOST_DIGITS = 2**20, 50_000, 50, 1000
"""Limits of a file: characters, values (those that aliases repeat count each time), levels of nesting, and digits of a
number. A scenario with ten thousand workers, each with its own bandwidth, has a fifth of this.
"""


class _Loader(yaml.SafeLoader):
    yaml_implicit_resolvers = _resolvers()

    def __init__(self, text: str):
        super().__init__(text)
        self._values = self._depth = 0
        self._sizes: dict[int, int] = {}  # by identity, for complete nodes
        self._checked: set[int] = set()  # mappings, by identity

    def compose_node(self, parent: Any, index: Any) -> Any:
        """Compose a node as PyYAML does, but refuse small files that expand to more than fits in memory."""
        alias = self.check_event(yaml.AliasEvent)
        event, before = self.peek_event(), self._values
        self._depth += 1
        if self._depth > DEEPEST:
            raise _error(f"more than {DEEPEST} levels of nesting", event)
        node = super().compose_node(parent, index)
        self._depth -= 1
        if alias and id(node) not in self._sizes:
            raise _error("what an alias stands for cannot contain the alias", event)
        self._values += self._sizes[id(node)] if alias else 1
        if self._values > MOST_VALUES:
            raise _error(f"more than {MOST_VALUES:,} values, those that aliases repeat included", event)
        self._sizes[id(node)] = self._values - before
        return node

    def flatten_mapping(self, node: Any) -> None:
        """Replace merge keys as PyYAML does, but refuse equal keys. PyYAML calls this for every mapping, and again for
        one that is merged into others, which then has the merged keys beside its own.
        """
        if id(node) not in self._checked:
            self._checked.add(id(node))
            self._refuse_equal_keys(node)
        super().flatten_mapping(node)

    def _refuse_equal_keys(self, node: Any) -> None:
        seen: set[Any] = set()
        for key_node, _ in node.value:
            if not isinstance(key_node, yaml.ScalarNode):
                raise _error("a key must be a word or a number", key_node)
            is_merge = key_node.tag == "tag:yaml.org,2002:merge"
            key = _MERGE if is_merge else self.construct_object(key_node)
            if key in seen:
                hint = "; to merge several mappings, write <<: [*a, *b]" if is_merge else ""
                raise _error(f"the key '{key_node.value}' occurs twice{hint}", key_node)
            seen.add(key)

    def construct_int(self, node: Any) -> int:
        text = self.construct_scalar(node)
        if len(text) > MOST_DIGITS:
            raise _error(f"a number of {len(text):,} digits, more than {MOST_DIGITS:,}", node)
        return int(text, 0) if text[:2] in ("0x", "0o") else int(text)


def _strict(kind: str, construct: Callable[[_Loader, Any], Any]) -> Callable[[_Loader, Any], Any]:
    """Return a constructor that accepts only what YAML 1.2 calls a `kind`. After a tag, as in `!!float 1:10`, PyYAML
    also accepts what YAML 1.1 did.
    """
    pattern = re.compile(_SCALARS[kind][0] + ("|[-+]?[0-9]+" if kind == "float" else ""))

    def constructed(loader: _Loader, node: Any) -> Any:
        if not pattern.fullmatch(loader.construct_scalar(node)):
            raise _error(f"'{node.value[:40]}' is no {kind} in YAML 1.2", node)
        return construct(loader, node)

    return constructed


for _kind, _construct in {
    "bool": _Loader.construct_yaml_bool,
    "null": _Loader.construct_yaml_null,
    "int": _Loader.construct_int,
    "float": _Loader.construct_yaml_float,
}.items():
    _Loader.add_constructor(f"tag:yaml.org,2002:{_kind}", _strict(_kind, _construct))


if CParser is not None:

    class _QuickLoader(_Loader, CParser):
        """The same, with the parser in C: a sixth of the time, and poorer words where something is wrong."""

        check_event, get_event, peek_event = CParser.check_event, CParser.get_event, CParser.peek_event
        dispose = CParser.dispose

        def __init__(self, text: str):
            CParser.__init__(self, text)
            yaml.composer.Composer.__init__(self)
            yaml.constructor.SafeConstructor.__init__(self)
            yaml.resolver.Resolver.__init__(self)
            self._values = self._depth = 0
            self._sizes, self._checked = {}, set()


_READ_DIFFERENTLY = re.compile(r"[\t\ufeff]|!(?!\S)|[|>]\S*#")
"""Tabs, byte-order marks, an empty tag, and a comment right after `|`, of which the parser in C makes other values."""


class _Dumper(yaml.SafeDumper):
    # The same table as for reading decides which texts need quotes.
    yaml_implicit_resolvers = _Loader.yaml_implicit_resolvers


def _represent_text(dumper: yaml.SafeDumper, text: str) -> yaml.ScalarNode:
    # PyYAML writes some Unicode line breaks unchanged, but reads them as spaces. In double quotes, it escapes them.
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style=None if text.isprintable() else '"')


_Dumper.add_representer(str, _represent_text)


def _error(message: str, node: yaml.Node | yaml.Event) -> yaml.MarkedYAMLError:
    return yaml.constructor.ConstructorError(None, None, message, node.start_mark)


def _refuse_many_values(text: str) -> None:
    """Count values without aliases before reading. With PyYAML's parser in C, this takes a tenth of the time.

    Other errors in the text are left to the parser that follows.
    """
    values = depth = 0
    try:
        for event in yaml.parse(text, getattr(yaml, "CLoader", yaml.SafeLoader)):
            values += isinstance(event, yaml.NodeEvent)
            depth += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
            if values > MOST_VALUES or depth > DEEPEST:
                break
    except yaml.YAMLError:
        return
    if values > MOST_VALUES:
        raise yaml.YAMLError(f"has more than {MOST_VALUES:,} values")


def read(text: str) -> Any:
    """Return the value of a YAML text. Raises `yaml.YAMLError`, whose `problem_mark`, if any, gives the place."""
    if len(text) > LARGEST_TEXT:
        raise yaml.YAMLError(f"has {len(text):,} characters, and a scenario at most {LARGEST_TEXT:,}")
    if len(text) > MOST_VALUES:
        _refuse_many_values(text)
    if CParser is not None and not _READ_DIFFERENTLY.search(text):
        with suppress(Exception):
            return yaml.load(text, _QuickLoader)
    try:
        return yaml.load(text, _Loader)
    except (ValueError, RecursionError, OverflowError, KeyError, AttributeError) as error:
        # For scalars with an explicit tag and for endless nesting, PyYAML raises Python's own errors.
        raise yaml.YAMLError(f"{type(error).__name__}: {error}") from None


def empty_values(text: str) -> Iterator[tuple[str, int]]:
    """Yield each key of a valid text that has nothing after it, with its line. YAML reads that as null."""
    if re.search(r":[ \t]*($|[,}#])", text, re.MULTILINE):
        key = None
        with suppress(yaml.YAMLError):  # the parser in C refuses a few texts that `read` takes
            for event in yaml.parse(text, getattr(yaml, "CLoader", yaml.SafeLoader)):
                own = event if isinstance(event, yaml.ScalarEvent) else None
                if key and own and not (own.value or own.style) and key.start_mark:
                    yield key.value, key.start_mark.line + 1
                key = own


def write(value: Any) -> str:
    """Return a YAML text from which `read` returns `value`."""
    return yaml.dump(value, Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=110)
