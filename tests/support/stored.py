"""Helpers for the tests of directories that released versions wrote."""

from __future__ import annotations

import atexit
import logging
import re
import shutil
import tarfile
import tempfile
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from unittest.mock import patch

import pandas as pd

from gossim import Results, Scenario, load
from gossim.optimizers import OPTIMIZERS
from gossim.runner.stored.task_store import TaskStore
from gossim.scenario.arm import Arm
from gossim.scenario.shared import Shared
from support.commands import ROOT, gossim_command
from support.drawing import tables_only


@cache
def unpacked(name: str) -> Path:
    """Return a temporary copy of a folder in `tests/data`, with its archive extracted. Tests may only read it."""
    source = ROOT / "tests" / "data" / name
    copy = Path(tempfile.mkdtemp(prefix="gossim-stored-"))
    atexit.register(shutil.rmtree, copy, ignore_errors=True)

    shutil.copytree(source, copy, ignore=shutil.ignore_patterns("work.tar.xz"), dirs_exist_ok=True)
    with tarfile.open(source / "work.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # early releases of Python 3.11 have none
        archive.extractall(copy)
    return copy


ARCHIVES = sorted(archive.parent.name for archive in (ROOT / "tests" / "data").glob("*/work.tar.xz"))


def files_of(folder: Path) -> dict[str, bytes]:
    """Return the content of each file below a folder, except in its `earlier/`."""
    files = {path.relative_to(folder).as_posix(): path for path in folder.rglob("*") if path.is_file()}
    return {name: path.read_bytes() for name, path in files.items() if not name.startswith("earlier/")}


def runs_in(data: Path) -> list[str]:
    """Return the relative paths of all run directories below `data`."""
    return sorted(manifest.parent.relative_to(data).as_posix() for manifest in data.rglob("manifest.json"))


@contextmanager
def kept_in_earlier(out: str | Path, change: str):
    """Check that the block moves the run in `out` unchanged into `earlier/`, with one note that matches `change`.

    Yields the list of logged messages. A command prints its note, so append its output.
    """

    def contents(run: Path) -> dict[Path, bytes]:
        files = (path.relative_to(run) for path in run.rglob("[!.]*") if path.is_file())
        return {file: (run / file).read_bytes() for file in files if file.parts[0] != "earlier"}

    before = contents(Path(out))
    assert before
    kept = Path(out, "earlier", str(1 + len(list(Path(out).glob("earlier/*")))))
    output: list[str] = []
    with patch.object(logging.getLogger("gossim"), "handle", lambda record: output.append(record.getMessage())):
        yield output
    notes = [line for text in output for line in text.splitlines() if f"are kept in {kept}." in line]
    assert len(notes) == 1, output
    assert re.search(change, notes[0]), notes[0]
    assert contents(kept) == before


def assert_read_completely(run: Path) -> None:
    """Check that `Results` has every stored row and column of a run."""
    results = Results.open(run)
    tasks = [(entry["arm"], entry["seed"]) for entry in results.manifest["runs"]]
    for file in run.glob("*.parquet"):
        if file.stem != "trials":
            written = pd.read_parquet(file)
            if results.manifest["status"] != "complete":  # a table may be ahead of the manifest
                is_listed = [task in tasks for task in zip(written["arm"], written["seed"], strict=True)]
                written = written.loc[is_listed].reset_index(drop=True)
            read = getattr(results, file.stem)[[*written]]
            pd.testing.assert_frame_equal(read, written, check_dtype=False, check_index_type=False)


def modification_times(directory: str) -> dict[Path, int]:
    """Return the modification time of every table in a directory tree. Running a task again would change them."""
    times = {path: path.stat().st_mtime_ns for path in Path(directory).rglob("*.parquet")}
    assert times
    return times


def delete_final_run(directory: str) -> None:
    """Reduce a tuned run to its trials, as if it had been interrupted after them."""
    for file in Path(directory).glob("*.*"):
        file.unlink()


def succeed(command: str) -> str:
    """Run a gossim command in the working directory and return its standard output."""
    process = gossim_command(*command.split(), cwd=Path.cwd())
    assert process.returncode == 0, process.stderr
    return process.stdout


def record_tasks(monkeypatch) -> list:
    """Return a list that receives each task that is computed and stored from now on."""
    tasks = []
    add = TaskStore.add
    monkeypatch.setattr(TaskStore, "add", lambda store, task, outcome: (tasks.append(task), add(store, task, outcome)))
    return tasks


def computed_work() -> dict[Path, int]:
    """Return the modification times of all results in the working directory. Moving or computing one changes them."""
    return {path: path.stat().st_mtime_ns for path in Path().rglob("probes.parquet")}


def twice(command, *arguments, **options):
    """Return the result of a command, after checking that repeating it neither computes nor moves anything."""
    result = command(*arguments, **options)
    before = computed_work()
    options.pop("progress", None)
    with (
        patch.object(logging.getLogger("gossim"), "handle"),
        patch("gossim.decide.advice.page.write_page"),
        tables_only(),
    ):
        command(*arguments, **options)
    assert computed_work() == before
    return result


@contextmanager
def another_default_progress():
    """Let `optimizer.progress` default to the value that it does not have today."""
    classes = list(dict.fromkeys([*OPTIMIZERS.values(), Shared, Arm, Scenario]))
    fields = [cls.model_fields["progress"] for cls in OPTIMIZERS.values()]
    today = fields[0].default

    def set_default(value):
        for field in fields:
            field.default = value
        for cls in classes:
            cls.model_rebuild(force=True)

    set_default({"own": "run", "run": "own"}[today])
    try:
        assert load("straggler").optimizer.progress != today
        yield
    finally:
        set_default(today)
