"""`gossim new`: copy a shipped scenario, or the notebooks."""

from __future__ import annotations

import json
import os
import shlex
import subprocess
from pathlib import Path
from typing import Annotated

import typer

from ..errors import InputError, closest
from ..files.shipped import named_scenarios, shipped_notebooks
from ..process.console import new_console

SCHEMA = "gossim.schema.json"

NOTEBOOKS = "notebooks"


def new_command(
    name: Annotated[
        str | None, typer.Argument(metavar="NAME", help="A scenario, or `notebooks`. Without a name, list them.")
    ] = None,
    out: Annotated[
        str | None,
        typer.Option(metavar="PATH", help="Destination file or directory  [default: NAME.yaml, or notebooks/]"),
    ] = None,
) -> None:
    """Copy a shipped scenario, or the notebooks, as a starting point.

    The JSON schema is written next to a scenario, so that an editor can complete and validate its keys. `course` is the
    scenario of the exercises in the manual.

    Examples:
        gossim new
        gossim new straggler --out mine.yaml
        gossim new notebooks
    """
    if name is None and out is not None:
        raise InputError(f"--out {out}: needs the name of a scenario; `gossim new` lists them")
    if name is None:
        _show_choices()
    elif name == NOTEBOOKS:
        _copy_notebooks(Path(NOTEBOOKS if out is None else out))
    else:
        _copy_scenario(name, "." if out is None else out)


def _show_choices() -> None:
    from .catalogue import scenarios

    table = scenarios()
    table.caption = f"`gossim new NAME` copies one, and `gossim new {NOTEBOOKS}` copies the notebooks"
    new_console(highlight=False).print(table)


def _copy_notebooks(folder: Path) -> None:
    from ..files.atomic import write_text
    from ..files.guards import path_errors

    copies = {folder / notebook.name: notebook for notebook in shipped_notebooks()}
    with path_errors(folder):
        for file in copies:
            if file.exists():
                raise InputError(f"{file}: exists already; choose another directory with --out")
        folder.mkdir(parents=True, exist_ok=True)
        for file, notebook in copies.items():
            write_text(file, notebook.read_text(encoding="utf-8"))
    print(f"wrote {len(copies)} notebooks to {folder}; next: pip install jupyterlab, and jupyter lab {_quoted(folder)}")


def _copy_scenario(name: str, out: str) -> None:
    from ..files import yaml12
    from ..files.atomic import write_text
    from ..files.guards import path_errors
    from ..scenario.json_schema import json_schema

    if name not in named_scenarios():
        likely = closest(name, [*named_scenarios(), NOTEBOOKS])
        hint = f"did you mean '{likely}'?" if likely else "`gossim new` lists them"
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
    print(f"wrote {file} and, for editors, {SCHEMA}; next: gossim {command} {_quoted(file)}")


def _quoted(path: Path) -> str:
    return subprocess.list2cmdline([path]) if os.name == "nt" else shlex.quote(str(path))
