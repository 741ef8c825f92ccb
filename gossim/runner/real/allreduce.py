"""One process's part in an all-reduce."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from queue import SimpleQueue
from typing import Any

import torch

from .vectors import Vectors
from .wire import FOREVER, start_thread


class AllReducer:
    """Sum one vector from each member, by one of three methods.

    - `backend`: the all-reduce of gloo or nccl, among all workers.
    - `ahead`: the same, but the worker has already started it with `add_speculatively`.
    - `direct`: reduce-scatter and all-gather among any p members. Each sums every p-th element and sends the result to
      all, which transfers as many bytes as a ring.

    Attributes:
        group: The process group of all workers.
        post: `post(peer, key, vector, size_bytes)` sends a vector to another process.
        spans: The start and end time of each backend all-reduce, by the key of its result.
    """

    def __init__(self, node: int, vectors: Vectors, group: Any, post: Callable[[int, str, torch.Tensor, int], None]):
        self.node = node
        self.vectors = vectors
        self.group = group
        self.post = post
        self.spans: dict[int, tuple[float, float]] = {}
        self._padded = torch.empty(0)  # for a vector that is smaller than `message_bytes`
        self._requests = SimpleQueue[Any]()
        self._done = SimpleQueue[Any]()
        start_thread(self._process_queue)

    def add(self, how: str, out: int, terms: Sequence[Any], members: Sequence[int], size_bytes: int) -> None:
        """Contribute Σ share · vector over `terms`, which are (share, key) pairs, and store the total as `out`."""
        shares = [share for share, _ in terms]
        input_keys = [key for _, key in terms]
        local = SimpleQueue[torch.Tensor]()
        if how == "ahead":
            self._requests.put((out, self._done.get))
        elif how == "backend":
            self.vectors.when_ready(input_keys, lambda *vectors: local.put(self.vectors.combined(shares, *vectors)))
            self._requests.put((out, lambda: self._by_backend(local.get(), size_bytes)))
        else:
            self.vectors.when_ready(
                input_keys,
                lambda *vectors: self._direct(out, self.vectors.combined(shares, *vectors), members, size_bytes),
            )

    def add_speculatively(self, local: torch.Tensor, size_bytes: int) -> torch.Tensor:
        """Run a backend all-reduce before its command arrives, and return the total."""
        done = self._by_backend(local, size_bytes)
        self._done.put(done)
        return done[0]

    def _process_queue(self) -> None:
        while True:
            out, result = self._requests.get()
            total, self.spans[out] = result()
            self.vectors.put(out, total)

    def _by_backend(self, local: torch.Tensor, size_bytes: int) -> tuple[torch.Tensor, tuple[float, float]]:
        padding = size_bytes // local.itemsize - len(local)
        if padding > 0:
            self._padded = (
                self._padded if len(self._padded) == len(local) + padding else local.new_zeros(len(local) + padding)
            )
            self._padded[: len(local)] = local
        buffer = self._padded if padding > 0 else local
        options = torch.distributed.AllreduceOptions()
        start_s = time.monotonic()
        options.timeout = FOREVER
        try:
            self.group.allreduce([buffer], options).wait()
        except RuntimeError:
            time.sleep(2)  # if a peer has died, let the controller report that cause first
            raise
        if buffer.is_cuda:
            torch.cuda.synchronize(buffer.device)
        return buffer[: len(local)].clone() if padding > 0 else buffer, (start_s, time.monotonic())

    def _direct(self, out: int, local: torch.Tensor, members: Sequence[int], size_bytes: int) -> None:
        count = len(members)
        position = members.index(self.node)
        parts, totals = ([f"{out} {stage} {index}" for index in range(count)] for stage in ("part", "total"))

        def add_up(*vectors: torch.Tensor) -> None:
            total = torch.stack(vectors).sum(dim=0)
            for member in members:
                self.post(member, totals[position], total, -(-size_bytes // count))

        def join(*vectors: torch.Tensor) -> None:
            buffer = torch.empty_like(local)
            for index, total in enumerate(vectors):
                buffer[index::count] = total
            self.vectors.put(out, buffer)

        for index, member in enumerate(members):
            self.post(member, parts[position], local[index::count], -(-size_bytes // count))
        self.vectors.when_ready(parts, add_up)
        self.vectors.when_ready(totals, join)
        self.vectors.free(parts + totals)
