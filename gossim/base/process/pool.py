"""A pool of processes that neither a signal nor the death of a process can block."""

from __future__ import annotations

import sys
from collections.abc import Callable
from concurrent.futures import CancelledError, Future, ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from contextlib import suppress
from multiprocessing.connection import wait
from queue import Empty, SimpleQueue
from typing import Any

from .signals import signals_deferred

POLL_S = 0.2
"""The seconds between two looks at the processes, while a result is awaited."""


class KillablePool(ProcessPoolExecutor):
    """A pool that ends at once on request. A thread that waits for it other than by `result` has to `poll` it."""

    def submit(self, work: Callable[..., Any], /, *arguments: Any, **keywords: Any) -> Future[Any]:
        relay = _Relay(self.poll)
        with signals_deferred():
            super().submit(work, *arguments, **keywords).add_done_callback(relay.receive)
        return relay

    def poll(self) -> None:
        """Raise BrokenProcessPool if a process has died. The pool misses one that was sending its result."""
        sentinels = [process.sentinel for process in list((self._processes or {}).values())]
        if sentinels and wait(sentinels, timeout=0):
            self.kill()
            raise BrokenProcessPool

    def kill(self) -> None:
        """End the processes without waiting for their work."""
        with signals_deferred():  # a second Ctrl-C must not leave a process behind, because this one would wait for it
            for process in list((self._processes or {}).values()):
                process.kill()
            # A process may have been killed while sending its result, and the pool would wait forever for the rest.
            if self._result_queue:
                self._result_queue._writer.close()  # type: ignore[attr-defined]
            # Older versions also wait forever to send a large task that no process reads (CPython issue 94777).
            if sys.version_info < (3, 11, 5) and self._call_queue:  # type: ignore[attr-defined]
                self._call_queue._reader.close()  # type: ignore[attr-defined]
            self.shutdown(cancel_futures=True)


class _Relay(Future[Any]):
    """The caller's future. No signal interrupts it while it holds its lock, which the pool's thread needs."""

    def __init__(self, poll: Callable[[], None]):
        super().__init__()
        self._poll = poll
        self._received = SimpleQueue[None]()  # unlike a condition, it can be interrupted safely

    def receive(self, future: Future[Any]) -> None:
        """Take the outcome of the pool's own future."""
        error = CancelledError() if future.cancelled() else future.exception()
        if error is None:
            self.set_result(future.result())
        else:
            self.set_exception(error)
        self._received.put(None)

    def done(self) -> bool:
        with signals_deferred():
            return super().done()

    def add_done_callback(self, callback: Callable[[Future[Any]], object]) -> None:
        with signals_deferred():
            super().add_done_callback(callback)

    def result(self, timeout: float | None = None) -> Any:
        assert timeout is None
        while not self.done():
            self._poll()
            with suppress(Empty):
                self._received.get(timeout=POLL_S)
        with signals_deferred():
            return super().result()
