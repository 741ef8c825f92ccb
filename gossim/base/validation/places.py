"""The paths at which a section accepts keys, given the classes that its data select by name."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from types import NoneType
from typing import Annotated, Any, get_args, get_origin

from pydantic import BaseModel

from .chosen import ChosenBy

KeyPath = tuple[str, ...]


def key_paths(section: type[BaseModel], data: Any, path: KeyPath = ()) -> Iterator[KeyPath]:
    """Yield the path of every key of `section` and of the sections in it, whether or not `data` sets that key.

    `data` need not be valid. Where a key has alternatives, such as algorithms, only those that `data` selects count.
    """
    for key, field in section.model_fields.items():
        yield (*path, key)
        value = data.get(key) if isinstance(data, Mapping) else None
        yield from _paths_in(field.annotation, field.metadata, value, (*path, key))


def _paths_in(annotation: Any, metadata: Sequence[Any], value: Any, path: KeyPath) -> Iterator[KeyPath]:
    members = [member for member in get_args(annotation) if member not in (NoneType, Ellipsis)]
    choice = next((part for part in metadata if isinstance(part, ChosenBy)), None)
    if get_origin(annotation) is Annotated:
        yield from _paths_in(members[0], [*members[1:], *metadata], value, path)
    elif get_origin(annotation) is tuple:
        for index, item in enumerate(value if isinstance(value, list) else []):
            yield from _paths_in(members[0], [], item, (*path, str(index)))
    elif isinstance(annotation, type) and issubclass(annotation, BaseModel):
        selected = choice.selected(value) if choice else None
        yield from key_paths(selected or annotation, value, path)
    else:
        for member in members:
            paths = list(_paths_in(member, metadata, value, path))
            is_given = isinstance(value, Mapping) and any((*path, key) in paths for key in value)
            if is_given or len(members) == 1:  # one case of a union, or an optional section
                yield from paths
