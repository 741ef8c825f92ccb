"""A small process that kills a command which does not react to a second Ctrl-C.

Python runs no signal handler while a library computes or blocks in C code, and other threads may be unable to run too.
However, it immediately writes the number of each signal to a pipe (`signal.set_wakeup_fd`), which this process reads.
The watchdog exits together with the command.
"""

from __future__ import annotations

import os
import select
import signal
import sys

HANDLED = 0
"""The byte with which the command reports that it has handled the first Ctrl-C and is shutting down gracefully."""

KILL_AFTER_S = 3.0
"""Seconds from a second Ctrl-C until the command is killed. A command that still responds has exited by then."""


def watch(command: int) -> None:
    """Read signals from standard input until it is closed, or until the process `command` has to be killed."""
    presses = 0
    waiting = False
    while select.select([0], [], [], KILL_AFTER_S if waiting else None)[0]:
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
