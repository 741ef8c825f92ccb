"""Kills runs and sweeps, resumes them, and compares their tables with those of an uninterrupted run."""

from __future__ import annotations

import os
import random
import signal
import subprocess
import sys
import time
from contextlib import AbstractContextManager, suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from gossim.base.errors import InputError
from gossim.base.process.signals import STOP_SIGNALS
from gossim.cli.options import INTERRUPTED
from gossim.results import Results
from support.commands import GOSSIM, ROOT
from support.interrupted import table_bytes
from support.killed import die_at
from support.processes import ran, started
from support.speed import LONGEST_S, UNIT_S

SCENARIO: dict[str, Any] = {
    "title": "killed",
    "repeats": 2,
    "workers": 4,
    "until": {"gradient_steps": 12_000},
    "problem": {"model": {"name": "quadratic", "dim": 200, "gradient_noise": 0.3}},
    "optimizer": {"name": "adam", "learning_rate": 0.001},
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.4, "scale": 0.1}},
    "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": 1e6, "sharing": "fair"},
    "probe": {"every_s": 1.0},
    "device": "cpu",
    "arms": {
        "push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.1}},
        "together": {"algorithm": {"name": "allreduce"}},
    },
}
SWEPT = {"optimizer.learning_rate": [0.001, 0.002, 0.004]}

KILLED = [sys.executable, str(ROOT / "tests" / "support" / "killed.py")]
"""`gossim` that kills itself."""


class Kill(NamedTuple):
    """What is killed, and when.

    `where`: `moment` (`at` is a share of the time that the command takes), `start` or `end` (of its first or last
    u), `rename` or `checkpoint` (`at`: of which). `group`: whether all its processes are killed, or the first.
    `signal` is SIGKILL, or one that asks for an end, which has to come.
    """

    command: str
    jobs: int
    where: str
    at: float
    group: bool
    signal: signal.Signals = signal.SIGKILL


class Field:
    """A folder with a scenario, a sweep, and what both come to when nobody kills them.

    Args:
        folder: The folder.
        steps: Gradient steps of an arm.
        forked: Whether processes are forked from this one, as in `support.forked`, or started as new ones.
    """

    def __init__(self, folder: Path, steps: int = 12_000, forked: bool = False):
        self.folder, self.forked = folder, forked
        folder.mkdir(parents=True, exist_ok=True)
        data = {**SCENARIO, "until": {"gradient_steps": steps}}
        (folder / "run.yaml").write_text(yaml.safe_dump(data))
        (folder / "sweep.yaml").write_text(yaml.safe_dump({**data, "repeats": 1, "sweep": SWEPT}))
        if forked:
            from support.forked import load

            load(folder / "run.yaml")
        self.whole: dict[str, dict[str, bytes]] = {}
        self.took_s: dict[tuple[str, int], float] = {}

    def arguments(self, command: str, jobs: int, out: Path) -> list[str]:
        own = ["--checkpoint-every", "0"] if command == "run" else []
        return [command, f"{command}.yaml", "--out", str(out), "--jobs", str(jobs), "--quiet", *own]

    def expected(self, command: str, jobs: int) -> dict[str, bytes]:
        """Return the tables of an uninterrupted command, and measure how long it takes."""
        if (command, jobs) not in self.took_s:
            out = self.folder / f"whole-{command}-{jobs}"
            begun_s = time.monotonic()
            self._finish(command, jobs, out)
            self.took_s[command, jobs] = time.monotonic() - begun_s
            found = tables(command, out)
            assert self.whole.setdefault(command, found) == found, "the number of jobs decides a number"
        return self.whole[command]

    def check(self, kill: Kill, number: int) -> bool:
        """Kill and resume. Returns whether the kill came before the end. Raises AssertionError on any fault."""
        expected, out = self.expected(kill.command, kill.jobs), self.folder / f"killed-{number}"
        killed = self._kill(kill, out)
        readable(kill.command, out)
        self._finish(kill.command, kill.jobs, out)
        found = tables(kill.command, out)
        assert found.keys() == expected.keys(), f"{kill}: other tables"
        different = [name for name in found if found[name] != expected[name]]
        assert not different, f"{kill}: {different} differ"
        assert not list(out.rglob("unfinished")), f"{kill}: something is left"
        return killed

    def _kill(self, kill: Kill, out: Path) -> bool:
        took_s = self.took_s[kill.command, kill.jobs]
        after_s = {"moment": kill.at * took_s, "start": kill.at * UNIT_S, "end": took_s - kill.at * UNIT_S}.get(
            kill.where, LONGEST_S
        )
        with self._begun(kill, out) as process:
            with suppress(subprocess.TimeoutExpired):
                process.wait(max(after_s, 0.0))
            if process.poll() is None:
                has_group = kill.group and os.getpgid(process.pid) == process.pid  # not yet, right after the fork
                (os.killpg if has_group else os.kill)(process.pid, kill.signal)
            process.wait(LONGEST_S)
        return process.returncode in (-kill.signal, INTERRUPTED)

    def _begun(self, kill: Kill, out: Path) -> AbstractContextManager[Any]:
        """Start the command that is killed, or kills itself."""
        arguments, at = self.arguments(kill.command, kill.jobs, out), int(kill.at)
        itself = kill.where in ("rename", "checkpoint")
        if self.forked:
            from support.forked import forked

            return forked(arguments, self.folder, partial(die_at, kill.where, at) if itself else None)
        return started([*KILLED, kill.where, str(at), *arguments] if itself else [*GOSSIM, *arguments], self.folder)

    def _ran(self, arguments: list[str]) -> tuple[int | None, str]:
        """Return the exit status of a command, and its standard error."""
        if not self.forked:
            done = ran([*GOSSIM, *arguments], self.folder)
            return done.returncode, done.stderr
        from support.forked import forked

        with forked(arguments, self.folder) as process:
            return process.wait(LONGEST_S), process.told()

    def _finish(self, command: str, jobs: int, out: Path) -> None:
        deadline = time.monotonic() + LONGEST_S
        while True:
            status, told = self._ran(self.arguments(command, jobs, out))
            # Processes whose first one is killed end by themselves, a moment later.
            if status != 2 or "another gossim" not in told or time.monotonic() > deadline:
                break
            time.sleep(0.2)
        assert status == 0, told
        assert "Traceback" not in told


def readable(command: str, out: Path) -> None:
    """Check that what a kill leaves can be read, unless there is nothing yet."""
    for run in [out] if command == "run" else out.glob("points/*"):
        if not (run / "manifest.json").exists():
            continue
        try:
            Results.open(run)
        except InputError as error:
            assert "was stopped before it recorded anything" in str(error), error


def tables(command: str, out: Path) -> dict[str, bytes]:
    """Return the tables of a run, or those of a sweep and its points."""
    if command == "run":
        return table_bytes(out)
    points = {f"{run.name}/{name}": table for run in out.glob("points/*") for name, table in table_bytes(run).items()}
    return {**points, "sweep": (out / "sweep.parquet").read_bytes()}


def drawn(random_: random.Random) -> Kill:
    """Return a random kill."""
    where = random_.choice(["moment", "moment", "start", "end", "rename", "checkpoint"])
    command = "run" if where == "checkpoint" else random_.choice(["run", "sweep"])
    jobs = 1 if where == "checkpoint" else random_.choice([1, 2])  # other processes are killed at a moment
    at = {"rename": random_.randrange(30), "checkpoint": random_.randrange(4)}.get(where, random_.random())
    itself = where in ("rename", "checkpoint")
    how = random_.choice(
        [signal.SIGKILL] if itself else [signal.SIGKILL, signal.SIGKILL, signal.SIGKILL, *STOP_SIGNALS]
    )
    return Kill(command, jobs, where, at, random_.random() < 0.5, signal.Signals(how))
