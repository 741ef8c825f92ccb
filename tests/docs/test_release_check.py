"""The release check keeps the parts that have passed at a commit, and ends with one line for all."""

from __future__ import annotations

import subprocess
import sys

import pytest

from support.commands import ENVIRONMENT, ROOT

pytestmark = pytest.mark.system

CASE = """
import pathlib, pytest

@pytest.mark.slow
@pytest.mark.release
def test_{name}():
    with open("calls.log", "a") as log:
        log.write("{name} ")
    assert not pathlib.Path("{name}.log").exists()
"""


def test_only_the_parts_that_have_not_passed_at_a_commit_run_again(tmp_path):
    def commit():
        author = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
        for command in (["init"], ["add", "."], [*author, "commit", "--allow-empty", "-m", "change"]):
            subprocess.run(["git", *command], cwd=tmp_path, check=True, capture_output=True)

    def check():
        (tmp_path / "calls.log").write_text("")
        command = [sys.executable, ROOT / "tools" / "release_check.py", "--jobs", "0"]
        done = subprocess.run(command, cwd=tmp_path, env=ENVIRONMENT, capture_output=True, text=True, check=False)
        return done.returncode, (tmp_path / "calls.log").read_text().split(), done.stdout.splitlines()[-1]

    for name in ("a", "b"):
        (tmp_path / "tests" / name).mkdir(parents=True)
        (tmp_path / "tests" / name / f"test_{name}.py").write_text(CASE.format(name=name))
    (tmp_path / ".gitignore").write_text("*.log\nruns\n__pycache__\n.pytest_cache\n")
    commit()

    (tmp_path / "b.log").touch()
    status, calls, line = check()
    assert (status, calls) == (1, ["a", "b"])
    assert "1 of 2 parts hold; 1 passed, 1 failed, 0 skipped; to repeat: tests" in line

    (tmp_path / "b.log").unlink()
    status, calls, line = check()
    assert (status, calls) == (0, ["b"])
    assert line.endswith("2 of 2 parts hold; 2 passed, 0 failed, 0 skipped")

    (tmp_path / "tests" / "a" / "test_a.py").write_text(CASE.format(name="a") + "# repaired\n")
    commit()
    assert check()[1] == ["a"]

    (tmp_path / "edit.txt").touch()
    assert check()[1] == ["a", "b"]
    commit()
    assert check()[1] == ["a", "b"]
