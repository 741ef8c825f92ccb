"""The garbage collector is paused while any run is in progress."""

from __future__ import annotations

import gc
import threading

from gossim.process.gc_control import collector_resting
from support.speed import LONGEST_S


def test_gc_stays_paused_until_the_last_run_finishes() -> None:
    inside, leave = threading.Event(), threading.Event()

    def other() -> None:
        with collector_resting():
            inside.set()
            leave.wait(LONGEST_S)

    thread = threading.Thread(target=other)
    with collector_resting():
        thread.start()
        assert inside.wait(LONGEST_S)
    assert not gc.isenabled()
    leave.set()
    thread.join()
    assert gc.isenabled()
