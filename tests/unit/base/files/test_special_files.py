"""Devices and pipes are never replaced by a file."""

from __future__ import annotations

import os
import stat
from pathlib import Path

import pytest

import gossim
from gossim import InputError
from gossim.base.files.atomic import atomic_path, write_text
from support.commands import command
from support.scenarios import scenario


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("run")
    gossim.run(scenario(until={"time_s": 0.3}), out=out, gradients=False)
    return out


@pytest.mark.parametrize(
    ("name", "file"),
    [("trace", "out.json"), ("report", "out.html"), ("weights", "out.csv"), ("weights", "out_sums.csv")],
)
def test_a_command_does_not_replace_a_pipe(run: Path, tmp_path: Path, name: str, file: str) -> None:
    os.mkfifo(tmp_path / file)
    status, told = command(name, run, "--out", tmp_path / file.replace("_sums", ""))
    assert (status, f"{tmp_path / file}: is not a regular file" in told) == (2, True)
    assert stat.S_ISFIFO((tmp_path / file).stat().st_mode)
    assert [path.name for path in tmp_path.iterdir()] == [file]


def test_nothing_that_gossim_writes_replaces_a_pipe(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "link").symlink_to("pipe")
    for name in ("pipe", "link"):
        with pytest.raises(InputError, match="is not a regular file"):
            write_text(tmp_path / name, "text")
    assert stat.S_ISFIFO((tmp_path / "pipe").stat().st_mode)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["link", "pipe"]


def test_a_file_is_written_whole_or_not_at_all(tmp_path: Path) -> None:
    path = tmp_path / "file.txt"
    path.write_text("before")
    with pytest.raises(KeyboardInterrupt), atomic_path(path) as draft:
        draft.write_text("hal")
        raise KeyboardInterrupt
    assert path.read_text() == "before"
    assert list(tmp_path.iterdir()) == [path]


@pytest.mark.parametrize("kind", ["kineto", "nsys"])
def test_a_profile_that_is_a_device_is_rejected(kind, tmp_path):
    status, told = command(
        "import", kind, os.devnull, "--out", tmp_path / "steps.csv", *["--range", "step"] * (kind == "nsys")
    )
    assert (status, "is not a regular file" in told) == (2, True), told
