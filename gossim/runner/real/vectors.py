"""The vectors of one process, by key. Each is written once, and callbacks run as soon as their inputs exist."""

from __future__ import annotations

import threading
from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Iterable, Sequence
from functools import partial
from typing import Any

import torch


class Cell:
    """A slot for one vector, with the callbacks `waiting` for it. It `is_free` once no future command will read it."""

    def __init__(self) -> None:
        self.vector: torch.Tensor | None = None
        self.waiting: list[Callable[[], None]] = []
        self.is_free = False


class Vectors:
    """A thread-safe store of write-once vectors. The vector with key 0 is `initial`."""

    def __init__(self, initial: torch.Tensor):
        self.like = initial
        self.lock = threading.RLock()
        self.cells: dict[Hashable, Cell] = defaultdict(Cell)
        self._ready_callbacks: deque[Callable[[], None]] = deque()
        self.put(0, initial)

    def put(self, key: Hashable, vector: torch.Tensor) -> None:
        with self.lock:
            cell = self.cells[key]
            is_nested = bool(self._ready_callbacks)
            cell.vector = vector
            self._ready_callbacks += cell.waiting
            cell.waiting = []
            if cell.is_free:
                del self.cells[key]
            while self._ready_callbacks and not is_nested:  # iterate: a chain may exceed the recursion limit
                self._ready_callbacks[0]()
                self._ready_callbacks.popleft()

    def when_ready(self, keys: Sequence[Hashable], callback: Callable[..., Any]) -> None:
        """Call `callback` with these vectors as soon as all of them are available."""
        with self.lock:
            self._when_ready([self.cells[key] for key in keys], callback)

    def _when_ready(self, cells: list[Cell], callback: Callable[..., Any]) -> None:
        missing = {cell for cell in cells if cell.vector is None}

        def on_ready(cell: Cell | None) -> None:
            missing.discard(cell)
            if not missing:
                callback(*[source.vector for source in cells])

        for cell in missing:
            cell.waiting.append(partial(on_ready, cell))
        on_ready(None)

    def free(self, keys: Iterable[Hashable]) -> None:
        with self.lock:
            for key in keys:
                self.cells[key].is_free = True
                if self.cells[key].vector is not None:
                    del self.cells[key]

    def is_needed(self, key: Hashable) -> bool:
        """Return whether a waiting callback or a future command may read this vector."""
        with self.lock:
            return not self.cells[key].is_free or bool(self.cells[key].waiting)

    def combined(self, shares: Sequence[float], *vectors: torch.Tensor) -> torch.Tensor:
        """Return Σ share · vector, with the same rounding as the reference executor."""
        total = shares[0] * vectors[0] if vectors else torch.zeros_like(self.like)
        for share, vector in zip(shares[1:], vectors[1:], strict=True):
            total += share * vector
        return total
