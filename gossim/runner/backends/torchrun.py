"""Run tasks on torchrun's ranks, which either share out the tasks or split each one. Rank 0 collects the results."""

from __future__ import annotations

import os
import pickle
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from functools import cached_property, partial
from typing import Any

import torch
import torch.distributed as dist

from ...base.errors import InputError, ProcessLost, error_line
from ..progress import NoProgress, Progress
from ..simulate import simulate
from ..task import Resources, Task, TaskResult
from .base import Backend, SerializedTask, ThisProcess
from .processes import Pool, process_context

PIECE_BYTES = 2**22
"""The size of the chunks of a message. torchrun's store rejects values above 8 MiB."""

PAUSE_S = 0.05
"""Seconds between polls for work."""


class Ranks(Backend):
    """torchrun's `slots` processes, of which this one is `rank`. They communicate through its key-value store.

    Rank 0 runs its tasks in a child process, so that it can save each result as soon as it arrives.
    """

    def __init__(self, store: dist.Store, rank: int, slots: int):
        self.store = store
        self.rank = rank
        self.slots = slots
        self.futures: dict[int, Future[Any]] = {}
        self.child: Pool | None = None

    @classmethod
    def of_torchrun(cls) -> Ranks:
        """Connect to the other processes. Each process uses one of the GPUs of its machine, if there are any."""
        if torch.cuda.is_available():
            torch.cuda.set_device(int(os.environ["LOCAL_RANK"]) % torch.cuda.device_count())
        with _connected():
            store, rank, slots = next(iter(dist.rendezvous("env://")))
        return cls(dist.PrefixStore(f"gossim/{os.environ.get('TORCHELASTIC_RESTART_COUNT')}", store), rank, slots)

    @cached_property
    def group(self) -> ProcessGroup:
        """The process group for exchanging rows. Creating it is a collective call, which all ranks must make."""
        with _connected():
            return ProcessGroup(self.store, self.rank, self.slots)

    def submit(self, work: Callable[..., Any], /, *arguments: Any, **keywords: Any) -> Future[Any]:
        """Assign work to an idle rank."""
        rank = max(rank for rank in range(self.slots) if rank not in self.futures or self.futures[rank].done())
        if rank:
            self.send(f"to/{rank}", partial(work, *arguments, **keywords))
            self.futures[rank] = Future()
        else:
            self.child = self.child or Pool(1, process_context())
            self.futures[rank] = self.child.submit(work, *arguments, **keywords)
        return self.futures[rank]

    def poll(self) -> None:
        if self.child:
            self.child.poll()
        for rank, future in self.futures.items():
            if rank and not future.done() and self._has(f"from/{rank}"):
                future.set_result(self._receive(f"from/{rank}"))

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        if self.child:
            self.child.cancel()
        self.send("end", None)

    def follow(self) -> None:
        """Run the work that rank 0 sends, until it shuts down. A bare `SerializedTask` is split among all ranks."""
        while not self._has("end"):
            if not self._has(f"to/{self.rank}"):
                time.sleep(PAUSE_S)
            elif isinstance(work := self._receive(f"to/{self.rank}"), SerializedTask):
                _take_part(work, self.group)
            else:
                self.send(f"from/{self.rank}", work())

    def send(self, key: str, message: Any) -> None:
        """Put a message into the store: its chunks, then the number of chunks."""
        content = pickle.dumps(message)
        starts = range(0, len(content), PIECE_BYTES)
        with _connected():
            for number, start in enumerate(starts):
                self.store.set(f"{key}/{number}", content[start : start + PIECE_BYTES])  # type: ignore[arg-type]
            self.store.set(key, str(len(starts)))

    def _has(self, key: str) -> bool:
        with _connected():
            return self.store.check([key])

    def _receive(self, key: str) -> Any:
        with _connected():
            chunk_keys = [f"{key}/{number}" for number in range(int(self.store.get(key)))]
            content = b"".join(map(self.store.get, chunk_keys))
            for used in (key, *chunk_keys):
                self.store.delete_key(used)
        return pickle.loads(content)


class Split(ThisProcess):
    """Splits each task among all ranks: each runs the whole timing plane, but only its local workers' gradients."""

    processes = 0
    splits = True

    def __init__(self, ranks: Ranks):
        self.ranks = ranks

    def start(self, task: Task, resources: Resources, progress: Progress) -> Future[TaskResult]:
        if task.with_gradients and task.arm.workers > 1:
            for rank in range(1, self.ranks.slots):
                self.ranks.send(f"to/{rank}", SerializedTask.of(task))
            if rejection := next(filter(None, self.ranks.group.all(None)), None):
                raise InputError(rejection)
            resources = resources._replace(threads=1, exchange=self.ranks.group)
        return super().start(task, resources, progress)


def _take_part(order: SerializedTask, group: ProcessGroup) -> None:
    """Run this process's part of a task, unless one of the processes rejects it. Rank 0 records and reports."""
    try:
        task = order.same_task()
    except Exception as error:  # a user's module may raise anything
        group.all(str(error) if isinstance(error, InputError) else error_line(error))
        return
    if not any(group.all(None)):
        raised = simulate(task, Resources(threads=1, exchange=group), NoProgress()).raised
        if raised and not isinstance(raised, InputError):
            raise raised


class ProcessGroup:
    """The connection between torchrun's processes; see `gossim.numeric.distributed.RowExchange`.

    It uses gloo, so rows on a GPU are copied to the CPU first. A process that waits for longer than torch's time limit,
    half an hour, fails.
    """

    def __init__(self, store: dist.Store, rank: int, ranks: int):
        self.rank = rank
        self.ranks = ranks
        self._pending: list[tuple[dist.Work, torch.Tensor]] = []
        dist.init_process_group("gloo", store=dist.PrefixStore("gossim/rows", store), rank=rank, world_size=ranks)

    def send(self, rank: int, rows: torch.Tensor) -> None:
        """Send rows to another process, without waiting until it receives them. The rows must not change afterwards."""
        with _connected():
            rows = rows.cpu().contiguous()
            work = dist.isend(rows, rank)
        assert work is not None
        self._pending.append((work, rows))

    def receive(self, rank: int, rows: torch.Tensor) -> None:
        """Wait for rows of another process, and write them into `rows`. They arrive in the order of sending."""
        buffer = rows if rows.device.type == "cpu" else torch.empty_like(rows, device="cpu")
        with _connected():
            dist.recv(buffer, rank)
        if buffer is not rows:
            rows.copy_(buffer)

    def all(self, local: Any) -> list[Any]:
        """Exchange one object per process. Returns the objects of all processes, in the order of their ranks."""
        gathered = [None] * self.ranks
        with _connected():
            for work, _ in self._pending:
                work.wait()
            self._pending = []
            dist.all_gather_object(gathered, local)
        return gathered


@contextmanager
def _connected() -> Iterator[None]:
    """Raise ProcessLost if the connection to another process fails."""
    try:
        yield
    except RuntimeError as error:  # the base class of torch.distributed's errors
        raise ProcessLost(f"torchrun's other processes are gone: {error_line(error)}") from None
