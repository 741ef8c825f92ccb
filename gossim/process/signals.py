"""Signals that ask a process to end: Ctrl-C, SIGTERM and SIGHUP."""

from __future__ import annotations

import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any

ENDING = tuple(getattr(signal, name) for name in ("SIGTERM", "SIGHUP") if hasattr(signal, name))
"""Signals of another process, or of a terminal that is closed. Windows has no SIGHUP."""

ASKING = (signal.SIGINT, *ENDING)
"""All signals that ask a process to end."""


class Terminated(KeyboardInterrupt):
    """Raised by SIGTERM or SIGHUP. The sender only waits for the end of the process."""


@contextmanager
def signals_deferred() -> Iterator[None]:
    """Defer Ctrl-C, SIGTERM and SIGHUP to the end of a `with` block, which should be short."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    deferring = _Deferring()
    try:
        deferring.begin()
        yield
    finally:
        deferring.end()


class _Deferring:
    """A handler that remembers the signals that came.

    A signal may interrupt the restoring of the earlier handlers. If this handler is still in place afterwards, it
    passes signals on.
    """

    def __init__(self) -> None:
        self.before: dict[int, Any] = {}
        self.told: list[int] = []
        self.over = False

    def __call__(self, number: int, _: FrameType | None) -> None:
        if self.over:
            signal.signal(number, self.before[number])
            signal.raise_signal(number)
        else:
            self.told.append(number)

    def begin(self) -> None:
        for number in ASKING:
            handler = signal.getsignal(number)
            if handler not in (signal.SIG_IGN, None):  # as under nohup, or set by a library in C
                self.before[number] = handler
                signal.signal(number, self)

    def end(self) -> None:
        """Restore the earlier handlers, and pass the signals on to them."""
        self.over = True
        for number, handler in self.before.items():
            signal.signal(number, handler)
        if self.told:
            signal.raise_signal(self.told[0])


@contextmanager
def kept_from_children(name: str) -> Iterator[None]:
    """Keep a signal, which a terminal sends to all its processes, from those that are started within a `with` block.

    They inherit that it is blocked. In this process, it is deferred to the end of the block.
    """
    if not hasattr(signal, "pthread_sigmask"):  # Windows
        yield
        return
    before = signal.pthread_sigmask(signal.SIG_BLOCK, [getattr(signal, name)])
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
