"""Compare the formula of gloo's all-reduce with the bytes and times of real processes on links of limited rate.

`unshare --net python -m benchmarks.validation.gloo` measures them again, as root on Linux, in two minutes.
"""

from __future__ import annotations

import json
import multiprocessing
import os
import socket
import struct
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from ctypes import CDLL
from functools import partial
from importlib.metadata import version
from statistics import median

from gossim.cluster.collectives.base import Link
from gossim.cluster.collectives.presets import Gloo

from .recorded import DATA
from .row import Row

STORED = DATA / "gloo_measured.json"
BITS_PER_S, PAYLOAD = 200_000_000, 1448 / 1514
"""The rate at which each process sends, and the share of an Ethernet frame that is payload."""

REPEATS = 3
CLONE_NEWNET = 0x40000000


def rows() -> Iterator[Row]:
    """Yield the stored measurements beside the formula, of which nothing is fitted."""
    for workers, size_bytes, each_bytes, seconds in json.loads(STORED.read_text())["rows"]:
        formula_s, _, all_bytes = Gloo().cost(workers, size_bytes, Link(0.0, 8 / BITS_PER_S / PAYLOAD, 0.0))[:3]
        case = f"M = {workers}, {size_bytes / 1e6:g} MB"
        yield Row("all-reduces of gloo", case, "MB per worker", each_bytes / 1e6, all_bytes / workers / 1e6, 0.01)
        yield Row("all-reduces of gloo", case, "allreduce_s", seconds, formula_s, 0.1)


def measured(workers: int, sizes: Sequence[int], limited: bool = False) -> list[tuple[float, float]]:
    """Return for each size the bytes that worker 0 receives in an all-reduce, and its median seconds."""
    context = multiprocessing.get_context("spawn")
    with tempfile.TemporaryDirectory() as folder, ProcessPoolExecutor(workers, context) as pool:
        first, *_ = pool.map(partial(_worker, workers, sizes, limited, folder), range(workers))
    return first


def _worker(workers: int, sizes: Sequence[int], limited: bool, folder: str, rank: int) -> list[tuple[float, float]]:
    os.environ["GLOO_SOCKET_IFNAME"] = _own_link(rank) if limited else "lo"
    import torch
    import torch.distributed as dist

    dist.init_process_group("gloo", f"file://{folder}/store", rank=rank, world_size=workers)
    found = []
    for size in sizes:
        vector, seconds, before = torch.zeros(size // 4), [], _received_bytes()
        for _ in range(REPEATS):
            dist.barrier()
            begun_s = time.perf_counter()
            dist.all_reduce(vector)
            dist.barrier()
            seconds.append(time.perf_counter() - begun_s)
        found.append(((_received_bytes() - before) / REPEATS, median(seconds)))
    dist.barrier()  # a connection that a peer has closed would be missing from the count
    dist.destroy_process_group()
    return found


def _received_bytes() -> int:
    """Return the payload that the TCP connections of this process have received: Linux's `tcpi_bytes_received`."""
    total = 0
    for number in os.listdir("/proc/self/fd"):
        with suppress(OSError):
            if os.readlink(f"/proc/self/fd/{number}").startswith("socket:"):
                with socket.socket(fileno=os.dup(int(number))) as own:
                    total += struct.unpack_from("Q", own.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 136), 128)[0]
    return total


def _own_link(rank: int) -> str:
    """Move this process into a network namespace with one link to its parent's switch. Return the link's name."""
    if CDLL(None).unshare(CLONE_NEWNET):
        raise PermissionError("a network namespace needs root")
    parent, port = os.getppid(), f"port{os.getpid()}"
    _run(
        f"ip link add name own type veth peer name {port} netns {parent}",
        f"nsenter --target {parent} --net ip link set {port} master switch up",
        f"ip address add 192.0.2.{rank + 1}/24 dev own",
        "ip link set own addrgenmode none",
        "ip link set own up",
        f"tc qdisc add dev own root tbf rate {BITS_PER_S} burst 32k latency 1s",
    )
    return "own"


def _run(*commands: str) -> None:
    for command in commands:
        subprocess.run(command.split(), check=True)


def main() -> None:
    _run("ip link add name switch type bridge", "ip link set switch up")
    sizes = (10**6, 10**7, 10**8)
    found = [
        [workers, size, round(each_bytes), round(seconds, 5)]
        for workers in (2, 3, 4)
        for size, (each_bytes, seconds) in zip(sizes, measured(workers, sizes, limited=True), strict=True)
    ]
    columns = ["workers", "size_bytes", "bytes_per_worker", "seconds"]
    STORED.write_text(json.dumps({"torch": version("torch"), "columns": columns, "rows": found}) + "\n")


if __name__ == "__main__":
    main()
