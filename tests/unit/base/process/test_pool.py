"""A pool ends at once, whatever it is doing."""

import sys

import pytest

from support.processes import ran

BUSY_POOL = """
import multiprocessing, time
from gossim.base.process.pool import KillablePool

pool = KillablePool(1, multiprocessing.get_context("spawn"))
pool.submit(time.sleep, 10**4)
pool.submit(len, bytes(10**7))  # larger than the pipe
while not pool._call_queue._buffer and not pool._call_queue._thread:
    time.sleep(0.01)
time.sleep(0.2)
pool.kill()
"""


def test_a_pool_is_killed_while_it_sends_a_large_task():
    done = ran([sys.executable, "-c", BUSY_POOL])
    assert (done.returncode, done.stderr) == (0, "")


INTERRUPTED_FUTURE = """
import multiprocessing, os, signal, sys, time
from gossim.base.process.pool import KillablePool

def interrupt(frame, event, _):
    if event == "call" and frame.f_code.co_name == "__exit__" and frame.f_back.f_code.co_name == sys.argv[1]:
        sys.setprofile(None)
        os.kill(os.getpid(), signal.SIGINT)

signal.signal(signal.SIGINT, signal.default_int_handler)
pool = KillablePool(1, multiprocessing.get_context("fork"))
future = pool.submit(time.sleep, 10**4)
try:
    sys.setprofile(interrupt)
    future.add_done_callback(id)
    future.result()
except KeyboardInterrupt:
    pool.kill()
    print("ended")
"""

HALF_A_RESULT = """
import multiprocessing, os, struct
from concurrent.futures import BrokenExecutor
from gossim.base.process.pool import KillablePool

def die():
    os.write(pool._result_queue._writer.fileno(), struct.pack("!i", 1000) + b"the first bytes")
    os._exit(1)

pool = KillablePool(2, multiprocessing.get_context("fork"))
try:
    pool.submit(die).result()
except BrokenExecutor:
    print("ended")
"""


@pytest.mark.parametrize("method", ["add_done_callback", "done"])
def test_ctrl_c_within_a_future_leaves_no_lock_held(method, tmp_path):
    assert ran([sys.executable, "-c", INTERRUPTED_FUTURE, method], tmp_path).stdout == "ended\n"


def test_a_process_that_dies_while_it_sends_its_result_breaks_the_pool(tmp_path):
    assert ran([sys.executable, "-c", HALF_A_RESULT], tmp_path).stdout == "ended\n"
