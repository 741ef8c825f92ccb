"""The forms that the shipped scenarios had in earlier releases.

`forms.json` holds each released form, and a digest of the current one, which tells a shipped scenario from a user's
edit of it. `tests/support/record_forms.py` writes that file.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from ..errors import InputError
from ..files import yaml12
from ..files.shipped import scenario_file
from ..limits import YAML_CHARACTERS
from ..scenario.scenario import Scenario
from ..scenario.sources import Source

RECORD = Path(__file__).with_name("forms.json")


class Form(NamedTuple):
    """The scenario `name` as gossim `version` shipped it."""

    name: str
    version: str
    source: Scenario | dict[str, Any]


def digest(data: object) -> str:
    """Return a hash of the content of a scenario file. Comments and layout do not count."""
    return hashlib.sha256(repr(data).encode()).hexdigest()[:16]


def earlier_forms(source: Source) -> Iterator[Form]:
    """Yield the earlier forms of a shipped scenario, newest first. An edited scenario or a dictionary has none.

    If `source` is a `Scenario`, its overrides are applied to each form, and forms that reject them are skipped.
    """
    record = json.loads(RECORD.read_text(encoding="utf-8"))
    loaded, overrides = source.derivation() if isinstance(source, Scenario) else (_content(source, record), ())
    current = digest(loaded)
    for name, entry in record.items():
        for version, data in entry["released"].items() if entry["current"] == current else ():
            with suppress(InputError):
                if digest(data) != current:
                    yield Form(name, version, _overridden(data, overrides) if isinstance(source, Scenario) else data)


def _content(source: Source, record: Mapping[str, Any]) -> Any:
    """Return the content of a file that has the name of a shipped scenario, or None. Loading reports its errors."""
    with suppress(OSError, ValueError, RuntimeError, yaml.YAMLError):
        if isinstance(source, str | Path) and Path(source).stem in record:
            path = Path(scenario_file(source)).expanduser()
            if path.is_file() and path.stat().st_size <= YAML_CHARACTERS.maximum:
                return yaml12.read(path.read_text(encoding="utf-8"))
    return None


def _overridden(data: dict[str, Any], overrides: tuple[Mapping[str, Any], ...]) -> Scenario:
    scenario = Scenario.parse(data)
    for changes in overrides:
        scenario = scenario.override(changes)
    return scenario
