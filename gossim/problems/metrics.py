"""Metrics: what is measured of the mean parameters in addition to the loss, with its unit and which way is better."""

from __future__ import annotations

import re
from typing import Annotated, Any, Literal, NamedTuple

from pydantic import BeforeValidator, model_serializer, model_validator

from ..errors import nearest
from ..schema.fields import Frozen
from ..schema.violations import broken_at
from .task import Task

Better = Literal["lower", "higher"]


class Measure(NamedTuple):
    """A column of `probes`: its unit, or an empty text, and which way is better, or None if unknown."""

    unit: str
    better: Better | None


COLUMN = re.compile(r"(own_|worst_)?(train|validation|test|share)_(\w+)")
"""The name of a measure: whose model, on which part of the data, and `loss` or a metric.

Without a prefix it is the mean model. `own_` is the mean over the workers' own models, and `worst_` that over their
worst tenth. `share` is a worker's own training samples.
"""


def part_of(column: str) -> str | None:
    """Return the part of the data on which a column is measured, or None if it is not such a measure."""
    return found[2] if (found := COLUMN.fullmatch(column)) else None


def on_part(part: str, column: str) -> str:
    """Return the name of the same measure on another part of the data."""
    return COLUMN.sub(rf"\g<1>{part}_\3", column, count=1)


def of_mean_model(column: str) -> str:
    """Return the measure of the mean model that has the same unit and the same data set."""
    plain = re.sub("^(own|worst)_", "", column)
    return on_part("test", plain) if part_of(plain) == "share" else plain


class BuiltIn(NamedTuple):
    """A built-in metric and the tasks that have it."""

    measure: Measure
    tasks: tuple[Task, ...]


METRICS: dict[str, BuiltIn] = {
    "accuracy": BuiltIn(Measure("", "higher"), ("classification", "tokens")),
    "perplexity": BuiltIn(Measure("", "lower"), ("classification", "tokens")),
    "rmse": BuiltIn(Measure("", "lower"), ("regression",)),
    "r2": BuiltIn(Measure("", "higher"), ("regression",)),
}
"""Every built-in metric by the name that scenarios use; `problems.meters` computes them."""

METRICS_OF: dict[Task, tuple[str, ...]] = {
    "classification": ("accuracy",),
    "tokens": ("perplexity",),
    "regression": ("rmse",),
}
"""The metrics of each task, unless the scenario names others."""


class Metric(Frozen):
    """A metric of the mean parameters over the test samples. It becomes the column `test_<name>` of `probes`.

    Your own `package.module:function` becomes `test_<function>`. The function `f(outputs, targets)` gets all evaluated
    samples at once and returns a number. `better`, `lower` or `higher`, is required if the metric is to be a target.
    `unit` is for figures. Built-in metrics have both.
    """

    name: str
    better: Better | None = None
    unit: str = ""

    @model_validator(mode="after")
    def _known(self) -> Metric:
        if ":" not in self.name:
            if self.name not in METRICS:
                raise broken_at(("name",), self.name, f"unknown metric{nearest(self.name, METRICS)}")
            for key in ("better", "unit"):
                if getattr(self, key):
                    raise broken_at((key,), getattr(self, key), f"is known of '{self.name}'; leave it out")
        elif not self.function.isidentifier():
            raise broken_at(("name",), self.name, "must be package.module:function")
        elif self.function in (*METRICS, "loss"):
            rule = f"its column would be {self.column}, which is another measure's; call the function something else"
            raise broken_at(("name",), self.name, rule)
        return self

    @model_serializer
    def _short(self) -> Any:
        """Return only the name if nothing else is set."""
        more = {key: value for key in ("better", "unit") if (value := getattr(self, key))}
        return {"name": self.name, **more} if more else self.name

    @property
    def function(self) -> str:
        return self.name.rpartition(":")[2]

    @property
    def column(self) -> str:
        return f"test_{self.function}"

    @property
    def measure(self) -> Measure:
        return METRICS[self.name].measure if self.name in METRICS else Measure(self.unit, self.better)


class MaskedMetric(Metric):
    """A built-in token metric over the positions that the user-defined `loss` does not ignore."""

    loss: str


def _named(value: Any) -> Any:
    return {"name": value} if isinstance(value, str) else value


AnyMetric = Annotated[Metric, BeforeValidator(_named, json_schema_input_type=Metric | str)]
