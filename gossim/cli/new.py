"""`gossim new`: copy a shipped scenario, a built-in algorithm, or the notebooks."""

from __future__ import annotations

import inspect
import json
import keyword
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated

import typer

from ..base.errors import InputError, closest
from ..base.files.shipped import named_scenarios, shipped_notebooks
from ..base.process.console import new_console

QUESTION = """
# To state your question, name a measure, such as mean_consensus_distance, and the arm to compare the others with:
# metric: steps_per_s
# baseline: {arm}
"""

SCHEMA = "gossim.schema.json"

NOTEBOOKS = "notebooks"

COMPARISON = """\
# The two arms give the same results until you change the copy. Tune both before you draw a conclusion.
title: A copy of {name}, and the original
workers: 8
repeats: 3
until: {{time_s: 20}}
problem:
  model: {{name: mlp, hidden: [32]}}
  data: {{name: digits}}
  batch_size: 16
optimizer: {{learning_rate: 0.05}}
compute:
  time_s: {{distribution: lognorm, s: 0.25, scale: 0.1}}
network: {{latency_s: 5 ms, bandwidth_bytes_per_s: 1 Gbit/s, sharing: fair}}
probe: {{every_s: 1}}
arms:
"""


def new_command(
    name: Annotated[
        str | None,
        typer.Argument(metavar="NAME", help="A scenario, an algorithm, or `notebooks`."),
    ] = None,
    out: Annotated[
        str | None,
        typer.Option(metavar="PATH", help="File or directory  [default: NAME.yaml, my_NAME.py, or notebooks/]"),
    ] = None,
) -> None:
    """Copy a scenario, an algorithm or the notebooks.

    The JSON schema is written next to a scenario, so that an editor can complete and validate its keys. `course` is the
    scenario of the exercises in the manual. Without a name, the scenarios are listed.

    An algorithm comes with a scenario that compares the copy with the original. If a scenario has the same name, write
    NAME.py for the algorithm.

    Examples:
        gossim new
        gossim new straggler --out mine.yaml
        gossim new dpsgd
        gossim new notebooks
    """
    if name is None and out is not None:
        raise InputError(f"--out {out}: needs the name of a scenario; `gossim new` lists them")
    if name is None:
        _show_choices()
    elif name == NOTEBOOKS:
        _copy_notebooks(Path(NOTEBOOKS if out is None else out))
    elif name not in named_scenarios() and name.removesuffix(".py") in _algorithms():
        _copy_algorithm(name.removesuffix(".py"), "." if out is None else out)
    else:
        _copy_scenario(name, "." if out is None else out)


def _show_choices() -> None:
    from .catalogue import scenarios

    table = scenarios()
    table.caption = f"`gossim new NAME` copies one, or an algorithm, and `gossim new {NOTEBOOKS}` copies the notebooks"
    new_console(highlight=False).print(table)


def _copy_notebooks(folder: Path) -> None:
    from ..base.files.atomic import write_text
    from ..base.files.guards import path_errors

    copies = {folder / notebook.name: notebook for notebook in shipped_notebooks()}
    with path_errors(folder):
        for file in copies:
            if file.exists():
                raise InputError(f"{file}: exists already; choose another directory with --out")
        folder.mkdir(parents=True, exist_ok=True)
        for file, notebook in copies.items():
            text = notebook.read_text(encoding="utf-8")
            # The manual is not copied, so a link to it becomes the name of its page.
            write_text(file, re.sub(r"\[([^][]*)\]\(\.\./(docs/[^)]*)\)", r"\1 (`\2` in gossim's repository)", text))
    print(f"wrote {len(copies)} notebooks to {folder}; next: pip install jupyterlab, and jupyter lab {_quoted(folder)}")


def _algorithms() -> Mapping[str, type]:
    from ..algorithms import ALGORITHMS

    return ALGORITHMS


def _copy_algorithm(name: str, out: str) -> None:
    from ..algorithms._examples import example_arm
    from ..base.files.atomic import write_text
    from ..base.files.guards import path_errors

    algorithm = _algorithms()[name]
    file = Path(out)
    with path_errors(file):
        if out.endswith(("/", os.sep)) or file.is_dir():
            file /= f"my_{name}.py"
        if file.suffix != ".py" or not file.stem.isidentifier() or keyword.iskeyword(file.stem):
            raise InputError(f"--out {out}: must be a directory, or a Python file such as my_{name}.py")
        if file.stem in sys.stdlib_module_names or file.stem in sys.modules:
            raise InputError(f"--out {out}: Python already has a module '{file.stem}'; choose another name")
        scenario = file.with_suffix(".yaml")
        for path in (file, scenario):
            if path.exists():
                raise InputError(f"{path}: exists already; choose another file with --out")
        original = example_arm(algorithm)
        mine = original | {"algorithm": original["algorithm"] | {"name": f"{file.stem}:{algorithm.__name__}"}}
        arms = "".join(f"  {arm}: {json.dumps(sections)}\n" for arm, sections in (("mine", mine), (name, original)))
        file.parent.mkdir(parents=True, exist_ok=True)
        write_text(file, Path(inspect.getfile(algorithm)).read_text(encoding="utf-8"))
        write_text(scenario, COMPARISON.format(name=name) + re.sub(r'"([\w.]+)"', r"\1", arms))
    print(f"wrote {file}, and a scenario that compares it with {name}; next: gossim run {_quoted(scenario)}")


def _copy_scenario(name: str, out: str) -> None:
    from ..base.files import yaml12
    from ..base.files.atomic import write_text
    from ..base.files.guards import path_errors
    from ..scenario.json_schema import json_schema
    from ..scenario.overrides import with_named_sections

    if name not in named_scenarios():
        likely = closest(name, [*named_scenarios(), NOTEBOOKS, *_algorithms()])
        hint = f"did you mean '{likely}'?" if likely else "`gossim new` lists them"
        raise InputError(f"{name}: unknown scenario; {hint}")
    text = named_scenarios()[name].read_text(encoding="utf-8")
    data = yaml12.read(text)
    question = QUESTION.format(arm=next(iter(with_named_sections(data)["arms"])))

    file = Path(out)
    with path_errors(file):
        if out.endswith(("/", os.sep)) or file.is_dir():
            file /= f"{name}.yaml"
        if file.exists():
            raise InputError(f"{file}: exists already; choose another file with --out")
        file.parent.mkdir(parents=True, exist_ok=True)
        write_text(file.with_name(SCHEMA), json.dumps(json_schema(), ensure_ascii=False) + "\n")
        write_text(file, f"# yaml-language-server: $schema=./{SCHEMA}\n{text}{question}")
    command = "sweep" if "sweep" in data else "run"
    print(f"wrote {file} and, for editors, {SCHEMA}; next: gossim {command} {_quoted(file)}")


def _quoted(path: Path) -> str:
    return subprocess.list2cmdline([path]) if os.name == "nt" else shlex.quote(str(path))
