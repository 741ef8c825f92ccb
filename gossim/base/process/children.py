"""What a child process knows about its pool, and how it ends: with its parent, or at once."""

from __future__ import annotations

import multiprocessing
import os
import sys
import threading
import warnings
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from .signals import signals_deferred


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


def kill_pool(pool: ProcessPoolExecutor) -> None:
    """End the processes of a pool without waiting for their work."""
    with signals_deferred():  # a second Ctrl-C must not leave a process behind, because this one would wait for it
        for process in list((pool._processes or {}).values()):
            process.kill()
        # A process may have been killed while sending its result, and the pool would wait forever for the rest.
        if pool._result_queue:
            pool._result_queue._writer.close()  # type: ignore[attr-defined]
        # Older versions also wait forever to send a large task that no process reads (CPython issue 94777).
        if sys.version_info < (3, 11, 5) and pool._call_queue:  # type: ignore[attr-defined]
            pool._call_queue._reader.close()  # type: ignore[attr-defined]
        pool.shutdown(cancel_futures=True)
