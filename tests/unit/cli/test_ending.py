"""A signal ends a command, also if its exception is caught or lost. What nohup ignores stays ignored."""

from __future__ import annotations

import signal
import sys
import time
from pathlib import Path

import pytest
import yaml

from support.commands import GOSSIM
from support.processes import ran, started
from support.scenarios import BASE
from support.speed import LONGEST_S


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_command_ends_even_if_something_swallows_the_exception(number: int, tmp_path: Path) -> None:
    code = (
        "import os, time; from gossim.cli import shutdown\n"
        "shutdown.PATIENCE_S = 0.1; shutdown.handle_signals()\n"
        f"try: os.kill(os.getpid(), {int(number)})\n"
        "except KeyboardInterrupt: time.sleep(60)"
    )
    done = ran([sys.executable, "-c", code], tmp_path)
    assert (done.returncode, done.stdout) == (130, "")
    assert "the same command continues from the saved state" in done.stderr


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_during_a_finalizer_is_not_lost(number: int, tmp_path: Path) -> None:
    """Python prints and ignores exceptions that a finalizer raises."""
    code = (
        "import os, time; from gossim.cli.shutdown import handle_signals\n"
        "class Sender:\n"
        f"    def __del__(self): os.kill(os.getpid(), {int(number)})\n"
        "handle_signals()\n"
        "sender = Sender()\n"
        "try:\n"
        "    del sender\n"
        "    time.sleep(50)\n"
        "except KeyboardInterrupt as error: print(type(error).__name__)"
    )
    done = ran([sys.executable, "-c", code], tmp_path)
    assert (done.stdout.strip(), done.stderr) == ("KeyboardInterrupt" if number == signal.SIGINT else "Terminated", "")


HANGS = {
    "catches everything": ("while True:\n try: say(); time.sleep(999)\n except BaseException: pass", 130),
    # The mutex is its own, so the second call waits in C forever, and lets no thread of Python run.
    "waits in C": ("list(map(call, [lock, partial(libc.write, 1, b'\\n\\n', 2), lock]))", -signal.SIGKILL),
}


HANGING = """import ctypes, os, time
from functools import partial
from operator import call
libc = ctypes.PyDLL(None)
lock, say = partial(libc.pthread_mutex_lock, ctypes.create_string_buffer(64)), partial(os.write, 1, b"\\n")
"""


def wait_for_status(process, line):
    deadline = time.monotonic() + LONGEST_S
    while line not in Path(f"/proc/{process.pid}/status").read_text():
        assert process.poll() is None, process.stderr.read()
        assert time.monotonic() < deadline
        time.sleep(0.01)


@pytest.mark.system
@pytest.mark.skipif(sys.platform != "linux", reason="asks /proc whether a signal has arrived")
@pytest.mark.parametrize("how", HANGS)
def test_a_second_ctrl_c_ends_a_command_whatever_hangs(how, tmp_path):
    code, status = HANGS[how]
    (tmp_path / "mine.py").write_text(HANGING + code)
    (tmp_path / "s.yaml").write_text(yaml.safe_dump({**BASE, "arms": {"a": {"algorithm": {"name": "mine:Mine"}}}}))
    with started([*GOSSIM, "run", "s.yaml", "--jobs", "1"], tmp_path) as process:
        for _ in range(2):
            assert process.stdout.readline() == "\n"
            # Since Python 3.14, ctypes runs audit hooks before each call, and these would handle an earlier signal.
            wait_for_status(process, "State:\tS")
            process.send_signal(signal.SIGINT)
            wait_for_status(process, f"ShdPnd:\t{0:016}")
        assert process.wait(LONGEST_S) == status


def test_nohup_survives_the_handlers_of_gossim():
    code = (
        "import signal, sys; signal.signal(signal.SIGHUP, signal.SIG_IGN); sys.argv = ['gossim', '--help']\n"
        "from gossim.cli.main import main; from gossim.base.process.signals import signals_deferred\n"
        "try: main()\n"
        "except SystemExit: pass\n"
        "with signals_deferred(): assert signal.getsignal(signal.SIGHUP) is signal.SIG_IGN\n"
        "assert signal.getsignal(signal.SIGHUP) is signal.SIG_IGN"
    )
    assert ran([sys.executable, "-c", code]).returncode == 0
