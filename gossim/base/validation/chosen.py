"""Sections whose class is selected by name, such as an algorithm, a topology or a distribution."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Any

from pydantic import BaseModel, GetCoreSchemaHandler, GetJsonSchemaHandler, ValidationError
from pydantic_core import core_schema

from ..errors import did_you_mean
from .violations import UNKNOWN_KEY, broken_at, readable_error, rule_error

MAX_FITTING = 3
"""If more classes than this have all the given keys, the keys do not show which one was meant."""


class ChosenBy:
    """Type annotation for a mapping whose `key` entry selects one of `classes`.

    If the key is `name`, a bare name stands for a mapping with only that key, as in `topology: ring`.

    Only the selected class is validated. With a union, pydantic would build the validators of all classes.
    """

    def __init__(
        self,
        key: str,
        classes: Mapping[str, type[BaseModel]],
        otherwise: Callable[[Any], BaseModel] | None = None,
        when: Callable[[str], bool] = lambda name: True,
        listed: Callable[[], Collection[str]] | None = None,
        unnamed: str | None = None,
    ):
        """Define the available classes.

        Args:
            key: The key whose value is the name.
            classes: The classes to choose from, by name.
            otherwise: A fallback that builds a pydantic model from a mapping with any other name.
            when: A predicate for the names that `otherwise` accepts.
            listed: Returns all names that `otherwise` accepts, if they can be listed. Their parameters are numbers.
            unnamed: The default name, for a mapping without `key`.
        """
        self.key = key
        self.classes = classes
        self.otherwise = otherwise
        self.when = when
        self.listed = listed
        self.alone = key == "name"
        self.unnamed = unnamed

    def __get_pydantic_core_schema__(self, kind: Any, handler: GetCoreSchemaHandler) -> core_schema.CoreSchema:
        return core_schema.no_info_before_validator_function(self.read, core_schema.any_schema())

    def __get_pydantic_json_schema__(self, schema: Any, handler: GetJsonSchemaHandler) -> dict[str, Any]:
        members = [self._member_reference(name, cls, handler) for name, cls in self.classes.items()]
        if self.alone:
            members.append({"type": "string", "enum": list(self.classes)})
        if self.alone and self.otherwise is not None:
            members.append({"type": "string", "pattern": ".:."})
        if self.otherwise is not None:
            members.append(self._schema_of_other_names())
        return {"anyOf": members}

    def _schema_of_other_names(self) -> dict[str, Any]:
        names: dict[str, Any] = {"enum": sorted(self.listed())} if self.listed else {"pattern": ".:."}
        other = {"type": "object", "properties": {self.key: {"type": "string", **names}}, "required": [self.key]}
        return {**other, "additionalProperties": {"type": "number"}} if self.listed else other

    def _member_reference(self, name: str, cls: type[BaseModel], handler: GetJsonSchemaHandler) -> dict[str, Any]:
        """Return a reference to the definition of `cls`, so that the schema contains it only once."""
        cls.model_rebuild()
        reference = f"{cls.__module__}.{cls.__qualname__}:{id(cls)}"
        referred: Any = {**cls.__pydantic_core_schema__, "ref": reference}
        member = handler(core_schema.definitions_schema(referred, []))
        return dict(member) if name == self.unnamed else {**member, "required": [self.key]}

    def selected(self, value: Any) -> type[BaseModel] | None:
        """Return the one of `classes` that a value selects, without validating it. None if it selects no such class."""
        name = value.get(self.key, self.unnamed) if isinstance(value, Mapping) else value or self.unnamed
        return self.classes.get(name) if isinstance(name, str) else None

    def read(self, value: Any) -> BaseModel:
        """Validate a mapping as the class that it selects, or return an instance as is. Raises pydantic's errors."""
        if self.alone and isinstance(value, str):
            value = {self.key: value}
        if self.unnamed is not None and isinstance(value, dict) and self.key not in value:
            value = {self.key: self.unnamed, **value}
        name = value.get(self.key) if isinstance(value, dict) else getattr(value, self.key, None)
        if name is None:
            hint = self._fitting_hint(value) if isinstance(value, dict) else ""
            raise rule_error(f"must be a mapping with the key `{self.key}`{hint}")
        if isinstance(name, str) and name in self.classes:
            return self._validate(self.classes[name], value)
        if self.otherwise is None or not isinstance(name, str) or not self.when(name):
            raise broken_at((self.key,), name, f"unknown name{did_you_mean(name, self.classes)}")
        return self.otherwise(value)

    def _validate(self, cls: type[BaseModel], value: Any) -> BaseModel:
        """Validate a value as `cls`. The errors about its unknown keys name the classes that would accept them."""
        try:
            return cls.model_validate(value)
        except ValidationError as error:
            problems = error.errors()
            unknown = [each for each in problems if each["type"] == UNKNOWN_KEY and len(each["loc"]) == 1]
            if not unknown:
                raise
            hint = self._fitting_hint([problem["loc"][0] for problem in unknown])
            for problem in unknown:
                problem["msg"] += hint
            raise readable_error(error.title, problems, cls.model_fields) from None

    def _fitting_hint(self, keys: Collection[Any]) -> str:
        """Name the classes that have all these keys, or return an empty string."""
        names = [name for name, cls in self.classes.items() if set(keys) <= cls.model_fields.keys()]
        if not (keys and 0 < len(names) <= MAX_FITTING):
            return ""
        choices = " or ".join(f"`{self.key}: {name}`" for name in names)
        return f" ({choices} takes {', '.join(keys)})"
