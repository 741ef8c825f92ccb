"""One-line descriptions of a section's parameters: `period >= 1 (required)`, `collective = ring`."""

from __future__ import annotations

import inspect
import re
import types
from collections.abc import Iterable
from copy import copy
from typing import Annotated, Any, Literal, Union, get_args, get_origin

import yaml
from pydantic import BaseModel, Tag
from pydantic.fields import FieldInfo

from .bounds import Bounds
from .chosen import ChosenBy
from .fields import FOR_EACH, Must
from .shared_keys import SHARED_KEYS

MAX_CHOICES = 6
"""The maximum number of choices that are listed on one line."""

ASSUMED_DEFAULTS: dict[str, Any] = {
    "NetworkSettings.latency_s": 0,
    "NetworkSettings.bandwidth_bytes_per_s": None,
    "NetworkSettings.sharing": "fair",
    "ProblemSettings.batch_size": 32,
    "MLP.hidden": [128],
    "Average.values": {"linspace": [0, 1]},
    "GoSGDPush.push_probability": 0.5,
    "GoSGDPull.pull_probability": 0.5,
}
"""The values that `gossim.scenario.assumed` fills in. As defaults of the fields, they would change stored scenarios."""

DERIVED_DEFAULTS = {
    "Settings.compute": "automatic",
    "Settings.network": "automatic",
    "Settings.probe": "automatic",
    "ProbeSettings.every_s": "automatic",
    "ProbeSettings.thin_after": "automatic",
    "ProbeSettings.max_every_s": "automatic",
    "ProbeSettings.train_samples": "automatic",
    "DataSpec.task": "inferred",
}
"""The keys whose default comes from the rest of the scenario, whatever their field declares."""


def parameters(cls: type[BaseModel]) -> list[str]:
    """Return a line for each parameter: its name, its rule or its choices, and its default unless it is required."""
    return [describe_key(cls, name) for name in keys(cls)]


def keys(cls: type[BaseModel]) -> list[str]:
    """Return the keys of a section, except the one that selects its class."""
    return [name for name in cls.model_fields if name not in ("name", "distribution")]


def key_meaning(cls: type[BaseModel], key: str) -> str:
    """Return the one text on a key that `gossim list` and the manual print, which may be empty."""
    return meanings(cls).get(key) or SHARED_KEYS.get(key, "")


def without_attributes(cls: type) -> str:
    """Return the docstring of a class without its section `Attributes:`."""
    return re.sub(r"\n\nAttributes:(\n    .*)+", "", inspect.getdoc(cls) or "")


def meanings(cls: type) -> dict[str, str]:
    """Return the text of each entry under `Attributes:` in the docstrings of a class and its bases."""
    descriptions: dict[str, str] = {}
    for base in reversed(cls.__mro__):
        descriptions |= docstring_entries(base.__doc__ or "", "Attributes")
    return descriptions


def docstring_entries(docstring: str, heading: str) -> dict[str, str]:
    """Return the text of each name in a section of a docstring, such as `Args:`."""
    section = inspect.cleandoc(docstring).partition(f"\n{heading}:\n")[2].partition("\n\n")[0]
    entries = re.findall(r"^    \**(\w+): (.*(?:\n {8}.*)*)", section, re.MULTILINE)
    return {name: " ".join(text.split()) for name, text in entries}


def derived_default(cls: type[BaseModel], name: str) -> str | None:
    """Return the entry of `DERIVED_DEFAULTS` for a key, or None if its field declares the default."""
    entries = (DERIVED_DEFAULTS.get(f"{base.__name__}.{name}") for base in cls.__mro__)
    return next(filter(None, entries), None)


def described_field(cls: type[BaseModel], name: str) -> FieldInfo:
    """Return a field with the default that a scenario gets, which may be one of the `ASSUMED_DEFAULTS`."""
    field = copy(cls.model_fields[name])
    field.default = ASSUMED_DEFAULTS.get(f"{cls.__name__}.{name}", field.default)
    return field


def describe_key(cls: type[BaseModel], name: str) -> str:
    """Return the line of `parameters` for one key."""
    field = described_field(cls, name)
    rule = _format_rule(field.annotation, field.metadata)
    choices = _choices(field)
    if FOR_EACH in choices:
        rule = f"{_rule_of_one(field.annotation)}, or a list, one for each worker"
        choices = []
    derived = derived_default(cls, name)
    if derived or field.is_required():
        named = ": " + ", ".join(choices) if 1 < len(choices) <= MAX_CHOICES else ""
        or_null = " or null" if rule and _may_be_null(field.annotation) else ""
        return f"{name}{rule and ' ' + rule}{or_null}{named} ({derived or 'required'})"
    default = getattr(field.default, "name", field.default)
    others = [choice for choice in choices if choice != default] if get_origin(field.annotation) is Literal else []
    bracket = rule or ("or " + ", ".join(others) if others else "")
    return f"{name} = {format_value(default)}" + (f" ({bracket})" if bracket else "")


def _format_rule(annotation: Any, metadata: Iterable[Any]) -> str:
    """Return the rule as a string: `>= 1`, or `each >= 1` for a list. It is empty if the type has no rule."""
    for part in metadata:
        if isinstance(part, Bounds | Must):
            return part.rule.removeprefix("an integer ").replace(str(2**62), "2⁶²")
    members = [part for part in get_args(annotation) if part not in (types.NoneType, Ellipsis)]
    if get_origin(annotation) not in (Union, types.UnionType, tuple) or len(members) != 1:
        return ""
    kind, *more = get_args(members[0]) if get_origin(members[0]) is Annotated else (members[0],)
    rule = _format_rule(kind, more)
    return f"each {rule}" if rule and get_origin(annotation) is tuple and not rule.startswith("each ") else rule


def _rule_of_one(annotation: Any) -> str:
    """Return the rule for a single number of a `scalar_or_per_worker` type."""
    kind, *more = get_args(get_args(annotation)[0])
    return _format_rule(kind, more)


def _choices(field: FieldInfo) -> list[str]:
    """Return the values of a `Literal` or the names of the sections to choose from, with … if there are others."""
    if get_origin(field.annotation) is Literal:
        return [format_value(value) for value in get_args(field.annotation)]
    for part in field.metadata:
        if isinstance(part, ChosenBy):
            return [*part.classes, *(["…"] if part.otherwise else [])]
    members = get_args(field.annotation)
    return [str(part.tag) for member in members for part in get_args(member)[1:] if isinstance(part, Tag)]


def _may_be_null(annotation: Any) -> bool:
    return types.NoneType in get_args(annotation)


def format_value(value: Any) -> str:
    """Format a value as it would be written in a scenario file."""
    if isinstance(value, float):
        return f"{value:g}"
    if isinstance(value, BaseModel):
        value = value.model_dump(mode="json", exclude_defaults=True)
    return str(yaml.safe_dump(value, default_flow_style=True)).removesuffix("...\n").strip()
