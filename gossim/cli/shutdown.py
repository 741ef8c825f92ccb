"""Shut down after a signal: gracefully at first, and by force if that takes too long."""

from __future__ import annotations

import _thread
import os
import signal
import sys
import threading
import time
from contextlib import suppress
from functools import cache
from types import FrameType

from ..base.process.signals import STOP_SIGNALS, Terminated
from . import watchdog
from .options import INTERRUPTED

PATIENCE_S = 60.0
"""Seconds from SIGTERM or SIGHUP to a forced exit. That is safe, because a run can resume wherever it stopped."""

SECOND_CTRL_C_S = 2.0
"""Seconds from a second Ctrl-C to a forced exit."""


def handle_signals() -> None:
    """Make Ctrl-C, SIGTERM and SIGHUP raise KeyboardInterrupt, unless they are ignored, as under nohup."""
    handler = _SignalHandler(_pipe_to_watchdog())
    for number in STOP_SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, handler.handle)
    sys.unraisablehook = handler.send_again


class _SignalHandler:
    """The signal handler. It uses `_thread`, because the interrupted code may hold the locks of `threading`."""

    def __init__(self, pipe: int | None):
        self.pipe = pipe
        self.presses = 0

    def handle(self, number: int, _: FrameType | None) -> None:
        if number != signal.SIGINT:
            _thread.start_new_thread(_end_by_force, (PATIENCE_S,))
            raise Terminated
        self.presses += 1
        if self.presses > 1:
            _thread.start_new_thread(_end_by_force, (SECOND_CTRL_C_S,))
        elif self.pipe is not None:  # a first Ctrl-C that was deferred or resent has reached the watchdog twice
            with suppress(OSError):
                os.write(self.pipe, bytes([watchdog.HANDLED]))
        raise KeyboardInterrupt

    def send_again(self, lost: sys.UnraisableHookArgs) -> None:
        """Resend a signal whose exception was lost, because Python ignores exceptions in finalizers and callbacks."""
        if issubclass(lost.exc_type, Terminated):
            _thread.start_new_thread(_send, (signal.SIGTERM,))
        elif issubclass(lost.exc_type, KeyboardInterrupt):
            self.presses -= 1
            _thread.start_new_thread(_send, (signal.SIGINT,))
        else:
            sys.__unraisablehook__(lost)


@cache
def _pipe_to_watchdog() -> int | None:
    """Start the watchdog of this process, and return the pipe that it reads; None on Windows."""
    if os.name != "posix":
        return None
    read, write = os.pipe()
    command = [sys.executable, "-I", "-S", watchdog.__file__, str(os.getpid())]
    streams = [(os.POSIX_SPAWN_DUP2, read, 0), *((os.POSIX_SPAWN_OPEN, n, os.devnull, os.O_WRONLY, 0) for n in (1, 2))]
    os.posix_spawn(sys.executable, command, os.environ, file_actions=streams, setpgroup=0, setsigmask=STOP_SIGNALS)
    os.close(read)
    os.set_blocking(write, False)
    signal.set_wakeup_fd(write, warn_on_full_buffer=False)
    os.register_at_fork(after_in_child=lambda: signal.set_wakeup_fd(-1))
    return write


def _send(number: signal.Signals) -> None:
    time.sleep(0.01)  # until the finalizer has returned
    if hasattr(signal, "pthread_kill") and (ident := threading.main_thread().ident) is not None:
        signal.pthread_kill(ident, number)  # also wakes the thread if it waits for something
    else:  # Windows
        _thread.interrupt_main(number)


def _end_by_force(after_s: float) -> None:
    """Exit after a delay, in case some code has swallowed the exception or is blocked."""
    time.sleep(after_s)
    cursor = "\x1b[?25h\n" if os.isatty(2) else ""  # a progress bar hides it
    message = f"ended by force {after_s:.0f} s after the signal; the same command continues from the saved state\n"
    with suppress(OSError):
        os.write(2, f"{cursor}{message}".encode())
    os._exit(INTERRUPTED)
