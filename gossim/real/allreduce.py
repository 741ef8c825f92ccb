"""One process's part of all-reduces."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from queue import SimpleQueue
from typing import Any

import torch

from .vectors import Vectors
from .wire import FOREVER, start_thread


class Sums:
    """Adds up a vector of each member, in one of three ways.

    - `backend`: by the all-reduce of gloo or nccl, in the `group` of all workers.
    - `ahead`: the same, but the worker has begun it without a command, by `add_ahead`.
    - `direct`: among any members. Each adds up every p-th number and sends the result to all: the bytes of a ring.

    `post(peer, key, vector, size_bytes)` puts a vector into another process. `spans` has the start and the end of each
    sum of the backend.
    """

    def __init__(self, node: int, vectors: Vectors, group: Any, post: Callable[[int, str, torch.Tensor, int], None]):
        self.node, self.vectors, self.group, self.post = node, vectors, group, post
        self.spans: dict[int, tuple[float, float]] = {}
        self._filled = torch.empty(0)  # for a vector that is smaller than `message_bytes`
        self._asked, self._done = SimpleQueue[Any](), SimpleQueue[Any]()
        start_thread(self._in_order)

    def add(self, how: str, out: int, terms: Sequence[Any], members: Sequence[int], size_bytes: int) -> None:
        shares, read, own = [share for share, _ in terms], [key for _, key in terms], SimpleQueue[torch.Tensor]()
        if how == "ahead":
            self._asked.put((out, self._done.get))
        elif how == "backend":
            self.vectors.when(read, lambda *each: own.put(self.vectors.combined(shares, *each)))
            self._asked.put((out, lambda: self._by_backend(own.get(), size_bytes)))
        else:
            self.vectors.when(
                read, lambda *each: self._direct(out, self.vectors.combined(shares, *each), members, size_bytes)
            )

    def add_ahead(self, own: torch.Tensor, size_bytes: int) -> torch.Tensor:
        self._done.put(done := self._by_backend(own, size_bytes))
        return done[0]

    def _in_order(self) -> None:
        while True:
            out, result = self._asked.get()
            total, self.spans[out] = result()
            self.vectors.put(out, total)

    def _by_backend(self, own: torch.Tensor, size_bytes: int) -> tuple[torch.Tensor, tuple[float, float]]:
        more = size_bytes // own.itemsize - len(own)
        if more > 0:
            self._filled = self._filled if len(self._filled) == len(own) + more else own.new_zeros(len(own) + more)
            self._filled[: len(own)] = own
        whole = self._filled if more > 0 else own
        options, begun_s = torch.distributed.AllreduceOptions(), time.monotonic()
        options.timeout = FOREVER
        try:
            self.group.allreduce([whole], options).wait()
        except RuntimeError:
            time.sleep(2)  # if another process has ended, the controller names that one
            raise
        if whole.is_cuda:
            torch.cuda.synchronize(whole.device)
        return whole[: len(own)].clone() if more > 0 else whole, (begun_s, time.monotonic())

    def _direct(self, out: int, own: torch.Tensor, members: Sequence[int], size_bytes: int) -> None:
        count, mine = len(members), members.index(self.node)
        parts, totals = ([f"{out} {stage} {place}" for place in range(count)] for stage in ("part", "total"))

        def add_up(*each: torch.Tensor) -> None:
            total = torch.stack(each).sum(dim=0)
            for member in members:
                self.post(member, totals[mine], total, -(-size_bytes // count))

        def join(*each: torch.Tensor) -> None:
            whole = torch.empty_like(own)
            for place, total in enumerate(each):
                whole[place::count] = total
            self.vectors.put(out, whole)

        for place, member in enumerate(members):
            self.post(member, parts[mine], own[place::count], -(-size_bytes // count))
        self.vectors.when(parts, add_up)
        self.vectors.when(totals, join)
        self.vectors.free(parts + totals)
