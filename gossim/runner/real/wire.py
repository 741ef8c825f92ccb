"""Non-blocking messages within a torch process group. A message is a JSON header and a payload of raw bytes."""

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

from ...base.errors import InputError
from .plain import to_json

BUFFER_BYTES = 2**20
BUFFERS = 4
"""The size and number of the receive buffers that are posted for each peer.

gloo sends only after the receiver has posted a buffer, so a message that fits one leaves immediately. For a larger
message, the sizes of its parts are sent first, and the parts follow without being copied.
"""

SHORT, LONG, WAKE_UP = range(3)
"""The gloo tags: for the posted buffers, for the parts of large messages, and for the timeout in `Wire.close`."""

MessageHandler = Callable[[int, Any, list[memoryview]], None]

FOREVER = timedelta(days=20)
"""The timeout for gloo. One timeout closes all its connections, so only the controller may declare a peer lost."""

SWITCH_INTERVAL_S = 2e-4
"""The thread switch interval: how long a thread may hold the GIL while another has received a message."""


def require_tcp_transport() -> None:
    """Raise InputError unless gloo uses its tcp transport, which exists only on Linux.

    `Wire` receives messages into larger buffers, and needs a pending receive to fail when its connection closes. The uv
    transport of macOS and Windows reads until the buffer is full, and does not wake receivers when it closes.
    """
    if platform.system() != "Linux":
        raise InputError("--real: needs Linux (gloo's tcp transport); use WSL 2 or a container")


class RendezvousInfo(NamedTuple):
    """The information with which the processes of one task connect.

    Attributes:
        store: The path of a file store if all processes are local, otherwise HOST:PORT of a TCP store.
        prefix: The prefix of this task's keys in the store.
        nodes: The number of members. It is also the controller's rank in the process groups.
        patience_s: How long a process may be silent before it counts as lost.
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
        """Join a gloo group, listening on loopback if all processes are local, or else on the route to the store."""
        gloo: Any = dist.ProcessGroupGloo
        if os.path.isabs(self.store):
            device = gloo.create_device(hostname="127.0.0.1")
        elif interface := os.environ.get("GLOO_SOCKET_IFNAME"):
            device = gloo.create_device(interface=interface.partition(",")[0])
        else:
            with socket.create_connection(self.store.rpartition(":")[::2], self.patience_s) as route:
                device = gloo.create_device(hostname=route.getsockname()[0])
        options = gloo._Options()
        options._devices = [device]
        options._threads = 1
        options._timeout = timedelta(seconds=max(30, self.patience_s))
        return gloo(dist.PrefixStore(name, store), rank, size, options)


def start_thread(callback: Callable[..., Any], *arguments: Any) -> threading.Thread:
    thread = threading.Thread(target=callback, args=arguments, daemon=True)
    thread.start()
    return thread


class Wire:
    """Exchange messages with `peers`.

    One thread per peer calls `on_message(peer, header, payload)` for each message, and a final time with the header
    None when the connection closes.
    """

    def __init__(self, group: Any, peers: Iterable[int], on_message: MessageHandler):
        self.group = group
        self.on_message = on_message
        self.lock = threading.Lock()
        self.in_flight = {peer: SimpleQueue[Any]() for peer in peers}
        self.threads = [
            start_thread(callback, peer) for peer in self.in_flight for callback in (self._receive, self._release)
        ]

    def send(self, peer: int, header: Any, *payload: memoryview) -> None:
        """Send a message, whose payload must not be modified afterwards. `on_message` reports a broken connection."""
        parts = [memoryview(bytearray(to_json(header), "ascii")), *payload]
        sizes = struct.pack(f"<{1 + len(parts)}Q", len(parts), *map(len, parts))
        fits = len(sizes) + sum(map(len, parts)) <= BUFFER_BYTES
        first = memoryview(bytearray().join([sizes, *parts * fits]))
        with self.lock, suppress(RuntimeError):
            for tag, data in [(SHORT, first), *[(LONG, part) for part in parts if part and not fits]]:
                self.in_flight[peer].put(self.group.send([torch.frombuffer(data, dtype=torch.uint8)], peer, tag))

    def close(self) -> None:
        """Stop all threads. A timeout is the only way to wake a thread that is blocked in gloo."""
        for peer, sent in self.in_flight.items():
            sent.put(None)
            with suppress(RuntimeError):
                self.group.recv([torch.empty(1)], peer, WAKE_UP).wait(timedelta(milliseconds=1))
        for thread in self.threads:
            thread.join(1)
        if not any(thread.is_alive() for thread in self.threads):
            self.in_flight, self.group = {}, None  # dropping the group closes its sockets

    def _release(self, peer: int) -> None:
        """Keep the buffers of outgoing messages alive until they have been sent."""
        while (work := self.in_flight[peer].get()) is not None:
            with suppress(RuntimeError):
                work.wait(FOREVER)
            if self.in_flight[peer].empty():
                time.sleep(0.1)  # waking for every message would slow down the other threads

    def _receive(self, peer: int) -> None:
        buffers = [torch.empty(BUFFER_BYTES, dtype=torch.uint8) for _ in range(BUFFERS)]
        with suppress(RuntimeError):
            posted = deque((self.group.recv([buffer], peer, SHORT), buffer, buffer.numpy().data) for buffer in buffers)
            while True:
                work, buffer, first = posted.popleft()
                work.wait(FOREVER)
                text, *payload = self._parts(peer, first)
                self.on_message(peer, json.loads(bytes(text)), payload)
                posted.append((self.group.recv([buffer], peer, SHORT), buffer, first))
        self.on_message(peer, None, [])

    def _parts(self, peer: int, first: memoryview) -> list[memoryview]:
        (count,) = struct.unpack_from("<Q", first)
        sizes = struct.unpack_from(f"<{count}Q", first, 8)
        ends = list(accumulate(sizes, initial=8 + 8 * count))
        if ends[-1] <= BUFFER_BYTES:
            return [memoryview(bytearray(first[start:end])) for start, end in pairwise(ends)]
        buffers = [torch.empty(size, dtype=torch.uint8) for size in sizes]
        for work in [self.group.recv([buffer], peer, LONG) for buffer in buffers if len(buffer)]:
            work.wait(FOREVER)
        return [buffer.numpy().data for buffer in buffers]
