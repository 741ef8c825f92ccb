"""The speed of this machine, from which tests take every limit of time.

1 u is the processor time of ten million additions in Python: 0.65 s on a fast machine, 3.4 s on a slow one.
"""

from __future__ import annotations

import time


def unit_s(additions=10**7):
    """Measure the seconds of 1 u. Fewer additions give a quicker and rougher answer."""
    begun_s = time.thread_time()
    exec(f"s=0\nfor i in range({additions}): s+=i", {})
    return (time.thread_time() - begun_s) * 10**7 / additions


UNIT_S = unit_s(10**6)

LONGEST_S = round(400 * UNIT_S)
"""How long a test waits for what has to happen. Only a test that fails waits that long."""
