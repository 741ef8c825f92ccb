"""The speed of this machine, from which tests take every limit of time."""

from __future__ import annotations

import time


def _additions_s():
    begun_s = time.thread_time()
    exec("s=0\nfor i in range(10**6): s+=i", {})
    return 10 * (time.thread_time() - begun_s)


UNIT_S = _additions_s()
"""The processor time of ten million additions in Python: 0.65 s on a fast machine, and 3.4 s on a slow one."""

LONGEST_S = round(400 * UNIT_S)
"""How long a test waits for what has to happen. Only a test that fails waits that long."""
