"""Control of Python's cyclic garbage collector, whose repeated scans slow down imports and simulations."""

from __future__ import annotations

import atexit
import gc
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager

GC_THRESHOLDS = (50_000, 20, 20)
"""Thresholds for `gc.set_threshold`: the allocations that trigger a collection of the youngest generation, then the
collections of each generation that trigger one of the next.
"""

MAX_YOUNG_OBJECTS = 700
"""The allocations after which Python 3.11 collects the youngest generation, as it would in a plain training loop."""


def reduce_gc_frequency() -> None:
    """Make this process collect garbage less often, and skip the collection at exit, when memory is freed anyway.

    Imports create hundreds of thousands of long-lived objects. Scanning them accounts for a quarter of the startup and
    shutdown time of torch, pandas, matplotlib and pyarrow.
    """
    gc.set_threshold(*GC_THRESHOLDS)
    atexit.register(_skip_last_collection)


def _skip_last_collection() -> None:
    if "triton" in sys.modules:  # PyTorch's CUDA build may import it, and it lists every uncollected object as a leak
        gc.unfreeze()
    else:
        gc.freeze()


def collect_young_cycles() -> None:
    """Free the reference cycles that recent calls of a user's model have left, although the collector is paused.

    Call this between calls of the model. A cycle that is still in use would move to an older generation, and stay.
    """
    if gc.get_count()[0] > MAX_YOUNG_OBJECTS:
        gc.collect(0)


class _Collector:
    """Counts the runs that have paused the garbage collector, which all threads share."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.runs = 0
        self.was_enabled = False

    def pause(self) -> None:
        with self.lock:
            if self.runs == 0:
                self.was_enabled = gc.isenabled()
                gc.disable()
            self.runs += 1

    def resume(self) -> None:
        with self.lock:
            self.runs -= 1
            if self.runs == 0 and self.was_enabled:
                gc.enable()


_COLLECTOR = _Collector()


@contextmanager
def gc_paused() -> Iterator[None]:
    """Pause Python's garbage collector for the `with` block.

    A window holds several hundred thousand small tuples without reference cycles, which it would scan repeatedly.
    """
    _COLLECTOR.pause()
    try:
        yield
    finally:
        _COLLECTOR.resume()
