"""Processes that tests start. They end with their test, and receive Ctrl-C as in a terminal."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil

from gossim.base.process.signals import STOP_SIGNALS
from support.commands import ENVIRONMENT, ROOT
from support.speed import LONGEST_S


@contextmanager
def usual_signals() -> Iterator[None]:
    """A process started in here has the default for each signal, though this one ignore them, as under nohup or `&`.

    What is ignored stays ignored in a child; what is handled becomes the default there.
    """
    before = {number: signal.getsignal(number) for number in STOP_SIGNALS}
    try:
        for number in before:
            signal.signal(number, signal.default_int_handler)
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


@contextmanager
def started(
    command: Sequence[str | Path], cwd: Path = ROOT, env: Mapping[str, str] = ENVIRONMENT, stdin: int | None = None
) -> Iterator[subprocess.Popen[str]]:
    """Start a process in its own group, with pipes for its output. The whole group is killed at the end."""
    with usual_signals():
        process = subprocess.Popen(
            command,
            cwd=cwd,
            env=env,
            encoding="utf-8",
            start_new_session=True,
            stdin=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
    with process:
        try:
            yield process
        finally:
            _kill_group(process)


def _kill_group(process):
    if os.name == "posix":
        with suppress(ProcessLookupError, PermissionError):  # macOS raises the latter if only zombies are left
            os.killpg(process.pid, signal.SIGKILL)
    elif process.poll() is None:
        for member in [process, *psutil.Process(process.pid).children(recursive=True)]:
            with suppress(psutil.NoSuchProcess):
                member.kill()


def ran(
    command: Sequence[str | Path], cwd: Path = ROOT, env: Mapping[str, str] = ENVIRONMENT
) -> subprocess.CompletedProcess[str]:
    """Run a process until it ends."""
    with started(command, cwd, env) as process:
        out, errors = process.communicate(timeout=LONGEST_S)
    return subprocess.CompletedProcess(process.args, process.returncode, out, errors)


def imported_by(*commands, draws=None):
    """Return the modules that a new process has after these commands. It `draws` at most one figure, itself."""
    one_figure = (
        "import gossim.plots as plots, gossim.scenario.estimates.machine as machine; machine.cores = lambda: 1\n"
        f"plots.FIGURES = {{{draws!r}: plots.FIGURES[{draws!r}]}}\n"
    )
    code = (
        "import sys; from gossim.cli.main import main\n"
        f"{one_figure if draws else ''}"
        f"for command in {commands!r}:\n"
        "    sys.argv = ['gossim', *command.split()]\n"
        "    try: main()\n"
        "    except SystemExit as end: assert not end.code, (command, end.code)\n"
        "print('modules:', *sys.modules)"
    )
    done = ran([sys.executable, "-c", code])
    assert done.returncode == 0, done.stderr
    return set(done.stdout.rpartition("modules:")[2].split())
