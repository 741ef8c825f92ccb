"""The controller's connection with the members: their reports, their clocks, and who has fallen silent."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Iterator
from queue import Empty, SimpleQueue
from typing import Any

import torch.distributed as dist

from .wire import RendezvousInfo, Wire

PINGS = 32
"""Of this many last pings, the quickest gives the offset of a member's clock."""


class Contacts:
    """`keep` is called with the slot and the bytes of each snapshot. Those that are `owed` have not come yet."""

    def __init__(self, meeting: RendezvousInfo, store: dist.Store, keep: Callable[[int, memoryview], None]):
        nodes, self.patience_s, self.keep = range(meeting.nodes), meeting.patience_s, keep
        control, data = (meeting.group(store, name, len(nodes), len(nodes) + 1) for name in ("control", "data"))
        self.inbox = SimpleQueue[tuple[int, Any]]()
        self.heard_s, self.offsets_s = [time.monotonic()] * len(nodes), [0.0] * len(nodes)
        self.pings = [deque[tuple[float, float]](maxlen=PINGS) for _ in nodes]
        self.surplus_bytes, self.owed = [0] * len(nodes), [set[int]() for _ in nodes]
        self.live, self.pinged_s = set(nodes), time.monotonic()
        self.control, self.data = Wire(control, nodes, self._heard), Wire(data, nodes, self._kept)

    def close(self) -> None:
        self.control.close()
        self.data.close()

    def send(self, node: int, commands: list[Any]) -> None:
        if commands and node in self.live:
            self.control.send(node, commands)

    def ping(self) -> None:
        """Ask each member for the time, and report those that have not answered for too long."""
        before_s, self.pinged_s = self.pinged_s, time.monotonic()
        if self.pinged_s - before_s > self.patience_s / 2:  # this process stood still, and asked nobody
            self.heard_s = [self.pinged_s] * len(self.heard_s)
        for node in self.live:
            self.send(node, [["ping", now_s := time.monotonic()]])
            if now_s - self.heard_s[node] > self.patience_s:
                self.inbox.put((node, ["lost", f"has not answered for {self.patience_s:g} s"]))

    def reports(self, timeout_s: float) -> Iterator[tuple[int, Any]]:
        """Wait for a report, and yield it with all others that are there."""
        while timeout_s > 0 or not self.inbox.empty():
            try:
                (node, report), timeout_s = self.inbox.get(timeout=max(0, timeout_s)), 0
            except Empty:
                return
            if node in self.live:
                yield node, report

    def _heard(self, node: int, report: Any, _: list[memoryview]) -> None:
        self.heard_s[node] = now_s = time.monotonic()
        if report is None or report[0] != "pong":
            return self.inbox.put((node, report or ["lost", "has ended"]))
        _, sent_s, theirs_s, self.surplus_bytes[node] = report
        is_same_clock = sent_s <= theirs_s <= now_s
        self.pings[node].append((now_s - sent_s, 0.0 if is_same_clock else (sent_s + now_s) / 2 - theirs_s))
        self.offsets_s[node] = min(self.pings[node])[1]

    def _kept(self, node: int, slot: int | None, payload: list[memoryview]) -> None:
        if slot is not None:
            self.keep(slot, payload[0])
            self.owed[node].discard(slot)
