"""Starts and ends the processes of the members: on this machine, or through the ranks of torchrun, srun or a shell.

Each task has new processes. A rank is the parent of its member, so a launcher does not notice if the member is lost.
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

from ..errors import InputError, ProcessLost
from ..process.signals import signals_deferred
from .rendezvous import Rendezvous
from .wire import RendezvousInfo, start_thread

Start = Callable[[Any, RendezvousInfo, int], BaseProcess]
"""Starts the process of a node, for an order in plain data."""

PAUSE_S, SETTING_UP = 0.05, 30
"""The time between two looks at the store, and how many times the patience a member may take to load its problem."""


@contextmanager
def _ended(process: BaseProcess) -> Iterator[BaseProcess]:
    try:
        yield process
    finally:
        with signals_deferred():
            process.kill()
            process.join()


@contextmanager
def on_this_machine(start: Start, order: Any, nodes: int, patience_s: float) -> Iterator[tuple[RendezvousInfo, float]]:
    """Run the members during a `with` block. It gets where they are, and the longest of their first gradients."""
    with tempfile.TemporaryDirectory() as folder, ExitStack() as ends:
        meeting = RendezvousInfo(os.path.join(folder, "store"), "", nodes, patience_s)
        processes = [ends.enter_context(_ended(start(order, meeting, node))) for node in range(nodes)]
        yield meeting, _wait_until_ready(meeting, meeting.open_store(), lambda node: processes[node].is_alive())


def say_ready(store: dist.Store, node: int, gradient_s: float | str) -> None:
    """Give the time of a first gradient, or a sentence on what went wrong, and wait for the other members."""
    store.set(f"ready/{node}", json.dumps(gradient_s))
    while not store.check(["go"]):
        time.sleep(PAUSE_S)


def _wait_until_ready(meeting: RendezvousInfo, store: dist.Store, is_there: Callable[[int], bool]) -> float:
    is_local = os.path.isabs(meeting.store)
    hint = "a script needs `if __name__ == '__main__':`" if is_local else "start all ranks again"
    longest_s, end_s = 0.0, time.monotonic() + SETTING_UP * meeting.patience_s
    for node in range(meeting.nodes):
        process = f"the process of node {node}" + ("" if is_local else f" (rank {node + 1})")
        while not store.check([f"ready/{node}"]):
            if not is_there(node) or time.monotonic() > end_s:
                raise ProcessLost(f"{process} did not start: its machine may be gone or short of memory; {hint}")
            time.sleep(PAUSE_S)
        if isinstance(said := json.loads(store.get(f"ready/{node}")), str):
            raise InputError(f"{process}: {said}")
        longest_s = max(longest_s, said)
    store.set("go", "")
    return longest_s


class Launched(AbstractContextManager["Launched"]):
    """The `size` ranks of a launcher. Rank 0 is the controller, and rank r starts the process of node r − 1."""

    def __init__(self, rank: int, size: int, patience_s: float):
        self.rank, self.size, self.tasks = rank, size, count()
        self.prefix = f"gossim/real/{os.environ.get('TORCHELASTIC_RESTART_COUNT')}"
        self.store, self.address = Rendezvous(rank, size, patience_s).join(self.prefix)

    def __exit__(self, *_: object) -> None:
        """Let the other ranks end. The store may end with this process, so they get a moment to read it."""
        with suppress(RuntimeError):
            self.store.set("task", '"end"')
            end_s = time.monotonic() + 2
            while self.store.add("left", 0) < self.size - 1 and time.monotonic() < end_s:
                time.sleep(PAUSE_S)

    @contextmanager
    def members(self, order: Any, nodes: int, patience_s: float) -> Iterator[tuple[RendezvousInfo, float]]:
        """Do what `on_this_machine` does, through the other ranks."""
        meeting, begun_s = (
            RendezvousInfo(self.address, f"{self.prefix}/{next(self.tasks)}", nodes, patience_s),
            time.monotonic(),
        )
        self.store.set(f"order/{meeting.prefix}", json.dumps(order))
        self.store.set("task", json.dumps(meeting))

        def is_there(node: int) -> bool:
            return self.store.check([f"{meeting.prefix}/{node}"]) or time.monotonic() < begun_s + max(30, patience_s)

        try:
            yield meeting, _wait_until_ready(meeting, meeting.open_store(), is_there)
        finally:
            with suppress(RuntimeError):
                self.store.set("task", "null")

    def follow(self, start: Start, patience_s: float) -> None:
        """Run a member for each task until rank 0 ends. Raises ProcessLost if it is gone.

        A thread talks to the store, because it may wait forever if the network is cut.
        """
        self._task: Any = None
        self._process: BaseProcess | None = None
        self._heard_s, task = time.monotonic(), None
        asking = start_thread(self._ask)
        with ExitStack() as ends:
            while self._task != "end":
                if (not asking.is_alive() and self._task != "end") or time.monotonic() > self._heard_s + 2 * patience_s:
                    raise ProcessLost(f"rank {self.rank} has lost rank 0, at {self.address}")
                if task is not (task := self._task):
                    self._process = None
                    ends.close()
                    if isinstance(task, tuple) and self.rank <= task[1].nodes:
                        self._process = ends.enter_context(_ended(start(task[0], task[1], self.rank - 1)))
                time.sleep(PAUSE_S)

    def _ask(self) -> None:
        before, mark = None, ""
        with suppress(RuntimeError):
            while (now := json.loads(self.store.get("task")) if self.store.check(["task"]) else None) != "end":
                if before != (before := now):
                    self._process = self._task = None
                    if now:
                        meeting = RendezvousInfo(*now)._replace(store=self.address)
                        self._task = json.loads(self.store.get(f"order/{meeting.prefix}")), meeting
                        self.store.set(mark := f"{meeting.prefix}/{self.rank - 1}", "")
                elif (process := self._process) and wait([process.sentinel], 0):
                    self.store.delete_key(mark)
                self._heard_s = time.monotonic()
                time.sleep(4 * PAUSE_S)
            with suppress(RuntimeError):
                self.store.add("left", 1)
            self._task = "end"
