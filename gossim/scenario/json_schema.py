"""The JSON schema of the scenario file, for completion and validation in editors.

It checks less than `gossim validate`: it does not cover rules that involve several keys, files, or custom code.
"""

from __future__ import annotations

from typing import Any

from ..base.validation.describe import ASSUMED_DEFAULTS
from ..base.validation.quantities import UNIT_INHERITING_KEYS, WITH_UNIT, unit_of_key
from .scenario import Scenario

DIALECT = "https://json-schema.org/draft/2020-12/schema"


def json_schema() -> dict[str, Any]:
    """Return the JSON schema of a file for `gossim run` or `gossim sweep`.

    A section of an arm may be incomplete, because it is merged with the shared section. In a file with a `sweep`, any
    section may be incomplete, because the swept values complete it.
    """
    model = _with_units(Scenario.model_json_schema())
    definitions: dict[str, Any] = model["$defs"]
    del definitions["ProbeSettings"]["required"]
    for name, value in ASSUMED_DEFAULTS.items():
        section, key = name.split(".")
        definition = definitions[section]
        definition["properties"][key]["default"] = value
        definition["required"] = [other for other in definition["required"] if other != key]

    # A list of bandwidths is expanded before the validation.
    network = definitions["NetworkSettings"]["properties"]
    rates = definitions["UpDown"]["properties"]["up"]
    network["bandwidth_bytes_per_s"] = {"anyOf": [network["bandwidth_bytes_per_s"], rates]}

    arm = definitions.pop("Arm")
    sections: dict[str, Any] = model["properties"]
    del sections["arms"]

    algorithm = arm["properties"]["algorithm"]
    overrides = {key: value for key, value in arm["properties"].items() if key != "algorithm"}
    partial_definitions = {
        f"{name}_in_parts": _without_required_keys(definition) for name, definition in definitions.items()
    }
    whole_arm = {**_without_required_keys({**arm, "properties": overrides}), "required": ["algorithm"]}
    whole_arm["properties"] = {"algorithm": algorithm, **whole_arm["properties"]}

    required = [key for key in model["required"] if key not in ("arms", "compute", "probe")]
    return {
        "$schema": DIALECT,
        "title": "A gossim scenario",
        "type": "object",
        "properties": {
            **_without_required_keys(sections),
            "arms": _arms_of(_without_required_keys(arm), _without_required_keys(algorithm)),
            "sweep": _mapping_of({"type": "array", "minItems": 1}),
        },
        "required": ["arms"],
        "additionalProperties": False,
        "if": {"not": {"required": ["sweep"]}},
        "then": {
            "properties": {**sections, "arms": _arms_of({"$ref": "#/$defs/Arm"}, algorithm)},
            "required": required,
        },
        "$defs": {**definitions, **partial_definitions, "Arm": whole_arm},
    }


def _with_units(schema: Any, has_unit: bool = False) -> Any:
    """Return a copy of the schema in which a number with a unit may also be a string such as `5 ms`."""
    if isinstance(schema, list):
        return [_with_units(item, has_unit) for item in schema]
    if not isinstance(schema, dict):
        return schema
    if has_unit and schema.get("type") in ("number", "integer"):
        return {**schema, "type": [schema["type"], "string"], "pattern": WITH_UNIT}
    return {
        key: _with_units(value, has_unit or key in UNIT_INHERITING_KEYS or bool(unit_of_key(key)))
        for key, value in schema.items()
    }


def _arms_of(arm: dict[str, Any], algorithm: dict[str, Any]) -> dict[str, Any]:
    """Return the schema of a mapping or a list of arms, each of which may be only an algorithm."""
    is_algorithm = {"type": ["string", "object"], "required": ["name"]}
    entry = {"if": is_algorithm, "then": algorithm, "else": arm}
    return _mapping_of(entry) | {"type": ["object", "array"], "minItems": 1, "items": entry}


def _mapping_of(values: dict[str, Any]) -> dict[str, Any]:
    return {"type": "object", "minProperties": 1, "additionalProperties": values}


def _without_required_keys(schema: Any) -> Any:
    """Return a copy of the schema without required keys, which refers to the partial versions of other definitions."""
    if isinstance(schema, list):
        return [_without_required_keys(item) for item in schema]
    if not isinstance(schema, dict):
        return schema
    relaxed = {key: _without_required_keys(value) for key, value in schema.items() if not _is_required(key, value)}
    if isinstance(relaxed.get("oneOf"), list):  # without required keys, several alternatives may match
        relaxed["anyOf"] = relaxed.pop("oneOf")
    if isinstance(relaxed.get("$ref"), str):
        relaxed["$ref"] += "_in_parts"
    return relaxed


def _is_required(key: str, value: Any) -> bool:
    return key == "required" and isinstance(value, list)  # a parameter named `required` would be a mapping
