"""Numeric bounds that are enforced by pydantic, published in the JSON schema, and described in error messages."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Annotated, Any, get_args, get_origin

from annotated_types import Ge, GroupedMetadata, Gt, Le, Lt, MultipleOf
from pydantic.fields import FieldInfo

BOUND_ERRORS = {"greater_than", "greater_than_equal", "less_than", "less_than_equal", "multiple_of"}
"""The pydantic error types for a value that is out of bounds."""


@dataclass(frozen=True)
class Bounds(GroupedMetadata):
    """The bounds of an annotated number. `rule` describes them as a phrase that follows "must be" in messages."""

    rule: str
    gt: float | None = None
    ge: float | None = None
    lt: float | None = None
    le: float | None = None
    multiple_of: int | None = None

    def __iter__(self) -> Iterator[Any]:
        """Yield the bounds as `annotated_types` constraints, which pydantic enforces."""
        kinds = ((Gt, self.gt), (Ge, self.ge), (Lt, self.lt), (Le, self.le), (MultipleOf, self.multiple_of))
        yield from (kind(limit) for kind, limit in kinds if limit is not None)

    def contains(self, number: float) -> bool:
        """Return whether `number` is within the bounds."""
        return not (
            (self.gt is not None and not number > self.gt)
            or (self.ge is not None and not number >= self.ge)
            or (self.lt is not None and not number < self.lt)
            or (self.le is not None and not number <= self.le)
            or (self.multiple_of is not None and number % self.multiple_of)
        )


def violated_rule(field: FieldInfo, number: float, bound: tuple[str, float]) -> str | None:
    """Return the rule that `number` violates in `field`, or None if it satisfies the field's `Bounds`.

    Args:
        field: A field of the section's class; its type may be a list or a union of bounded numbers.
        number: The rejected value.
        bound: The bound that pydantic reports, such as `("ge", 1)`; it identifies the type in the union.
    """
    for group in _bounds_by_number_type(field.annotation, field.metadata):
        if any(getattr(bounds, bound[0]) == bound[1] for bounds in group):
            return next((bounds.rule for bounds in group if not bounds.contains(number)), None)
    return None


def _bounds_by_number_type(annotation: Any, metadata: Iterable[Any]) -> Iterator[list[Bounds]]:
    """Yield the list of `Bounds` of each number type in an annotation."""
    if group := [part for part in metadata if isinstance(part, Bounds)]:
        yield group
    if get_origin(annotation) is Annotated:
        inner, *more = get_args(annotation)
        yield from _bounds_by_number_type(inner, more)
        return
    for part in get_args(annotation):
        yield from _bounds_by_number_type(part, ())
