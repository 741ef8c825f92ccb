"""Messages within one of torch's process groups: a head in JSON, and bytes. Sending never waits."""

from __future__ import annotations

import json
import os
import platform
import socket
import struct
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import timedelta
from itertools import accumulate, pairwise
from queue import SimpleQueue
from typing import Any, NamedTuple

import torch
import torch.distributed as dist

from ..errors import InputError
from .plain import to_json

ROOM_BYTES, ROOMS = 2**20, 4
"""gloo sends only what the receiver has room for. Messages up to this size find it at once. Of a larger one, the sizes
go first, and the parts then travel without a copy.
"""

SHORT, LONG, NOTHING = range(3)
"""The tags of messages."""

Heard = Callable[[int, Any, list[memoryview]], None]

FOREVER = timedelta(days=20)
"""When gloo gives up on one peer, it closes all connections. So only the controller decides who is lost."""

SWITCH_S = 2e-4
"""How long a thread may keep Python from one that has received a message."""


def require_tcp_transport() -> None:
    """Raise InputError unless gloo uses its tcp transport, which exists only on Linux.

    `Wire` receives messages into larger buffers, and needs a pending receive to fail when its connection closes. The uv
    transport of macOS and Windows reads until the buffer is full, and does not wake receivers when it closes.
    """
    if platform.system() != "Linux":
        raise InputError("--real: needs Linux (gloo's tcp transport); use WSL 2 or a container")


class RendezvousInfo(NamedTuple):
    """Where the processes of one task find each other. The controller's number follows those of the `nodes`.

    Attributes:
        store: The path of a file if all are on this machine, or else HOST:PORT of torch's store.
        prefix: That of the task's keys.
        patience_s: How long a process may be silent.
    """

    store: str
    prefix: str
    nodes: int
    patience_s: float

    def open_store(self) -> dist.Store:
        if os.path.isabs(self.store):
            return dist.PrefixStore(self.prefix, dist.FileStore(self.store, -1))
        host, _, port = self.store.rpartition(":")
        return dist.PrefixStore(self.prefix, dist.TCPStore(host, int(port), timeout=timedelta(seconds=self.patience_s)))

    def group(self, store: dist.Store, name: str, rank: int, size: int) -> Any:
        """Join a group. On one machine it listens on the loopback address, or else where the store is reached."""
        gloo: Any = dist.ProcessGroupGloo
        if os.path.isabs(self.store):
            device = gloo.create_device(hostname="127.0.0.1")
        elif interface := os.environ.get("GLOO_SOCKET_IFNAME"):
            device = gloo.create_device(interface=interface.partition(",")[0])
        else:
            with socket.create_connection(self.store.rpartition(":")[::2], self.patience_s) as route:
                device = gloo.create_device(hostname=route.getsockname()[0])
        options = gloo._Options()
        options._devices, options._threads = [device], 1
        options._timeout = timedelta(seconds=max(30, self.patience_s))
        return gloo(dist.PrefixStore(name, store), rank, size, options)


def start_thread(act: Callable[..., Any], *arguments: Any) -> threading.Thread:
    thread = threading.Thread(target=act, args=arguments, daemon=True)
    thread.start()
    return thread


class Wire:
    """Calls `heard(peer, head, parts)` with each message, in a thread for each peer. The last head is None."""

    def __init__(self, group: Any, peers: Iterable[int], heard: Heard):
        self.group, self.heard, self.lock = group, heard, threading.Lock()
        self.under_way = {peer: SimpleQueue[Any]() for peer in peers}
        self.threads = [start_thread(act, peer) for peer in self.under_way for act in (self._receive, self._release)]

    def send(self, peer: int, head: Any, *payload: memoryview) -> None:
        """Send a message, which must not change afterwards. If the connection is broken, `heard` says so."""
        parts = [memoryview(bytearray(to_json(head), "ascii")), *payload]
        sizes = struct.pack(f"<{1 + len(parts)}Q", len(parts), *map(len, parts))
        fits = len(sizes) + sum(map(len, parts)) <= ROOM_BYTES
        first = memoryview(bytearray().join([sizes, *parts * fits]))
        with self.lock, suppress(RuntimeError):
            for tag, data in [(SHORT, first), *[(LONG, part) for part in parts if part and not fits]]:
                self.under_way[peer].put(self.group.send([torch.frombuffer(data, dtype=torch.uint8)], peer, tag))

    def close(self) -> None:
        """End all threads. The only way to wake one that waits in gloo is a timeout."""
        for peer, sent in self.under_way.items():
            sent.put(None)
            with suppress(RuntimeError):
                self.group.recv([torch.empty(1)], peer, NOTHING).wait(timedelta(milliseconds=1))
        for thread in self.threads:
            thread.join(1)
        if not any(thread.is_alive() for thread in self.threads):
            self.under_way, self.group = {}, None  # which closes its sockets

    def _release(self, peer: int) -> None:
        """Hold what is sent until it has left."""
        while (work := self.under_way[peer].get()) is not None:
            with suppress(RuntimeError):
                work.wait(FOREVER)
            if self.under_way[peer].empty():
                time.sleep(0.1)  # waking for each message would take time from the others

    def _receive(self, peer: int) -> None:
        rooms = [torch.empty(ROOM_BYTES, dtype=torch.uint8) for _ in range(ROOMS)]
        with suppress(RuntimeError):
            posted = deque((self.group.recv([room], peer, SHORT), room, room.numpy().data) for room in rooms)
            while True:
                work, room, first = posted.popleft()
                work.wait(FOREVER)
                text, *payload = self._parts(peer, first)
                self.heard(peer, json.loads(bytes(text)), payload)
                posted.append((self.group.recv([room], peer, SHORT), room, first))
        self.heard(peer, None, [])

    def _parts(self, peer: int, first: memoryview) -> list[memoryview]:
        (count,) = struct.unpack_from("<Q", first)
        sizes = struct.unpack_from(f"<{count}Q", first, 8)
        if (ends := list(accumulate(sizes, initial=8 + 8 * count)))[-1] <= ROOM_BYTES:
            return [memoryview(bytearray(first[start:end])) for start, end in pairwise(ends)]
        rooms = [torch.empty(size, dtype=torch.uint8) for size in sizes]
        for work in [self.group.recv([room], peer, LONG) for room in rooms if len(room)]:
            work.wait(FOREVER)
        return [room.numpy().data for room in rooms]
