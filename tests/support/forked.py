"""Runs `gossim` in forks of this process, which has already loaded the packages. This saves most of the time."""

from __future__ import annotations

import multiprocessing
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from gossim.base.process.children import forking_beside_threads
from gossim.base.process.signals import STOP_SIGNALS
from gossim.cli.main import main
from gossim.runner import figures
from gossim.runner.backends import preload, processes
from gossim.runner.stored.sweep_directory import SweepDirectory
from support.commands import gossim_command
from support.speed import LONGEST_S

FORK = multiprocessing.get_context("fork")


def load(scenario: Path) -> None:
    """Run a scenario in this process, to load all packages before other processes are forked."""
    gossim_command("run", scenario, "--out", scenario.parent / "loaded", "--jobs", "1", "--quiet", cwd=scenario.parent)


class Forked:
    """A forked process with the interface of `subprocess`."""

    def __init__(self, arguments: Sequence[str], folder: Path, first: Callable[[], None] | None = None):
        assert preload
        self.errors = folder / f"errors-{os.urandom(4).hex()}"
        self._process = FORK.Process(target=_work, args=(arguments, folder, self.errors, first))
        with forking_beside_threads():
            self._process.start()
        assert self._process.pid
        self.pid = self._process.pid

    @property
    def returncode(self) -> int | None:
        return self._process.exitcode

    def poll(self) -> int | None:
        return self.returncode

    def wait(self, timeout: float | None = None) -> int | None:
        self._process.join(timeout)
        if self.returncode is None:
            raise subprocess.TimeoutExpired("gossim", timeout or 0.0)
        return self.returncode

    def told(self) -> str:
        """Return what the process has printed on standard error."""
        return self.errors.read_text() if self.errors.exists() else ""


def _work(arguments: Sequence[str], folder: Path, errors: Path, first: Callable[[], None] | None) -> None:
    """Run `gossim` in this process, without figures, with forks as its child processes."""
    os.setsid()
    for number in STOP_SIGNALS:  # a shell has what it starts with `&` ignore Ctrl-C
        signal.signal(number, signal.SIG_DFL)
    os.chdir(folder)
    into = os.open(errors, os.O_WRONLY | os.O_CREAT, 0o600)
    os.dup2(into, 2)
    sys.stderr = open(2, "w", closefd=False)  # noqa: SIM115 (it is open until the process ends)
    processes.process_context = lambda: FORK
    figures._draw_all = SweepDirectory.draw = lambda *_: None
    sys.argv = ["gossim", *arguments]
    if first:
        first()
    main()


@contextmanager
def forked(arguments: Sequence[str], folder: Path, first: Callable[[], None] | None = None) -> Iterator[Forked]:
    """Such a process, whose whole group is killed at the end. It calls `first` before it begins."""
    process = Forked(arguments, folder, first)
    try:
        yield process
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait(LONGEST_S)
