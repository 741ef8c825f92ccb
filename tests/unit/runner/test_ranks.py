"""The processes of torchrun send work and results through their store."""

from __future__ import annotations

import time
from datetime import timedelta
from threading import Thread
from typing import Any

import pytest
import torch.distributed as dist

from gossim import RunError
from gossim.runner.backends.torchrun import Ranks
from support.speed import LONGEST_S


@pytest.fixture
def ranks():
    """Three processes, that are threads here, on one store."""
    host = dist.TCPStore("127.0.0.1", 0, None, True, timedelta(seconds=LONGEST_S), wait_for_workers=False)
    stores = [host] + [dist.TCPStore("127.0.0.1", host.port, timeout=timedelta(seconds=LONGEST_S)) for _ in range(2)]
    return [Ranks(store, rank, 3) for rank, store in enumerate(stores)]


def test_results_of_any_size_come_to_rank_0(ranks):
    others = [Thread(target=each.follow) for each in ranks[1:]]
    with ranks[0] as first:
        for each in others:
            each.start()
        for sizes in ([20_000_000, 0], [1, 9_000_000]):
            futures, deadline = [first.submit(bytes, size) for size in sizes], time.monotonic() + LONGEST_S
            while not all(future.done() for future in futures) and time.monotonic() < deadline:
                time.sleep(0.01)
                first.poll()
            assert [len(future.result(0)) for future in futures] == sizes
    for each in others:
        each.join(timeout=LONGEST_S)
        assert not each.is_alive()


def test_the_loss_of_the_other_processes_is_reported(ranks):
    def gone(*_: Any) -> bool:
        raise dist.DistNetworkError("Connection reset by peer")

    class Gone:
        add = check = set = gone

    with pytest.raises(RunError, match=r"torchrun's other processes are gone: .*reset.* the same command continues"):
        Ranks(Gone(), 0, 2).submit(bytes, 1)
    with pytest.raises(RunError, match="torchrun's other processes are gone"):
        Ranks(Gone(), 1, 2).follow()
