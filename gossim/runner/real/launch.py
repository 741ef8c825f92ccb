"""Start and stop the member processes, either locally or through ranks started by torchrun, srun or a shell.

Each task gets new processes. A member is a child process of its rank, so the launcher does not abort the job when a
member dies.
"""

from __future__ import annotations

import json
import os
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from itertools import count
from multiprocessing.connection import wait
from multiprocessing.process import BaseProcess
from typing import Any

import torch.distributed as dist

from ...base.errors import InputError, ProcessLost
from ...base.process.signals import signals_deferred
from .rendezvous import Rendezvous
from .wire import RendezvousInfo, start_thread

Start = Callable[[Any, RendezvousInfo, int], BaseProcess]
"""Starts a node's process, given the task's description as JSON-compatible data."""

POLL_S = 0.05
STARTUP_PATIENCES = 30
"""The polling interval for the store, and the time limit for a member's start-up as a multiple of the patience."""


@contextmanager
def _killed_on_exit(process: BaseProcess) -> Iterator[BaseProcess]:
    try:
        yield process
    finally:
        with signals_deferred():
            process.kill()
            process.join()


@contextmanager
def local_members(start: Start, order: Any, nodes: int, patience_s: float) -> Iterator[tuple[RendezvousInfo, float]]:
    """Run the members as local processes for the duration of a `with` block.

    Yields:
        The rendezvous information, and the longest time that a member took for its first gradient.
    """
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        rendezvous = RendezvousInfo(os.path.join(folder, "store"), "", nodes, patience_s)
        processes = [stack.enter_context(_killed_on_exit(start(order, rendezvous, node))) for node in range(nodes)]
        yield (
            rendezvous,
            _wait_until_ready(rendezvous, rendezvous.open_store(), lambda node: processes[node].is_alive()),
        )


def report_ready(store: dist.Store, node: int, gradient_s: float | str) -> None:
    """Publish the time of this node's first gradient, or an error message, and wait for the other members."""
    store.set(f"ready/{node}", json.dumps(gradient_s))
    while not store.check(["go"]):
        time.sleep(POLL_S)


def _wait_until_ready(rendezvous: RendezvousInfo, store: dist.Store, is_alive: Callable[[int], bool]) -> float:
    is_local = os.path.isabs(rendezvous.store)
    hint = "a script needs `if __name__ == '__main__':`" if is_local else "start all ranks again"
    longest_s = 0.0
    end_s = time.monotonic() + STARTUP_PATIENCES * rendezvous.patience_s
    for node in range(rendezvous.nodes):
        process = f"the process of node {node}" + ("" if is_local else f" (rank {node + 1})")
        while not store.check([f"ready/{node}"]):
            if not is_alive(node) or time.monotonic() > end_s:
                raise ProcessLost(f"{process} did not start: its machine may be down or out of memory; {hint}")
            time.sleep(POLL_S)
        report = json.loads(store.get(f"ready/{node}"))
        if isinstance(report, str):
            raise InputError(f"{process}: {report}")
        longest_s = max(longest_s, report)
    store.set("go", "")
    return longest_s


class Launched(AbstractContextManager["Launched"]):
    """One of the `size` ranks of a launcher. Rank 0 is the controller, and rank r starts the process of node r − 1."""

    def __init__(self, rank: int, size: int, patience_s: float):
        self.rank = rank
        self.size = size
        self.tasks = count()
        self.prefix = f"gossim/runner/real/{os.environ.get('TORCHELASTIC_RESTART_COUNT')}"
        self.store, self.address = Rendezvous(rank, size, patience_s).join(self.prefix)

    def __exit__(self, *_: object) -> None:
        """Signal the other ranks to exit, and wait briefly for them, because the store may close with this process."""
        with suppress(RuntimeError):
            self.store.set("task", '"end"')
            end_s = time.monotonic() + 2
            while self.store.add("left", 0) < self.size - 1 and time.monotonic() < end_s:
                time.sleep(POLL_S)

    @contextmanager
    def members(self, order: Any, nodes: int, patience_s: float) -> Iterator[tuple[RendezvousInfo, float]]:
        """Like `local_members`, but the other ranks start the members."""
        rendezvous = RendezvousInfo(self.address, f"{self.prefix}/{next(self.tasks)}", nodes, patience_s)
        start_s = time.monotonic()
        self.store.set(f"order/{rendezvous.prefix}", json.dumps(order))
        self.store.set("task", json.dumps(rendezvous))

        def is_alive(node: int) -> bool:
            return self.store.check([f"{rendezvous.prefix}/{node}"]) or time.monotonic() < start_s + max(30, patience_s)

        try:
            yield rendezvous, _wait_until_ready(rendezvous, rendezvous.open_store(), is_alive)
        finally:
            with suppress(RuntimeError):
                self.store.set("task", "null")

    def follow(self, start: Start, patience_s: float) -> None:
        """Run a member for each task until rank 0 finishes. Raises ProcessLost if rank 0 becomes unreachable.

        A separate thread polls the store, because a request can block forever if the network is down.
        """
        self._task: Any = None
        self._process: BaseProcess | None = None
        self._last_seen_s = time.monotonic()
        task = None
        poller = start_thread(self._poll_store)
        with ExitStack() as stack:
            while self._task != "end":
                has_failed = not poller.is_alive() and self._task != "end"
                if has_failed or time.monotonic() > self._last_seen_s + 2 * patience_s:
                    raise ProcessLost(f"rank {self.rank} has lost rank 0, at {self.address}")
                previous = task
                task = self._task
                if task is not previous:
                    self._process = None
                    stack.close()
                    if isinstance(task, tuple) and self.rank <= task[1].nodes:
                        self._process = stack.enter_context(_killed_on_exit(start(task[0], task[1], self.rank - 1)))
                time.sleep(POLL_S)

    def _poll_store(self) -> None:
        previous = None
        alive_key = ""
        with suppress(RuntimeError):
            while (current := json.loads(self.store.get("task")) if self.store.check(["task"]) else None) != "end":
                if current != previous:
                    previous = current
                    self._process = self._task = None
                    if current:
                        rendezvous = RendezvousInfo(*current)._replace(store=self.address)
                        self._task = json.loads(self.store.get(f"order/{rendezvous.prefix}")), rendezvous
                        alive_key = f"{rendezvous.prefix}/{self.rank - 1}"
                        self.store.set(alive_key, "")
                elif (process := self._process) and wait([process.sentinel], 0):
                    self.store.delete_key(alive_key)
                self._last_seen_s = time.monotonic()
                time.sleep(4 * POLL_S)
            with suppress(RuntimeError):
                self.store.add("left", 1)
            self._task = "end"
