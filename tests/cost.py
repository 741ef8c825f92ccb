"""Run a command and print its processor time in u, which holds on any machine: `python3 tests/cost.py make test`."""

from __future__ import annotations

import argparse
import ctypes
import math
import os
import statistics
import sys
import threading
import time

from support.speed import unit_s

SET_CHILD_SUBREAPER = 36
"""Asks Linux to hand us the processes that outlive their parents, as those of Ray do, so that they count."""

EVERY_S = 15.0
"""The speed of a shared machine changes, so it is measured again and again while the command runs."""


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--most", type=float, default=math.inf, help="fail above this number of u")
    parser.add_argument("program")
    parser.add_argument("arguments", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    command, units_s = [options.program, *options.arguments], [unit_s(3 * 10**6)]

    def measure() -> None:
        while True:
            time.sleep(EVERY_S)
            units_s.append(unit_s(3 * 10**6))

    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    threading.Thread(target=measure, daemon=True).start()
    begun_s, used_s, ended = time.monotonic(), 0.0, None
    started = os.posix_spawnp(command[0], command, os.environ)
    while ended != started:
        ended, status, usage = os.wait3(0)
        used_s += usage.ru_utime + usage.ru_stime
    wall_s, one_s = time.monotonic() - begun_s, statistics.mean(units_s)
    print(f"{used_s / one_s:.0f} u: {used_s:.0f} s of processor time, {wall_s:.0f} s of wall time; 1 u = {one_s:.2f} s")
    if used_s / one_s > options.most:
        print(f"That is more than {options.most:g} u. CONTRIBUTING.md says which tests belong in `make test-all`.")
        return 1
    return os.waitstatus_to_exitcode(status)


if __name__ == "__main__":
    sys.exit(main())
