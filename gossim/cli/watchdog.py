"""A small process that kills a command which does not react to a second Ctrl-C.

Python calls no handler while a library computes or waits in C, and may let no other thread run. But it writes the
number of each signal to a pipe at once (`signal.set_wakeup_fd`), and this process reads it. It ends with the command.
"""

from __future__ import annotations

import os
import select
import signal
import sys

HANDLED = 0
"""The byte by which the command says that it has handled the first Ctrl-C, and is ending in good order."""

DEAF_S = 3.0
"""Seconds after a second Ctrl-C. A command that can still react has ended by then."""


def watch(command: int) -> None:
    """Read signals from standard input until it ends, or until the process `command` has to be killed."""
    presses, waiting = 0, False
    while select.select([0], [], [], DEAF_S if waiting else None)[0]:
        byte = os.read(0, 1)
        if not byte:
            return
        if byte[0] == signal.SIGINT:
            presses += 1
            waiting = presses > 1
        elif byte[0] == HANDLED:
            waiting = False
    if os.getppid() == command:
        os.kill(command, signal.SIGKILL)


if __name__ == "__main__":
    watch(int(sys.argv[1]))
