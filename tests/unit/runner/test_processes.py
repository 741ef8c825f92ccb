"""Processes that gossim starts get no Ctrl-C of their own, and end when nobody listens."""

from __future__ import annotations

import multiprocessing
import signal
import subprocess
import sys
import time

import pytest

from gossim.runner.backends.processes import Pool, process_context, starting_processes
from support.processes import usual_signals
from support.speed import LONGEST_S


def test_processes_started_while_ctrl_c_is_deferred_do_not_receive_it() -> None:
    """A terminal sends it to all processes. SIGTERM still ends the process."""
    with usual_signals(), starting_processes():
        child = subprocess.Popen([sys.executable, "-c", "import signal; signal.pause()"])
    child.send_signal(signal.SIGINT)
    with pytest.raises(subprocess.TimeoutExpired):
        child.wait(0.2)
    child.terminate()
    assert child.wait(LONGEST_S) == -signal.SIGTERM


def test_cancelling_a_pool_stops_its_forked_processes() -> None:
    """They begin with the handlers of `signals_deferred`, which defer what ends them."""
    begun_s = time.monotonic()
    pool = Pool(2, multiprocessing.get_context("fork"))
    futures = [pool.submit(time.sleep, 2 * LONGEST_S) for _ in range(3)]
    pool.cancel()
    assert all(future.done() for future in futures)
    assert time.monotonic() - begun_s < LONGEST_S


def test_a_mac_forks_no_process_that_trains(monkeypatch):
    monkeypatch.setattr("sys.platform", "darwin")
    assert process_context().get_start_method() == "spawn"
