"""The process of a worker or a server: it holds their vectors, and does what the controller says."""

from __future__ import annotations

import gc
import os
import socket
import sys
import threading
import time
from collections.abc import Callable, Hashable, Sequence
from queue import SimpleQueue
from typing import Any

import torch
import torch.distributed as dist

from ..errors import error_line, located_error
from ..execute.functions import apply
from ..problems.problem import Problem
from .allreduce import Sums
from .plain import decoded, filling, packed, raw, unpacked
from .stepper import Stepper
from .vectors import Vectors
from .wire import SWITCH_S, Heard, RendezvousInfo, Wire, start_thread


class Member:
    """Joins the other processes of a task. Commands are lists: a key of `commands`, and its arguments."""

    def __init__(self, node: int, workers: int, problem: Problem | None, meeting: RendezvousInfo, store: dist.Store):
        self.node, self.controller, self.patience_s = node, meeting.nodes, meeting.patience_s
        self.vectors = Vectors(problem.initial() if problem else torch.zeros(1))
        self.surplus_bytes, self.heard_s = 0, time.monotonic()
        self.reports = SimpleQueue[tuple[Any, ...]]()
        control, data = (meeting.group(store, name, node, meeting.nodes + 1) for name in ("control", "data"))
        group = self._group_of_workers(workers, meeting, store) if node < workers else None
        self.sums = Sums(
            node, self.vectors, group, lambda peer, key, vector, size: self._post(peer, [key], [vector], size)
        )
        self.stepper = Stepper(node, problem, self.vectors, self.sums, self.report)
        self.commands: dict[str, Callable[..., None]] = {
            "gradient": self.stepper.gradient,
            "work": self.stepper.work,
            "combine": self._combine,
            "apply": self._apply,
            "free": self.vectors.free,
            "send": self._send,
            "sum": self.sums.add,
            "expect": self._expect,
            "snapshot": self._snapshot,
            "ping": lambda sent_s: self.report("pong", sent_s, time.monotonic(), self.surplus_bytes),
        }
        with self.vectors.lock:  # no message is read before both are there
            self.data = Wire(data, {*range(meeting.nodes + 1)} - {node}, self._guarded(self._received))
            self.control = Wire(control, [self.controller], self._guarded(self._obey))

    def _group_of_workers(self, workers: int, meeting: RendezvousInfo, store: dist.Store) -> Any:
        """Join the group for all-reduces: nccl if each worker has a GPU to itself, or else gloo."""
        device = self.vectors.like.device
        if device.type == "cuda" and dist.is_nccl_available():
            store.set(f"gpu/{self.node}", f"{socket.gethostname()} {torch.cuda.get_device_properties(device).uuid}")
            if len({store.get(f"gpu/{worker}") for worker in range(workers)}) == workers:
                dist.init_process_group(
                    "nccl", store=dist.PrefixStore("sums", store), rank=self.node, world_size=workers
                )
                dist.all_reduce(torch.zeros(1, device=device))  # the first one connects
                return dist.group.WORLD
        return meeting.group(store, "sums", self.node, workers)

    def run(self) -> None:
        """Work until the controller is gone, and then end this process."""
        sys.setswitchinterval(SWITCH_S)
        gc.freeze()
        threading.excepthook = lambda raised: self.report("failed", error_line(raised.exc_value or Exception()))
        start_thread(self._end_when_alone)
        start_thread(self._send_reports)
        try:
            self.stepper.run()
        except Exception as error:  # a user's network may raise anything
            self.report("failed", located_error(error))
            threading.Event().wait()

    def report(self, *report: Any) -> None:
        """Leave a report to another thread, so that the next gradient need not wait for it."""
        self.reports.put(report)

    def _send_reports(self) -> None:
        while True:
            self.control.send(self.controller, self.reports.get())

    def _end_when_alone(self) -> None:
        self.heard_s = time.monotonic()
        while time.monotonic() < self.heard_s + 2 * self.patience_s:
            time.sleep(0.5)
        os._exit(0)

    def _guarded(self, act: Heard) -> Heard:
        def guarded(peer: int, head: Any, payload: list[memoryview]) -> None:
            if head is None and peer == self.controller:
                os._exit(0)
            try:
                with self.vectors.lock:
                    return None if head is None else act(peer, head, payload)
            except Exception as error:  # the wire would take torch's errors for a broken connection
                self.report("failed", error_line(error))

        return guarded

    def _obey(self, _: int, commands: list[Any], payload: list[memoryview]) -> None:
        self.heard_s = time.monotonic()
        for name, *arguments in commands:
            self.commands[name](*arguments)

    def _combine(self, shares: list[float], out: int, read: list[int]) -> None:
        self.vectors.when(read, lambda *each: self.vectors.put(out, self.vectors.combined(shares, *each)))

    def _apply(self, function: Any, out: int, read: list[int]) -> None:
        self.vectors.when(
            read, lambda *each: self.vectors.put(out, apply([decoded(function)], *[v[None] for v in each])[0])
        )

    def _snapshot(self, key: int, slot: int) -> None:
        self.vectors.when([key], lambda vector: self.data.send(self.controller, slot, raw(vector)))

    def _expect(self, key: int, ticket: int) -> None:
        begun_s = self.heard_s
        self.vectors.when(
            [key], lambda _: self.report("ended", ticket, *self.sums.spans.pop(key, (begun_s, time.monotonic())))
        )

    def _send(self, peer: int, read: list[int], keys: list[int], size_bytes: int, ticket: int | None) -> None:
        self.vectors.when(read, lambda *each: self._post(peer, keys, each, size_bytes, ticket))

    def _post(
        self,
        peer: int,
        keys: Sequence[Hashable],
        vectors: Sequence[torch.Tensor],
        size_bytes: int,
        ticket: int | None = None,
    ) -> None:
        """Send vectors, filled up to the size that the tables count."""
        begun_s = time.monotonic()
        if peer == self.node:
            return self._arrived(dict(zip(keys, vectors, strict=True)), ticket, begun_s)
        parts = [packed(vector, size_bytes // len(vectors)) for vector in vectors]
        surplus = sum(len(data) for _, data in parts) - size_bytes
        self.surplus_bytes += max(0, surplus)
        head = [keys, [layout for layout, _ in parts], ticket, begun_s]
        self.data.send(peer, head, *[data for _, data in parts], filling(max(0, -surplus)))

    def _received(self, _: int, head: Any, payload: list[memoryview]) -> None:
        keys, layouts, ticket, begun_s = head
        vectors = [unpacked(*each, self.vectors.like) for each in zip(layouts, payload[:-1], strict=True)]
        self._arrived(dict(zip(keys, vectors, strict=True)), ticket, begun_s)

    def _arrived(self, vectors: dict[Hashable, torch.Tensor], ticket: int | None, begun_s: float) -> None:
        if ticket is not None:
            self.stepper.has_news = True
            self.report("ended", ticket, begun_s, time.monotonic())
        for key, vector in vectors.items():
            self.vectors.put(key, vector)
