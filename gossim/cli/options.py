"""Options that several commands share."""

from __future__ import annotations

import sys
from collections.abc import Callable
from pathlib import Path
from typing import Annotated, Any

import typer

from ..errors import InputError
from ..files.shipped import scenario_file, shipped_scenarios

INTERRUPTED = 130
"""The exit status that shells use for a process ended by Ctrl-C."""


def _say_which(context: typer.Context, scenario: Path) -> Path:
    if not context.resilient_parsing and str(scenario) in shipped_scenarios() and not context.params.get("quiet"):
        print(f"{scenario}: using {scenario_file(scenario)}", file=sys.stderr)
    return scenario


ScenarioFile = Annotated[
    Path,
    typer.Argument(metavar="SCENARIO", callback=_say_which, help="A YAML file, or one of `gossim list scenarios`."),
]

NoLimits = Annotated[
    bool,
    typer.Option("--no-limits", help="Run even if the estimate says that memory is too small, or that it takes days."),
]

Quiet = Annotated[bool, typer.Option("--quiet", is_eager=True, help="Print errors only.")]

Cluster = Annotated[
    str | None,
    typer.Option(metavar="ADDRESS", help="Run on a Ray cluster, HOST:PORT or auto."),
]

Changes = Annotated[
    list[str],
    typer.Option("--set", metavar="KEY=VALUE", help="Change a value of the scenario, e.g. optimizer.momentum=0.9"),
]


def set_values(changes: list[str], flag: str = "--set") -> dict[str, Any]:
    """Return the values of `--set` by key."""
    import yaml

    from ..files import yaml12

    wanted: dict[str, Any] = {}
    for change in changes:
        key, equals, value = map(str.strip, change.partition("="))
        if not equals or not all(key.split(".")):
            raise InputError(f"{flag} {_cut(change)}: must be KEY=VALUE, as in {flag} workers=16")
        for earlier in wanted:
            if f"{earlier}.".startswith(f"{key}."):
                raise InputError(f"{flag} {_cut(change)}: overwrites the earlier {flag} {earlier}=…")
        try:
            wanted[key] = yaml12.read(value)
        except yaml.YAMLError:
            raise InputError(f"{flag} {_cut(change)}: the value is not valid YAML") from None
        _refuse_comment(f"{flag} {_cut(change)}", value)
        if not value or any(yaml12.empty_values(value)):
            raise InputError(
                f"{flag} {_cut(change)}: a value is empty, as when a variable is not set; for none, write null"
            )
    return wanted


Varied = Annotated[
    list[str],
    typer.Option("--vary", metavar="KEY=V1,V2", help="Run every arm with each of these values, e.g. workers=8,16"),
]


def varied_values(options: list[str], flag: str = "--vary") -> dict[str, list[Any]]:
    """Return the values of an option such as `--vary` by key. Each option has a YAML list without its brackets."""
    import yaml

    from ..files import yaml12

    wanted: dict[str, list[Any]] = {}
    for option in options:
        key, equals, values = map(str.strip, option.partition("="))
        if not equals or not all(key.split(".")):
            raise InputError(f"{flag} {_cut(option)}: must be KEY=V1,V2, as in {flag} workers=8,16")
        if key in wanted:
            raise InputError(f"{flag} {_cut(option)}: '{key}' is already varied; give all its values in one {flag}")
        try:
            wanted[key] = yaml12.read(f"[{values}]")
        except yaml.YAMLError:
            raise InputError(f"{flag} {_cut(option)}: the values must be valid YAML, separated by commas") from None
        if any(yaml12.empty_values(f"[{values}]")):
            raise InputError(f"{flag} {_cut(option)}: a value is empty; for none, write null")
        if values.rstrip().endswith(","):
            raise InputError(f"{flag} {_cut(option)}: ends with a comma, and no value is after it")
        if not isinstance(wanted[key], list) or not wanted[key] or not values.strip():
            raise InputError(f"{flag} {_cut(option)}: must give at least one value, as in {flag} workers=8,16")
    return wanted


def _refuse_comment(place: str, text: str) -> None:
    """Refuse a value with a comment, which YAML would drop silently: it reads `run #3` as `run`."""
    import yaml

    end = 0
    for token in yaml.scan(text):
        if "#" in text[end : token.start_mark.index]:
            raise InputError(f"{place}: YAML reads # as the start of a comment; put the text in quotes")
        end = token.end_mark.index


def number_in(unit: str) -> Callable[[str], float]:
    """Return the parser of an option that takes a number >= 0 in this unit, or with one of its own, such as `2min`."""

    def parse(text: str) -> float:
        from ..schema.quantities import in_unit

        try:
            number = float(in_unit(text, unit))
        except InputError as error:
            raise typer.BadParameter(f"{text}: {error}") from None
        if not number >= 0:
            raise typer.BadParameter(f"{text}: must be >= 0")
        return number

    return parse


def _cut(text: str) -> str:
    return text if len(text) <= 100 else text[:97] + "..."


Imports = Annotated[
    bool,
    typer.Option("--import", help="Import your modules that the scenario names, which runs their code."),
]


def permit_imports() -> None:
    """Also search the working directory for your own modules, `package.module:name`."""
    if "" not in sys.path:
        sys.path.insert(0, "")


def say_what_is_read(path: Path, quiet: bool) -> None:
    """Show on a terminal that work has begun, because the first imports are slow."""
    if not quiet and sys.stderr.isatty():
        print(f"reading {path}", file=sys.stderr, flush=True)


Jobs = Annotated[int | None, typer.Option(metavar="N", min=1, help="Runs at the same time  [default: one per core]")]
