"""Helpers for the tests of directories that released versions wrote."""

from __future__ import annotations

import atexit
import json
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

from gossim import Results
from gossim.controls import synchronous
from support.commands import ROOT, gossim_command
from support.drawing import tables_only
from support.scenarios import another_key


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


def runs_in(data: Path) -> list[str]:
    """Return the relative paths of all run directories below `data`."""
    return sorted(manifest.parent.relative_to(data).as_posix() for manifest in data.rglob("manifest.json"))


def entries_in(folder: str | Path) -> list[Path]:
    """Return the files with the results of the entrants of a map or a ranking."""
    return [path for path in sorted(Path(folder).rglob("*.json")) if "asked" in json.loads(path.read_text())]


_throughputs: dict[str, float] = {}


def _without_repeated_samples(data: Path):
    """Simulate each candidate for a control only once, although a release's commands are repeated many times."""
    simulate = synchronous.allreduce_steps_per_s

    def remembered(*arguments):
        key = repr((data, arguments))
        if key not in _throughputs:
            _throughputs[key] = simulate(*arguments)
        return _throughputs[key]

    return patch.object(synchronous, "allreduce_steps_per_s", remembered)


@contextmanager
def in_later_version(data: Path, folder: Path, pretend, run: str = "unfinished"):
    """Copy the data into `folder`, and simulate a later gossim with one more scenario key.

    The other packages report the versions that wrote `run`, because gossim does not resume a run with others.
    """
    shutil.copytree(data, folder, dirs_exist_ok=True)
    versions = json.loads((data / run / "manifest.json").read_text())["versions"]
    pretend.versions(**{**versions, "gossim": "99.0"})
    with another_key("later", 7), _without_repeated_samples(data):
        yield folder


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
    for file in results.manifest["files"]:
        table = file.removesuffix(".parquet")
        if table not in ("scenario.yaml", "trials"):
            written = pd.read_parquet(run / file)
            pd.testing.assert_frame_equal(getattr(results, table)[[*written]], written, check_dtype=False)
    assert list(results.summary().index) == list(results.scenario.arms)


def blank_later_columns(fresh: Results, resumed: Results, stored: Path) -> None:
    """Blank in `fresh` the columns of `probes` that a stored run lacks, in the rows where `resumed` has no value."""
    recorded = pd.read_parquet(stored / "probes.parquet").columns
    for column in resumed.probes.columns.difference(recorded):
        fresh.probes[column] = fresh.probes[column].mask(resumed.probes[column].isna())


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


def assert_same_but_for_samples(resumed, fresh):
    """Compare two tables of probes. A task that an earlier release began has other samples of the distance, or none."""
    column = "mean_consensus_distance"
    pd.testing.assert_frame_equal(
        resumed.drop(columns=column, errors="ignore"), fresh.drop(columns=column, errors="ignore")
    )
