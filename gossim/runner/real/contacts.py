"""The controller's connections to the members: reports, clock offsets and liveness."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Iterator
from queue import Empty, SimpleQueue
from typing import Any

import torch.distributed as dist

from .wire import RendezvousInfo, Wire

PINGS = 32
"""A member's clock offset is estimated from the fastest of this many recent pings."""


class Contacts:
    """Send commands to the members, and receive their reports and snapshots.

    Attributes:
        keep: Called with the slot and the bytes of each snapshot that arrives.
        owed: For each node, the slots of the snapshots that were requested but have not arrived.
        live: The nodes that have not been lost.
        offsets_s: For each node, the offset that converts its clock to the controller's.
        surplus_bytes: For each node, the bytes that it has sent beyond the sizes that the tables count.
    """

    def __init__(self, rendezvous: RendezvousInfo, store: dist.Store, keep: Callable[[int, memoryview], None]):
        nodes = range(rendezvous.nodes)
        self.patience_s = rendezvous.patience_s
        self.keep = keep
        control, data = (rendezvous.group(store, name, len(nodes), len(nodes) + 1) for name in ("control", "data"))
        self.inbox = SimpleQueue[tuple[int, Any]]()
        self.last_seen_s = [time.monotonic()] * len(nodes)
        self.offsets_s = [0.0] * len(nodes)
        self.pings = [deque[tuple[float, float]](maxlen=PINGS) for _ in nodes]
        self.surplus_bytes = [0] * len(nodes)
        self.owed = [set[int]() for _ in nodes]
        self.live = set(nodes)
        self.last_ping_s = time.monotonic()
        self.control = Wire(control, nodes, self._on_report)
        self.data = Wire(data, nodes, self._on_snapshot)

    def close(self) -> None:
        self.control.close()
        self.data.close()

    def send(self, node: int, commands: list[Any]) -> None:
        if commands and node in self.live:
            self.control.send(node, commands)

    def ping(self) -> None:
        """Ping every member, and report those that have not answered within the patience as lost."""
        before_s = self.last_ping_s
        self.last_ping_s = time.monotonic()
        if self.last_ping_s - before_s > self.patience_s / 2:  # this process was stalled and sent no pings
            self.last_seen_s = [self.last_ping_s] * len(self.last_seen_s)
        for node in self.live:
            now_s = time.monotonic()
            self.send(node, [["ping", now_s]])
            if now_s - self.last_seen_s[node] > self.patience_s:
                self.inbox.put((node, ["lost", f"has not answered for {self.patience_s:g} s"]))

    def reports(self, timeout_s: float) -> Iterator[tuple[int, Any]]:
        """Wait up to `timeout_s` for a report, then yield all queued reports as (node, report)."""
        while timeout_s > 0 or not self.inbox.empty():
            try:
                node, report = self.inbox.get(timeout=max(0, timeout_s))
                timeout_s = 0
            except Empty:
                return
            if node in self.live:
                yield node, report

    def _on_report(self, node: int, report: Any, _: list[memoryview]) -> None:
        self.last_seen_s[node] = now_s = time.monotonic()
        if report is None or report[0] != "pong":
            return self.inbox.put((node, report or ["lost", "has ended"]))
        _, sent_s, remote_s, self.surplus_bytes[node] = report
        is_same_clock = sent_s <= remote_s <= now_s
        self.pings[node].append((now_s - sent_s, 0.0 if is_same_clock else (sent_s + now_s) / 2 - remote_s))
        self.offsets_s[node] = min(self.pings[node])[1]

    def _on_snapshot(self, node: int, slot: int | None, payload: list[memoryview]) -> None:
        if slot is not None:
            self.keep(slot, payload[0])
            self.owed[node].discard(slot)
