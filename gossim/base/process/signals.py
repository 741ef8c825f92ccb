"""Handling of the signals that ask a process to stop: Ctrl-C (SIGINT), SIGTERM and SIGHUP."""

from __future__ import annotations

import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any

TERMINATION_SIGNALS = tuple(getattr(signal, name) for name in ("SIGTERM", "SIGHUP") if hasattr(signal, name))
"""Termination signals, sent by another process or when the terminal is closed. Windows has no SIGHUP."""

STOP_SIGNALS = (signal.SIGINT, *TERMINATION_SIGNALS)
"""All signals that ask a process to stop."""


class Terminated(KeyboardInterrupt):
    """Raised on SIGTERM or SIGHUP, whose sender expects nothing but that the process exits."""


def raise_if_interrupted(error: BaseException) -> None:
    """Raise the Ctrl-C that has caused an error. pydantic turns one inside a serializer into an error of its own."""
    cause = error.__cause__
    if isinstance(cause, KeyboardInterrupt):
        raise cause from None
    if cause is not None and cause is not error:
        raise_if_interrupted(cause)


@contextmanager
def signals_deferred() -> Iterator[None]:
    """Defer Ctrl-C, SIGTERM and SIGHUP to the end of a `with` block, which should be short."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    deferring = _DeferringHandler()
    try:
        deferring.begin()
        yield
    finally:
        deferring.end()


class _DeferringHandler:
    """A signal handler that records the signals it receives, so that they can be raised later.

    A signal may arrive while the previous handlers are being restored. If this handler is still installed afterwards,
    it forwards signals immediately.
    """

    def __init__(self) -> None:
        self.previous: dict[int, Any] = {}
        self.received: list[int] = []
        self.finished = False

    def __call__(self, number: int, _: FrameType | None) -> None:
        if self.finished:
            signal.signal(number, self.previous[number])
            signal.raise_signal(number)
        else:
            self.received.append(number)

    def begin(self) -> None:
        for number in STOP_SIGNALS:
            handler = signal.getsignal(number)
            if handler not in (signal.SIG_IGN, None):  # ignored, as under nohup, or installed by a C library
                self.previous[number] = handler
                signal.signal(number, self)

    def end(self) -> None:
        """Restore the previous handlers, and raise the first deferred signal, if any."""
        self.finished = True
        for number, handler in self.previous.items():
            signal.signal(number, handler)
        if self.received:
            signal.raise_signal(self.received[0])


@contextmanager
def signal_blocked_in_children(name: str) -> Iterator[None]:
    """Block a signal in the child processes that are started in the `with` block.

    A terminal sends signals to its whole process group, and children inherit the signal mask. In this process, the
    signal is deferred to the end of the block.
    """
    if not hasattr(signal, "pthread_sigmask"):  # Windows
        yield
        return
    previous = signal.pthread_sigmask(signal.SIG_BLOCK, [getattr(signal, name)])
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, previous)
