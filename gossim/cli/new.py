"""`gossim new`: copy a shipped scenario."""

from __future__ import annotations

import json
import os
import shlex
import subprocess
from pathlib import Path
from typing import Annotated

import typer

from ..errors import InputError, closest
from ..files.shipped import named_scenarios

SCHEMA = "gossim.schema.json"


def new_command(
    name: Annotated[
        str, typer.Argument(metavar="NAME", help="A name from `gossim list scenarios` or `gossim reproduce`.")
    ],
    out: Annotated[
        str,
        typer.Option(metavar="PATH", help="Destination file or directory  [default: NAME.yaml]", show_default=False),
    ] = ".",
) -> None:
    """Copy a shipped scenario as a starting point.

    The JSON schema is written next to the copy, so that an editor can complete and validate its keys.
    """
    from ..files import yaml12
    from ..files.atomic import write_text
    from ..files.guards import path_errors
    from ..scenario.json_schema import json_schema

    if name not in named_scenarios():
        likely = closest(name, named_scenarios())
        hint = f"did you mean '{likely}'?" if likely else "see `gossim list scenarios` and `gossim reproduce`"
        raise InputError(f"{name}: unknown scenario; {hint}")
    text = named_scenarios()[name].read_text(encoding="utf-8")
    file = Path(out)
    with path_errors(file):
        if out.endswith(("/", os.sep)) or file.is_dir():
            file /= f"{name}.yaml"
        if file.exists():
            raise InputError(f"{file}: exists already; choose another file with --out")
        file.parent.mkdir(parents=True, exist_ok=True)
        write_text(file.with_name(SCHEMA), json.dumps(json_schema(), ensure_ascii=False) + "\n")
        write_text(file, f"# yaml-language-server: $schema=./{SCHEMA}\n{text}")
    command = "sweep" if "sweep" in yaml12.read(text) else "run"
    quoted = subprocess.list2cmdline([file]) if os.name == "nt" else shlex.quote(str(file))
    print(f"wrote {file} and, for editors, {SCHEMA}; next: gossim {command} {quoted}")
