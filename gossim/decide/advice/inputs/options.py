"""The inputs of `gossim advise`, as the command line and Python pass them."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import yaml

from ....base.errors import InputError
from ....base.files import yaml12
from ....readers.hints import KEYWORDS, HintStyle
from ....readers.step_logs.options import LogChoices
from ....scenario.sources import Source


@dataclass(frozen=True)
class Options:
    """The files and values that describe a cluster and a training problem. `gossim.advise` documents them.

    Attributes:
        format_hint: How hints are written: as options of the command, or as keywords of the function.
    """

    files: Sequence[Source] = ()
    step_time: Any = None
    workers: int | None = None
    latency: Any = None
    bandwidth: Any = None
    network: Any = None
    places: str | Mapping[str, int] | None = None
    model: Any = None
    data: Any = None
    batch_size: int | None = None
    model_size: str | float | None = None
    message_bits: int | None = None
    optimizer: str | Mapping[str, Any] | None = None
    price: str | float | None = None
    column: str | None = None
    clock: str | None = None
    worker: str | None = None
    unit: str | None = None
    pattern: str | None = None
    where: str | None = None
    steps_per_row: int | None = None
    subtract: str | float | None = None
    warm_up: int | None = None
    drop_above: str | float | None = None
    independent: bool = False
    overrides: Mapping[str, Any] = field(default_factory=dict)
    format_hint: HintStyle = KEYWORDS

    def log_choices(self) -> LogChoices:
        """Return the choices for reading logs of step times."""
        choices = {key: getattr(self, key) for key in LogChoices._fields if key != "literal"}
        for key in ("subtract", "drop_above"):
            if type(choices[key]) in (int, float):
                choices[key] = f"{choices[key]}s"
        return LogChoices(**choices)


def parsed(value: Any) -> Any:
    """Parse the text of an option as YAML. A path becomes a string, and other values stay as they are."""
    if is_path(value):
        return os.fspath(value)
    if not isinstance(value, str):
        return value
    try:
        return yaml12.read(value)
    except yaml.YAMLError:
        raise InputError(f"{value}: is not valid YAML") from None


def is_path(value: Any) -> bool:
    return isinstance(value, os.PathLike)


def as_list(value: Any) -> list[Any]:
    """Return the values of an option that may be repeated."""
    if value is None:
        return []
    return list(value) if isinstance(value, list | tuple) else [value]
