"""The search for a regular expression in the lines of a log, with a limit on its time.

Python's `re` may backtrack for hours, and only a signal to the main thread can interrupt it. The search therefore runs
in another process, which executes this file as a script. The file must import only the standard library.
"""

from __future__ import annotations

import faulthandler
import io
import marshal
import re
import subprocess
import sys
import time
from collections.abc import Iterator

BATCHES = 2000
"""The results are sent in at most this many parts, which locate the line at which a search was stopped."""

SECONDS_PER_CHARACTER = 2e-6
"""The processor time that the whole search may take for each character, in addition to the limit for one line."""

STOPPED = 1
"""The exit status with which `faulthandler` ends a process."""

Spans = tuple[tuple[int, int], ...]
"""The start and end of a match and of each of its groups. A group that did not take part has (-1, -1)."""


class SearchStopped(Exception):
    """The search took too long, at the line with the zero-based `index` or shortly after it."""

    def __init__(self, index: int):
        super().__init__(index)
        self.index = index


def search_lines(pattern: str, lines: list[str], limit_s: float) -> Iterator[Spans | None]:
    """Yield the spans of the first match in each line, or None for a line without a match.

    Raises:
        SearchStopped: If one line takes longer than `limit_s`, or all lines together take too long for their size.
        OSError: If the process cannot be started, or fails for another reason.
    """
    request = marshal.dumps((pattern, lines, limit_s))
    done = subprocess.run([sys.executable, "-I", "-S", __file__], input=request, capture_output=True, check=False)
    if done.returncode not in (0, STOPPED):
        raise ChildProcessError(done.stderr.decode(errors="replace").strip() or f"exit status {done.returncode}")

    answers = io.BytesIO(done.stdout)
    searched = 0
    while searched < len(lines):
        try:
            batch = marshal.loads(marshal.load(answers))
        except EOFError:
            raise SearchStopped(searched) from None
        searched += len(batch)
        yield from batch


def _serve() -> None:
    """Answer the request on the standard input, and exit as soon as it takes too long."""
    pattern, lines, limit_s = marshal.loads(sys.stdin.buffer.read())
    search = re.compile(pattern).search
    size = len(lines) // BATCHES + 1
    allowed_s = time.process_time() + limit_s
    rearm_at = 0.0

    for first in range(0, len(lines), size):
        batch = []
        for line in lines[first : first + size]:
            if time.monotonic() >= rearm_at:
                if time.process_time() > allowed_s:
                    return
                # This watchdog is a C thread, which needs neither the interpreter's lock nor signals.
                faulthandler.dump_traceback_later(limit_s, exit=True)
                rearm_at = time.monotonic() + limit_s / 10
            match = search(line)
            batch.append(match.regs if match else None)
            allowed_s += SECONDS_PER_CHARACTER * (len(line) + 1)
        sys.stdout.buffer.write(marshal.dumps(marshal.dumps(batch)))  # a stream is read fastest as bytes
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    try:
        _serve()
    except Exception as error:
        print(repr(error), file=sys.stderr)
        sys.exit(STOPPED + 1)
