"""The search for a regular expression in the lines of a log, with a limit on its time."""

from __future__ import annotations

import time
from collections.abc import Iterator

SECONDS_PER_CHARACTER = 2e-6
"""The processor time that the whole search may take for each character, in addition to the limit for one line."""

Spans = tuple[tuple[int, int], ...]
"""The start and end of a match and of each of its groups. A group that did not take part has (-1, -1)."""


class SearchStopped(Exception):
    """The search took too long, at the line with the zero-based `index`."""

    def __init__(self, index: int):
        super().__init__(index)
        self.index = index


def search_lines(pattern: str, lines: list[str], limit_s: float) -> Iterator[Spans | None]:
    """Yield the spans of the first match in each line, or None for a line without a match.

    Raises:
        SearchStopped: If one line takes longer than `limit_s`, or all lines together take too long for their size.
    """
    import regex  # unlike `re`, it has a timeout; the playground's engine lacks it, and reads no logs

    search = regex.compile(pattern).search
    left_s = limit_s
    for index, line in enumerate(lines):
        began_s = time.thread_time()
        try:
            match = search(line, timeout=min(limit_s, max(left_s, 0)))
        except TimeoutError:
            raise SearchStopped(index) from None
        left_s += SECONDS_PER_CHARACTER * (len(line) + 1) - (time.thread_time() - began_s)
        yield match.regs if match else None
