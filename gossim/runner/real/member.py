"""The process of one worker or server, which stores the node's vectors and executes the controller's commands."""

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

from ...base.errors import error_line, located_error
from ...numeric.functions import apply
from ...problems.problem import Problem
from .allreduce import AllReducer
from .plain import decoded, pack, padding, raw_bytes, unpack
from .stepper import Stepper
from .vectors import Vectors
from .wire import SWITCH_INTERVAL_S, MessageHandler, RendezvousInfo, Wire, start_thread


class Member:
    """One node of a real run. The constructor connects to the other processes of the task.

    A command is a list of a key of `commands` and its arguments. A command with a ticket is answered by a report that
    carries this ticket and the start and end times.
    """

    def __init__(self, node: int, workers: int, problem: Problem | None, rendezvous: RendezvousInfo, store: dist.Store):
        self.node = node
        self.controller = rendezvous.nodes
        self.patience_s = rendezvous.patience_s
        self.vectors = Vectors(problem.initial() if problem else torch.zeros(1))
        self.surplus_bytes = 0
        self.last_seen_s = time.monotonic()
        self.reports = SimpleQueue[tuple[Any, ...]]()
        control, data = (rendezvous.group(store, name, node, rendezvous.nodes + 1) for name in ("control", "data"))
        group = self._worker_group(workers, rendezvous, store) if node < workers else None
        self.reducer = AllReducer(
            node, self.vectors, group, lambda peer, key, vector, size: self._post(peer, [key], [vector], size)
        )
        self.stepper = Stepper(node, problem, self.vectors, self.reducer, self.report)
        self.commands: dict[str, Callable[..., None]] = {
            "gradient": self.stepper.gradient,
            "work": self.stepper.work,
            "combine": self._combine,
            "apply": self._apply,
            "free": self.vectors.free,
            "send": self._send,
            "sum": self.reducer.add,
            "expect": self._expect,
            "snapshot": self._snapshot,
            "ping": lambda sent_s: self.report("pong", sent_s, time.monotonic(), self.surplus_bytes),
        }
        with self.vectors.lock:  # no message is handled until both wires exist
            self.data = Wire(data, {*range(rendezvous.nodes + 1)} - {node}, self._guarded(self._received))
            self.control = Wire(control, [self.controller], self._guarded(self._execute))

    def _worker_group(self, workers: int, rendezvous: RendezvousInfo, store: dist.Store) -> Any:
        """Join the process group for all-reduces: nccl if each worker has a dedicated GPU, otherwise gloo."""
        device = self.vectors.like.device
        if device.type == "cuda" and dist.is_nccl_available():
            store.set(f"gpu/{self.node}", f"{socket.gethostname()} {torch.cuda.get_device_properties(device).uuid}")
            if len({store.get(f"gpu/{worker}") for worker in range(workers)}) == workers:
                dist.init_process_group(
                    "nccl", store=dist.PrefixStore("sums", store), rank=self.node, world_size=workers
                )
                dist.all_reduce(torch.zeros(1, device=device))  # the first call opens the connections
                return dist.group.WORLD
        return rendezvous.group(store, "sums", self.node, workers)

    def run(self) -> None:
        """Execute commands until the controller disconnects or falls silent, then exit the process."""
        sys.setswitchinterval(SWITCH_INTERVAL_S)
        gc.freeze()
        threading.excepthook = lambda raised: self.report("failed", error_line(raised.exc_value or Exception()))
        start_thread(self._exit_if_orphaned)
        start_thread(self._send_reports)
        try:
            self.stepper.run()
        except Exception as error:  # a user's model may raise anything
            self.report("failed", located_error(error))
            threading.Event().wait()

    def report(self, *report: Any) -> None:
        """Queue a report for the sender thread, so that it does not delay the next gradient."""
        self.reports.put(report)

    def _send_reports(self) -> None:
        while True:
            self.control.send(self.controller, self.reports.get())

    def _exit_if_orphaned(self) -> None:
        self.last_seen_s = time.monotonic()
        while time.monotonic() < self.last_seen_s + 2 * self.patience_s:
            time.sleep(0.5)
        os._exit(0)

    def _guarded(self, callback: MessageHandler) -> MessageHandler:
        def guarded(peer: int, header: Any, payload: list[memoryview]) -> None:
            if header is None and peer == self.controller:
                os._exit(0)
            try:
                with self.vectors.lock:
                    return None if header is None else callback(peer, header, payload)
            except Exception as error:  # Wire would mistake a torch error for a broken connection
                self.report("failed", error_line(error))

        return guarded

    def _execute(self, _: int, commands: list[Any], payload: list[memoryview]) -> None:
        self.last_seen_s = time.monotonic()
        for name, *arguments in commands:
            self.commands[name](*arguments)

    def _combine(self, shares: list[float], out: int, input_keys: list[int]) -> None:
        self.vectors.when_ready(
            input_keys, lambda *vectors: self.vectors.put(out, self.vectors.combined(shares, *vectors))
        )

    def _apply(self, function: Any, out: int, input_keys: list[int]) -> None:
        self.vectors.when_ready(
            input_keys,
            lambda *vectors: self.vectors.put(out, apply([decoded(function)], *[v[None] for v in vectors])[0]),
        )

    def _snapshot(self, key: int, slot: int) -> None:
        self.vectors.when_ready([key], lambda vector: self.data.send(self.controller, slot, raw_bytes(vector)))

    def _expect(self, key: int, ticket: int) -> None:
        """Report `ticket` once the result of an all-reduce, the vector `key`, is available."""
        start_s = self.last_seen_s
        self.vectors.when_ready(
            [key], lambda _: self.report("ended", ticket, *self.reducer.spans.pop(key, (start_s, time.monotonic())))
        )

    def _send(self, peer: int, input_keys: list[int], keys: list[int], size_bytes: int, ticket: int | None) -> None:
        self.vectors.when_ready(input_keys, lambda *vectors: self._post(peer, keys, vectors, size_bytes, ticket))

    def _post(
        self,
        peer: int,
        keys: Sequence[Hashable],
        vectors: Sequence[torch.Tensor],
        size_bytes: int,
        ticket: int | None = None,
    ) -> None:
        """Send vectors to a peer, padded to the message size that the tables count."""
        start_s = time.monotonic()
        if peer == self.node:
            return self._arrived(dict(zip(keys, vectors, strict=True)), ticket, start_s)
        parts = [pack(vector, size_bytes // len(vectors)) for vector in vectors]
        surplus = sum(len(data) for _, data in parts) - size_bytes
        self.surplus_bytes += max(0, surplus)
        header = [keys, [layout for layout, _ in parts], ticket, start_s]
        self.data.send(peer, header, *[data for _, data in parts], padding(max(0, -surplus)))

    def _received(self, _: int, header: Any, payload: list[memoryview]) -> None:
        keys, layouts, ticket, start_s = header
        vectors = [unpack(*part, self.vectors.like) for part in zip(layouts, payload[:-1], strict=True)]
        self._arrived(dict(zip(keys, vectors, strict=True)), ticket, start_s)

    def _arrived(self, vectors: dict[Hashable, torch.Tensor], ticket: int | None, start_s: float) -> None:
        if ticket is not None:
            self.stepper.has_message = True
            self.report("ended", ticket, start_s, time.monotonic())
        for key, vector in vectors.items():
            self.vectors.put(key, vector)
