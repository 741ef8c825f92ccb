"""Python's garbage collector, which searches all objects again and again."""

from __future__ import annotations

import atexit
import gc
import threading
from collections.abc import Iterator
from contextlib import contextmanager

SELDOM = (50_000, 20, 20)
"""The number of new objects before the youngest are searched, and the number of such searches before one of older
objects.
"""


def collect_seldom() -> None:
    """Let this process collect garbage less often, and not when it ends, because its memory is freed anyway.

    Imports create hundreds of thousands of objects that stay. Searching them for garbage takes a quarter of the time
    that torch, pandas, matplotlib and pyarrow need to start and to end.
    """
    gc.set_threshold(*SELDOM)
    atexit.register(gc.freeze)


class _Collector:
    """Python's garbage collector, which all threads share, and the number of runs that have paused it."""

    def __init__(self) -> None:
        self.lock, self.runs, self.was_on = threading.Lock(), 0, False

    def rest(self) -> None:
        with self.lock:
            if self.runs == 0:
                self.was_on = gc.isenabled()
                gc.disable()
            self.runs += 1

    def work(self) -> None:
        with self.lock:
            self.runs -= 1
            if self.runs == 0 and self.was_on:
                gc.enable()


_COLLECTOR = _Collector()


@contextmanager
def collector_resting() -> Iterator[None]:
    """Pause Python's garbage collector.

    A window has some hundred thousand small tuples without cycles, which it would search again and again.
    """
    _COLLECTOR.rest()
    try:
        yield
    finally:
        _COLLECTOR.work()
