"""Read samples in the processes that a loader's `num_workers` asks for. This changes the speed, and no number."""

from __future__ import annotations

import math
import multiprocessing
import multiprocessing.util
import os
import pickle
import signal
import sys
from collections import OrderedDict
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import suppress
from functools import cache
from typing import Any, NamedTuple

from ...base.process.call_cache import at_end_of_call, call_cache, is_in_call, warn_once
from ...base.process.children import end_with_parent, forking_beside_threads, this_process
from ...base.process.pool import KillablePool

Request = tuple[int, int]
"""The index of a sample, and the seed of its random transforms."""

DESCRIPTORS = "/proc/self/fd"

AHEAD_BYTES = 2**28
"""The size beyond which the oldest samples that were read ahead are dropped."""


class Read(NamedTuple):
    """Some `samples`, the generators that reads have `used`, and the `seconds` that one sample took."""

    samples: list[Any]
    used: set[int]
    seconds: float


class Processes:
    """Divides reads among forked processes, which end with the current call.

    They are forked before any sample is read, as in a script, so that each opens its own files and connections.

    Args:
        count: The number of processes.
        reader_of: Creates the `Reader` of a split, by its name. Each process calls it for itself.
    """

    def __init__(self, count: int, reader_of: Callable[[str], Any]):
        self.count = count
        self._started: OrderedDict[tuple[str, Request], tuple[Future[Read], int]] = OrderedDict()
        self._sample_bytes = 1
        context = multiprocessing.get_context("fork")
        self._pool = KillablePool(count, context, _begin, (reader_of, list(_readable_files())))

        # The process of a job has no end of its call, and would wait for these processes when it exits.
        self.close = multiprocessing.util.Finalize(self, self._pool.kill, exitpriority=20)
        at_end_of_call(self.close)
        with forking_beside_threads():
            self._pool.submit(int)

    @classmethod
    def of(cls, num_workers: int, reader_of: Callable[[str], Any]) -> Processes | None:
        """Start this job's share of `num_workers`, or say why there can be no processes."""
        if not (num_workers and is_in_call()):
            return None
        if sys.platform != "linux" or multiprocessing.current_process().daemon:
            warn_of_serial_reads("this process cannot fork others")
            return None
        return cls(math.ceil(num_workers / this_process.jobs), reader_of)

    @property
    def is_open(self) -> bool:
        return self.close.still_active()

    def start(self, split: str, requests: Sequence[Request]) -> None:
        """Begin to read those of these samples that are not under way."""
        while len(self._started) * self._sample_bytes > AHEAD_BYTES:
            self._started.popitem(last=False)
        missing = [request for request in dict.fromkeys(requests) if (split, request) not in self._started]
        for first in range(min(self.count, len(missing))):
            chunk = missing[first :: self.count]
            future = self._pool.submit(_read, split, chunk)
            self._started.update(((split, request), (future, position)) for position, request in enumerate(chunk))

    def take(self, split: str, requests: Sequence[Request]) -> Read:
        """Return these samples. Raises whatever has stopped a process from reading them."""
        self.start(split, requests)
        pickled = {}
        used: set[int] = set()
        for request in dict.fromkeys(requests):
            future, position = self._started.pop((split, request))
            read = future.result()
            pickled[request] = read.samples[position]
            used |= read.used
        self._sample_bytes = sum(map(len, pickled.values())) // len(pickled)
        return Read([pickle.loads(pickled[request]) for request in requests], used, read.seconds)


def warn_of_serial_reads(reason: str) -> None:
    warn_once(f"problem.data: the samples are read serially, and not by `num_workers` processes, because {reason}")


def _readable_files() -> Iterator[tuple[int, int, int]]:
    """Yield the descriptor, the access mode and the position of each regular file that is open for reading."""
    import fcntl  # not on Windows

    for descriptor in map(int, os.listdir(DESCRIPTORS)):
        with suppress(OSError):  # that of the listing is closed again
            mode = fcntl.fcntl(descriptor, fcntl.F_GETFL) & (os.O_ACCMODE | os.O_APPEND)
            if descriptor > 2 and os.path.isfile(descriptor) and not mode & os.O_WRONLY:
                yield descriptor, mode, os.lseek(descriptor, 0, os.SEEK_CUR)


def _begin(reader_of: Callable[[str], Any], files: Sequence[tuple[int, int, int]]) -> None:
    import torch

    # Forked processes share their position in an open file, and would read each other's samples.
    for descriptor, mode, position in files:
        if not os.path.isfile(descriptor):  # a library has closed it at the fork, as matplotlib does with fonts
            continue
        own = os.open(f"{DESCRIPTORS}/{descriptor}", mode)
        os.lseek(own, position, os.SEEK_SET)
        os.dup2(own, descriptor)
        os.close(own)

    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent ends this process
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    end_with_parent()
    torch.set_num_threads(1)
    call_cache()[Processes] = cache(reader_of)


def _read(split: str, requests: Sequence[Request]) -> Read:
    read: Read = call_cache()[Processes](split).read_here(requests)
    # Plain pickles, because PyTorch would send each tensor through a file descriptor of its own.
    return read._replace(samples=list(map(pickle.dumps, read.samples)))
