"""Signals are deferred while files are written, are kept from child processes, and always take effect in the end."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
import yaml

from gossim.runner.process_pool import beginning, ended
from gossim.signals import ASKING, ENDING, undisturbed
from support.commands import GOSSIM
from support.processes import LONGEST_S, ran, started, usual_signals
from support.scenarios import BASE

pytestmark = pytest.mark.skipif(os.name != "posix", reason="sends signals")


@pytest.mark.parametrize("number", ASKING)
def test_a_signal_waits_for_the_end_of_the_block(number: int) -> None:
    heard: list[int] = []
    before = {each: signal.signal(each, lambda each, _: heard.append(each)) for each in ASKING}
    try:
        with undisturbed():
            with undisturbed():
                os.kill(os.getpid(), number)
            left_in_place = signal.getsignal(number)
            assert not heard
        assert heard == [number]
        assert callable(left_in_place)
        signal.signal(number, left_in_place)  # as if another signal had broken off putting handlers back
        os.kill(os.getpid(), number)
        os.kill(os.getpid(), number)
        assert heard == [number] * 3
    finally:
        for each, handler in before.items():
            signal.signal(each, handler)


def test_processes_started_while_ctrl_c_is_deferred_do_not_receive_it() -> None:
    """A terminal sends it to all processes. SIGTERM still ends the process."""
    with usual_signals(), beginning():
        child = subprocess.Popen([sys.executable, "-c", "import time; time.sleep(60)"])
    child.send_signal(signal.SIGINT)
    with pytest.raises(subprocess.TimeoutExpired):
        child.wait(0.2)
    child.terminate()
    assert child.wait(20) == -signal.SIGTERM


def test_forked_processes_end_when_nobody_listens_any_more() -> None:
    """They begin with the handlers of `undisturbed`, which defer what ends them."""
    begun_s = time.monotonic()
    working = ended(time.sleep, {"long": 60.0, "longer": 61.0}, 2, method="fork")
    assert next(working) == {}
    working.close()
    assert time.monotonic() - begun_s < 30


@pytest.mark.parametrize("number", ENDING)
def test_a_command_ends_even_if_something_swallows_the_exception(number: int, tmp_path: Path) -> None:
    code = (
        "import os, time; from gossim.cli import ending\n"
        "ending.PATIENCE_S = 0.1; ending.end_when_told()\n"
        f"try: os.kill(os.getpid(), {int(number)})\n"
        "except KeyboardInterrupt: time.sleep(60)"
    )
    done = ran([sys.executable, "-c", code], tmp_path)
    assert (done.returncode, done.stdout) == (130, "")
    assert "the same command continues from what is on the disk" in done.stderr


@pytest.mark.parametrize("number", ASKING)
def test_a_signal_during_a_finalizer_is_not_lost(number: int, tmp_path: Path) -> None:
    """Python prints and ignores exceptions that a finalizer raises."""
    code = (
        "import os, time; from gossim.cli.ending import end_when_told\n"
        "class Sender:\n"
        f"    def __del__(self): os.kill(os.getpid(), {int(number)})\n"
        "end_when_told()\n"
        "sender = Sender()\n"
        "try:\n"
        "    del sender\n"
        "    time.sleep(50)\n"
        "except KeyboardInterrupt as error: print(type(error).__name__)"
    )
    done = ran([sys.executable, "-c", code], tmp_path)
    assert (done.stdout.strip(), done.stderr) == ("KeyboardInterrupt" if number == signal.SIGINT else "ToldToEnd", "")


HANGS = {
    "catches everything": ("while True:\n try: say(); time.sleep(999)\n except BaseException: pass", 130),
    # The mutex is its own, so the second call waits in C for ever, and lets no thread of Python run.
    "waits in C": ("list(map(call, [lock, partial(libc.write, 1, b'\\n\\n', 2), lock]))", -signal.SIGKILL),
}
HANGING = """import ctypes, os, time
from functools import partial
from operator import call
libc = ctypes.PyDLL(None)
lock, say = partial(libc.pthread_mutex_lock, ctypes.create_string_buffer(64)), partial(os.write, 1, b"\\n")
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="asks /proc whether a signal has arrived")
@pytest.mark.parametrize("how", HANGS)
def test_a_second_ctrl_c_ends_a_command_whatever_hangs(how, tmp_path):
    code, status = HANGS[how]
    (tmp_path / "mine.py").write_text(HANGING + code)
    (tmp_path / "s.yaml").write_text(yaml.safe_dump({**BASE, "arms": {"a": {"algorithm": {"name": "mine:Mine"}}}}))
    with started([*GOSSIM, "run", "s.yaml", "--jobs", "1"], tmp_path) as process:
        for _ in range(2):
            assert process.stdout.readline() == "\n"
            process.send_signal(signal.SIGINT)
            while f"ShdPnd:\t{0:016}" not in Path(f"/proc/{process.pid}/status").read_text():
                time.sleep(0.01)
        assert process.wait(LONGEST_S) == status
