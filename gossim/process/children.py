"""End child processes, with their parent or at once."""

from __future__ import annotations

import multiprocessing
import os
import sys
import threading
from concurrent.futures import ProcessPoolExecutor

from .signals import signals_deferred

JOBS = "jobs"
"""The entry of `call_cache()` in a process of a pool that has the size of that pool."""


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
