"""What a child process knows about its pool, and how it ends with its parent."""

from __future__ import annotations

import multiprocessing
import os
import threading
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any


@dataclass
class PoolMember:
    """The place of a process in its pool. The defaults are those of a process outside a pool.

    Attributes:
        jobs: The size of the pool.
        number: Its index in the pool.
        shared: The object that the pool has given to all its processes.
    """

    jobs: int = 1
    number: int | None = None
    shared: Any = None


this_process = PoolMember()


@contextmanager
def forking_beside_threads() -> Iterator[None]:
    """Ignore Python's warning on a fork in a process that has threads, as it has after importing PyArrow or PyTorch.

    If warnings are errors, Python 3.15 raises it after the fork, which leaves a child that nothing knows of.
    """
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning)
        yield


def end_with_parent() -> None:
    """Exit when the parent does: the results would be lost, and another run might start in the same directory."""

    def watch() -> None:
        if parent := multiprocessing.parent_process():
            parent.join()
            os._exit(1)

    threading.Thread(target=watch, daemon=True).start()
