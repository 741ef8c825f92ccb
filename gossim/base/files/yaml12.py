"""YAML 1.2 with its core schema: `1e-3` and `1.25e8` are numbers, `yes` is a string, and `010` is ten.

PyYAML follows YAML 1.1 and silently keeps the last of two duplicate keys. This module rejects duplicate keys.
`ruamel.yaml` is no replacement: it is five times slower, and reads `.5e3` as text.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

import yaml

from ..errors import InputError
from ..limits import YAML_CHARACTERS, YAML_DIGITS, YAML_NESTING, YAML_VALUES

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
"""The types of plain scalars, each with its pattern and its possible first characters."""


def _resolvers() -> dict[str, list[tuple[str, re.Pattern[str]]]]:
    table: dict[str, list[tuple[str, re.Pattern[str]]]] = {}
    for kind, (pattern, beginnings) in _SCALARS.items():
        for beginning in beginnings:
            table.setdefault(beginning, []).append((f"tag:yaml.org,2002:{kind}", re.compile(f"^(?:{pattern})$")))
    return table


_MERGE_TAG = "tag:yaml.org,2002:merge"

_MERGE = object()
"""Sentinel for the merge key `<<`, which is distinct from the quoted string "<<"."""


class TooLarge(yaml.YAMLError):
    """A document exceeds a limit. It may be valid YAML."""


class _Loader(yaml.SafeLoader):
    yaml_implicit_resolvers = _resolvers()

    def __init__(self, text: str):
        super().__init__(text)
        self._values = self._depth = 0
        self._sizes: dict[int, int] = {}  # number of values in each composed node, by id
        self._flattened: set[int] = set()  # ids of the mappings whose merge key has been expanded

    def compose_node(self, parent: Any, index: Any) -> Any:
        """Compose a node as PyYAML does, but reject small files whose aliases would expand beyond the limits."""
        alias = self.check_event(yaml.AliasEvent)
        event = self.peek_event()
        before = self._values
        self._depth += 1
        if self._depth > YAML_NESTING.maximum:
            raise _too_large(YAML_NESTING.exceeded(), event)
        node = super().compose_node(parent, index)
        self._depth -= 1
        if alias and id(node) not in self._sizes:
            raise _error("an anchored value cannot contain its own alias", event)
        self._values += self._sizes[id(node)] if alias else 1
        if self._values > YAML_VALUES.maximum:
            raise _too_large(YAML_VALUES.exceeded(), event)
        self._sizes[id(node)] = self._values - before
        return node

    def flatten_mapping(self, node: Any) -> None:
        """Expand the merge key of a mapping, and reject duplicate keys. Of several merged mappings, the first wins.

        PyYAML's own method is not used, because version 6.0.5 prefers a later mapping that merges an earlier one.
        """
        if id(node) in self._flattened:  # it now has duplicates, of which the last counts
            return
        self._flattened.add(id(node))
        self._reject_duplicate_keys(node)

        merged, own = [], []
        for key_node, value_node in node.value:
            if key_node.tag == _MERGE_TAG:
                merged = self._merged_items(value_node)
            else:
                own.append((key_node, value_node))
        node.value = merged + own

    def _merged_items(self, node: Any) -> list[Any]:
        """Return the items that the value of a merge key stands for. Those that take precedence come last."""
        mappings = node.value if isinstance(node, yaml.SequenceNode) else [node]
        items = []
        for mapping in reversed(mappings):
            if not isinstance(mapping, yaml.MappingNode):
                raise _error("the key << needs a mapping or a list of mappings", mapping)
            self.flatten_mapping(mapping)
            items += mapping.value
        return items

    def _reject_duplicate_keys(self, node: Any) -> None:
        seen: set[Any] = set()
        for key_node, _ in node.value:
            if not isinstance(key_node, yaml.ScalarNode):
                raise _error("a key must be a word or a number", key_node)
            is_merge = key_node.tag == _MERGE_TAG
            key = _MERGE if is_merge else self.construct_object(key_node)
            if key in seen:
                hint = "; to merge several mappings, write <<: [*a, *b]" if is_merge else ""
                raise _error(f"the key '{key_node.value}' occurs twice{hint}", key_node)
            seen.add(key)

    def construct_int(self, node: Any) -> int:
        text = self.construct_scalar(node)
        if len(text) > YAML_DIGITS.maximum:
            raise _too_large(YAML_DIGITS.exceeded(len(text)), node)
        return int(text, 0) if text[:2] in ("0x", "0o") else int(text)


def _strict(kind: str, construct: Callable[[_Loader, Any], Any]) -> Callable[[_Loader, Any], Any]:
    """Wrap a constructor so that it accepts only scalars that are a valid `kind` in YAML 1.2.

    After an explicit tag, as in `!!float 1:10`, PyYAML would also accept the forms of YAML 1.1.
    """
    pattern = re.compile(_SCALARS[kind][0] + ("|[-+]?[0-9]+" if kind == "float" else ""))

    def constructed(loader: _Loader, node: Any) -> Any:
        if not pattern.fullmatch(loader.construct_scalar(node)):
            raise _error(f"'{node.value[:40]}' is not a valid {kind} in YAML 1.2", node)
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

    class _FastLoader(_Loader, CParser):
        """`_Loader` with libyaml's C parser, which is six times faster but gives less helpful error messages."""

        check_event = CParser.check_event
        get_event = CParser.get_event
        peek_event = CParser.peek_event
        dispose = CParser.dispose

        def __init__(self, text: str):
            CParser.__init__(self, text)
            yaml.composer.Composer.__init__(self)
            yaml.constructor.SafeConstructor.__init__(self)
            yaml.resolver.Resolver.__init__(self)
            self._values = self._depth = 0
            self._sizes = {}
            self._flattened = set()


_READ_DIFFERENTLY = re.compile(r"[\t\ufeff]|!(?!\S)|[|>]\S*#")
"""Input that the C parser reads differently: tabs, byte-order marks, an empty tag, a comment directly after `|`."""


class _Dumper(yaml.SafeDumper):
    # The loader's resolvers decide which strings need quotes.
    yaml_implicit_resolvers = _Loader.yaml_implicit_resolvers


class Implied(str):
    """A value that the conversion of a user's object has supplied. It counts as a default, and is written as text."""


def _represent_string(dumper: yaml.SafeDumper, text: str) -> yaml.ScalarNode:
    # PyYAML writes some Unicode line breaks unchanged, but reads them as spaces. In double quotes, it escapes them.
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style=None if text.isprintable() else '"')


_Dumper.add_representer(str, _represent_string)
_Dumper.add_multi_representer(Implied, _represent_string)


def _error(message: str, node: yaml.Node | yaml.Event) -> yaml.MarkedYAMLError:
    return yaml.constructor.ConstructorError(None, None, message, node.start_mark)


def _too_large(rule: str, node: yaml.Node | yaml.Event) -> TooLarge:
    return TooLarge(f"line {node.start_mark.line + 1}: {rule}" if node.start_mark else rule)


def _reject_too_many_values(text: str) -> None:
    """Reject a document with too many values before it is loaded. Aliases are not expanded for this count.

    With the C parser, counting takes a tenth of the time of loading. Syntax errors are left for the loader to report.
    """
    values = depth = 0
    try:
        for event in yaml.parse(text, getattr(yaml, "CLoader", yaml.SafeLoader)):
            values += isinstance(event, yaml.NodeEvent)
            depth += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
            if values > YAML_VALUES.maximum or depth > YAML_NESTING.maximum:
                break
    except yaml.YAMLError:
        return
    if values > YAML_VALUES.maximum:
        raise TooLarge(YAML_VALUES.exceeded())


def read(text: str) -> Any:
    """Parse a YAML document. Raises `yaml.YAMLError`, whose `problem_mark`, if present, gives the position."""
    if len(text) > YAML_CHARACTERS.maximum:
        raise TooLarge(YAML_CHARACTERS.exceeded(len(text)))
    if len(text) > YAML_VALUES.maximum:
        _reject_too_many_values(text)
    if CParser is not None and not _READ_DIFFERENTLY.search(text):
        with suppress(Exception):
            return yaml.load(text, _FastLoader)
    try:
        return yaml.load(text, _Loader)
    except (ValueError, RecursionError, OverflowError, KeyError, AttributeError) as error:
        # For scalars with an explicit tag and for endless nesting, PyYAML raises built-in exceptions.
        raise yaml.YAMLError(f"{type(error).__name__}: {error}") from None


def empty_values(text: str) -> Iterator[tuple[str, int]]:
    """Yield each key of a valid document that has no value, with its line number. YAML reads such values as null."""
    if re.search(r":[ \t]*($|[,}#])", text, re.MULTILINE):
        key = None
        with suppress(yaml.YAMLError):  # the C parser rejects a few documents that `read` accepts
            for event in yaml.parse(text, getattr(yaml, "CLoader", yaml.SafeLoader)):
                scalar = event if isinstance(event, yaml.ScalarEvent) else None
                if key and scalar and not (scalar.value or scalar.style) and key.start_mark:
                    yield key.value, key.start_mark.line + 1
                key = scalar


def write(value: Any) -> str:
    """Serialize `value` as a YAML document that `read` parses back to the same value."""
    try:
        return yaml.dump(value, Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=110)
    except yaml.representer.RepresenterError as error:
        raise InputError(
            f"an object of {type(error.args[-1]).__qualname__} cannot be stored; define its class at the top level "
            "of a script or notebook, and write the class with its keys, as in `{'name': Mine, 'period': 10}`"
        ) from None
