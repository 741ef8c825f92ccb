"""Kills a run or sweep once in each way; `make kill` does it often, at random points."""

from __future__ import annotations

import sys

import pytest

from support.commands import ROOT
from support.kills import Field, Kill
from support.processes import ran

KILLS = [
    Kill("run", 1, "moment", 0.5, False),
    Kill("run", 2, "moment", 0.6, False),
    Kill("run", 2, "moment", 0.6, True),
    Kill("run", 1, "start", 0.5, False),
    Kill("run", 1, "end", 0.5, False),
    Kill("run", 1, "rename", 0, False),
    Kill("run", 1, "rename", 3, False),
    Kill("run", 1, "rename", 14, False),
    Kill("run", 1, "rename", 30, False),
    Kill("run", 1, "checkpoint", 2, False),
    Kill("sweep", 1, "moment", 0.5, False),
    Kill("sweep", 2, "moment", 0.6, False),
]


@pytest.fixture(scope="module")
def field(tmp_path_factory: pytest.TempPathFactory) -> Field:
    return Field(tmp_path_factory.mktemp("kills"), steps=4000)


@pytest.mark.slow
@pytest.mark.parametrize("number", range(len(KILLS)), ids=["-".join(map(str, kill)) for kill in KILLS])
def test_a_killed_command_resumes_and_ends_in_the_same_bytes(number: int, field: Field) -> None:
    field.check(KILLS[number], number)


@pytest.mark.slow
@pytest.mark.system
def test_some_random_kills_of_forked_processes():
    """What `make kill` does. Its processes need no imports and draw nothing."""
    done = ran([sys.executable, ROOT / "tests" / "kill.py", "--times", "8"])
    assert done.returncode == 0, done.stdout + done.stderr
