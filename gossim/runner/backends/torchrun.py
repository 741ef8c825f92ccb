"""The processes of torchrun, which divide the tasks of one command, or run each together. Rank 0 gets all results."""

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

from ...errors import InputError, ProcessLost, error_line
from ..progress import NoProgress, Progress
from ..simulate import simulate
from ..task import Outcome, Resources, Task
from .base import Backend, Order, ThisProcess
from .processes import Pool, process_context

PIECE_BYTES = 2**22
"""The size of the pieces of a message. torchrun's store refuses values above 8 MiB."""

PAUSE_S = 0.05
"""Seconds between two looks for work."""


class Ranks(Backend):
    """The `slots` processes of torchrun, of which this one is `rank`. They talk through torchrun's key-value store.

    Rank 0 leaves its own tasks to a child, so that it can save each result as soon as it arrives.
    """

    def __init__(self, store: dist.Store, rank: int, slots: int):
        self.store, self.rank, self.slots = store, rank, slots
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
        """The connection for rows. All processes must ask for it."""
        with _connected():
            return ProcessGroup(self.store, self.rank, self.slots)

    def submit(self, work: Callable[..., Any], /, *arguments: Any, **named: Any) -> Future[Any]:
        """Give work to a process that has none."""
        rank = max(rank for rank in range(self.slots) if rank not in self.futures or self.futures[rank].done())
        if rank:
            self.send(f"to/{rank}", partial(work, *arguments, **named))
            self.futures[rank] = Future()
        else:
            self.child = self.child or Pool(1, process_context())
            self.futures[rank] = self.child.submit(work, *arguments, **named)
        return self.futures[rank]

    def poll(self) -> None:
        for rank, future in self.futures.items():
            if rank and not future.done() and self._has(f"from/{rank}"):
                future.set_result(self._receive(f"from/{rank}"))

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        if self.child:
            self.child.cancel()
        self.send("end", None)

    def follow(self) -> None:
        """Do what rank 0 asks, until it shuts down. An order by itself is for all processes together."""
        while not self._has("end"):
            if not self._has(f"to/{self.rank}"):
                time.sleep(PAUSE_S)
            elif isinstance(work := self._receive(f"to/{self.rank}"), Order):
                _take_part(work, self.group)
            else:
                self.send(f"from/{self.rank}", work())

    def send(self, key: str, message: Any) -> None:
        """Put a message into the store: its pieces, and then their number."""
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
            pieces = [f"{key}/{number}" for number in range(int(self.store.get(key)))]
            content = b"".join(map(self.store.get, pieces))
            for used in (key, *pieces):
                self.store.delete_key(used)
        return pickle.loads(content)


class Split(ThisProcess):
    """Runs each task in all processes together: each runs the whole clock, and the gradients of its own workers."""

    processes = 0

    def __init__(self, ranks: Ranks):
        self.ranks = ranks

    def start(self, task: Task, resources: Resources, progress: Progress) -> Future[Outcome]:
        if task.with_gradients and task.arm.workers > 1:
            for rank in range(1, self.ranks.slots):
                self.ranks.send(f"to/{rank}", Order.of(task))
            if refusal := next(filter(None, self.ranks.group.all(None)), None):
                raise InputError(refusal)
            resources = resources._replace(threads=1, exchange=self.ranks.group)
        return super().start(task, resources, progress)


def _take_part(order: Order, group: ProcessGroup) -> None:
    """Run this process's part of a task, unless one of the processes refuses it. Rank 0 records and reports."""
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
    """The connection between torchrun's processes; see `gossim.execute.divided.RowExchange`.

    It uses gloo, so rows on a GPU are copied to the CPU first. A process that waits for longer than torch's time limit,
    half an hour, fails.
    """

    def __init__(self, store: dist.Store, rank: int, ranks: int):
        self.rank, self.ranks = rank, ranks
        self._under_way: list[tuple[dist.Work, torch.Tensor]] = []
        dist.init_process_group("gloo", store=dist.PrefixStore("gossim/rows", store), rank=rank, world_size=ranks)

    def send(self, rank: int, rows: torch.Tensor) -> None:
        """Send rows to another process, without waiting until it receives them. The rows must not change afterwards."""
        with _connected():
            rows = rows.cpu().contiguous()
            work = dist.isend(rows, rank)
        assert work is not None
        self._under_way.append((work, rows))

    def receive(self, rank: int, rows: torch.Tensor) -> None:
        """Wait for rows of another process, and write them into `rows`. They arrive in the order of sending."""
        room = rows if rows.device.type == "cpu" else torch.empty_like(rows, device="cpu")
        with _connected():
            dist.recv(room, rank)
        if room is not rows:
            rows.copy_(room)

    def all(self, mine: Any) -> list[Any]:
        """Exchange one object per process. Returns the objects of all processes, in the order of their ranks."""
        given = [None] * self.ranks
        with _connected():
            for work, _ in self._under_way:
                work.wait()
            self._under_way = []
            dist.all_gather_object(given, mine)
        return given


@contextmanager
def _connected() -> Iterator[None]:
    """Raise ProcessLost if the connection to another process fails."""
    try:
        yield
    except RuntimeError as error:  # the base class of torch.distributed's errors
        raise ProcessLost(f"torchrun's other processes are gone: {error_line(error)}") from None
