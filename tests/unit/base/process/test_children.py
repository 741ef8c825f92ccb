"""A pool ends at once, whatever it is doing."""

import sys

from support.processes import ran

BUSY_POOL = """
import multiprocessing, time
from concurrent.futures import ProcessPoolExecutor
from gossim.base.process.children import kill_pool

pool = ProcessPoolExecutor(1, multiprocessing.get_context("spawn"))
pool.submit(time.sleep, 10**4)
larger_than_the_pipe = pool.submit(len, bytes(10**7))
while not larger_than_the_pipe.running():
    time.sleep(0.01)
kill_pool(pool)
"""


def test_a_pool_is_killed_while_it_sends_a_large_task():
    done = ran([sys.executable, "-c", BUSY_POOL])
    assert (done.returncode, done.stderr) == (0, "")
