"""The key `probe.measures`: a user's functions of the workers' parameters, and the names that they may have."""

from __future__ import annotations

from typing import Annotated, Any

from pydantic import AfterValidator, BeforeValidator, model_validator

from ...base.limits import NAME_CHARACTERS
from ...base.process.copies import SUFFIX
from ...base.validation.fields import Frozen
from ...base.validation.violations import broken_at, rule_error
from ...problems.scoring.metrics import COLUMN
from .measure_names import LOGGED, RESERVED


class CustomMeasure(Frozen):
    """A function of the workers' parameters, whose result at each probe is the column `name` of `probes`.

    `function` is `package.module:function`. It receives a copy of all workers' parameters, `(workers, dim)`, and
    returns one number. If it has a parameter `active`, this receives a boolean tensor `(workers,)` that is false for
    workers that are down, recovering or faulty.
    """

    name: str
    function: str

    @model_validator(mode="after")
    def _check_names(self) -> CustomMeasure:
        module, _, attribute = self.function.partition(":")
        if not (module and attribute.isidentifier()):
            raise broken_at(("function",), self.function, "must be package.module:function")
        rule = _unfit_name(self.name)
        if rule:
            raise broken_at(("name",), self.name, f"{rule}; choose another, as in {{my_measure: {self.function}}}")
        return self


def _unfit_name(name: str) -> str | None:
    if not name.strip() or not name.isprintable() or "." in name or len(name) > NAME_CHARACTERS.maximum:
        return f"a name must have 1 to {NAME_CHARACTERS.maximum} printable characters, and no dot"
    if name in RESERVED:
        return "gossim's tables already use this name"
    if COLUMN.fullmatch(name):
        return "names of this form are the columns of losses and metrics"
    if name.endswith("_se") or name.startswith(LOGGED):
        return f"summaries use the suffix _se for standard errors, and the prefix {LOGGED} for logs"
    return None


def _as_items(value: Any) -> Any:
    """Convert a mapping from names to functions, or functions that keep their own names, to a tuple of sections."""
    if isinstance(value, dict):
        return tuple({"name": name, "function": function} for name, function in value.items())
    if isinstance(value, str):
        value = [value]
    if not isinstance(value, list | tuple):
        raise rule_error("must be a mapping such as {spread: package.module:function}, or a list of functions")
    return tuple({"name": _own_name(item), "function": item} if isinstance(item, str) else item for item in value)


def _own_name(function: str) -> str:
    name = SUFFIX.sub("", function.rpartition(":")[2])
    if name == "lambda":
        raise rule_error('a lambda needs a name for its column, as in {"spread": lambda x: ...}')
    return name


def _require_distinct_names(measures: tuple[CustomMeasure, ...]) -> tuple[CustomMeasure, ...]:
    names = [measure.name for measure in measures]
    for name in names:
        if names.count(name) > 1:
            raise rule_error(f"has two measures named '{name}'; name them, as in {{first: ..., second: ...}}")
    return measures


CustomMeasures = Annotated[
    tuple[CustomMeasure, ...],
    BeforeValidator(_as_items, json_schema_input_type=dict[str, str] | list[CustomMeasure | str] | str),
    AfterValidator(_require_distinct_names),
]
"""The type of `probe.measures`. It is stored as a list, which an arm of a resolved scenario replaces as a whole."""
