"""Runs the command line in tests."""

from __future__ import annotations

import importlib
import io
import os
import signal
import subprocess
import sys
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from types import ModuleType

import pytest
import typer
from typer.testing import CliRunner

from gossim.base.errors import InputError
from gossim.base.files import atomic
from gossim.base.process.signals import STOP_SIGNALS
from gossim.cli.main import app, main
from gossim.measure import measure_cluster

ROOT = Path(__file__).parents[2]
FLUSH = atomic.flush_to_disk


GOSSIM = [sys.executable, "-m", "gossim"]

UNDRAWN = [
    sys.executable,
    "-c",
    "import runpy; from gossim.runner import figures, progress_bars\n"
    "figures._draw_all = lambda *_: None; progress_bars.LINE_EVERY_S = 0.1\n"
    "runpy.run_module('gossim', run_name='__main__')",
]
"""The command without figures, and with frequent lines of progress."""


TERMINAL = {"COLUMNS": "80", "NO_COLOR": "1"}
ENVIRONMENT = {**os.environ, **TERMINAL}


def gossim_command(*arguments: object, cwd: Path = ROOT) -> subprocess.CompletedProcess[str]:
    """What `gossim` in `cwd` prints on each stream, and its status. It runs in this process, which stays as it was.

    In one of its own, started with `support.processes.ran`, it takes seconds.
    """
    streams = [io.TextIOWrapper(io.BytesIO(), encoding="utf-8", write_through=True) for _ in range(2)]
    handlers = {number: signal.getsignal(number) for number in STOP_SIGNALS}
    kept = _forget(cwd)
    status: str | int | None = 0
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(cwd)
        for name, value in TERMINAL.items():
            patch.setenv(name, value)
        patch.setattr(sys, "argv", ["gossim", *map(str, arguments)])
        patch.setattr(sys, "path", list(sys.path))
        patch.setattr(sys, "stdout", streams[0])
        patch.setattr(sys, "stderr", streams[1])
        patch.setattr(sys, "unraisablehook", sys.unraisablehook)
        patch.delitem(sys.modules, "my_algorithm", raising=False)  # tests of the playground's editor leave it
        importlib.invalidate_caches()
        try:
            main()
        except SystemExit as end:
            status = end.code
        finally:
            for number, handler in handlers.items():
                signal.signal(number, handler)
            _forget(cwd)
            sys.modules.update(kept)
    out, errors = (stream.buffer.getvalue().decode() for stream in streams)
    return subprocess.CompletedProcess(["gossim", *map(str, arguments)], int(status or 0), out, errors)


def measure_command(*arguments):
    measure_cluster(list(arguments))


def _forget(folder: Path) -> dict[str, ModuleType]:
    """Remove the modules in `folder` from those that are imported, so that the next command imports them again."""
    if folder == ROOT:
        return {}
    inside = str(folder.resolve()) + os.sep
    found = {
        name: module for name, module in sys.modules.items() if str(getattr(module, "__file__", "")).startswith(inside)
    }
    for name in found:
        del sys.modules[name]
    return found


def command(*arguments: object) -> tuple[int, str]:
    """Return the exit status of `gossim`, and its output or error."""
    done = CliRunner().invoke(app, [str(argument) for argument in arguments])
    if isinstance(done.exception, InputError):
        return 2, str(done.exception)
    if done.exception and not isinstance(done.exception, SystemExit):
        raise done.exception
    return done.exit_code, done.output


@contextmanager
def cheap():
    """Build the command line only once, start no watchdog, and do not wait until files are safe from a power cut."""
    built = cache(typer.main.get_command)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("typer.main.get_command", built)
        patch.setattr("typer.testing._get_command", built)
        patch.setattr("gossim.base.files.atomic.flush_to_disk", lambda path: None)
        patch.setattr("gossim.cli.shutdown._pipe_to_watchdog", lambda: None)
        yield


def options_by_command():
    """Return the long options of each command."""
    return {
        name: {
            option
            for each in command.params
            for option in [*each.opts, *each.secondary_opts]
            if option.startswith("--")
        }
        for name, command in typer.main.get_command(app).commands.items()
    }


def parse_command_line(arguments):
    """Parse the arguments of `gossim` without running the command. Raises typer's error if they are invalid."""
    name, *rest = arguments
    typer.main.get_command(app).commands[name].make_context(name, rest)
