"""Tell the user what a long call is doing while it has no progress bars, and whether its probes dominate."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import timedelta
from functools import wraps
from typing import ParamSpec, TypeVar

from .call_cache import call_state, is_first_time, warn_once

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")

LINE_EVERY_S = 5.0
"""The wall time before the first line, and the shortest one between two lines."""

LONG_RUN_S = 20.0
MIN_TIMED_PROBES = 4
"""The wall time and the number of probes after which their share of that time is meaningful."""

SLOW_PROBES = (
    "probes have taken over half of the wall time so far; to measure less, set probe.train_samples, and raise "
    "probe.every_s or set problem.evaluate.test_samples"
)


@dataclass
class _Activity:
    """What the current call is doing. Nothing is printed while the `text` is empty."""

    quiet: bool
    text: str = ""

    def print_until(self, ended: threading.Event) -> None:
        begun_s = time.monotonic()
        printed = ""
        while not ended.wait(LINE_EVERY_S):
            text = self.text
            if text and text != printed:
                elapsed = timedelta(seconds=round(time.monotonic() - begun_s))
                print(f"[{elapsed}] {text}", file=sys.stderr, flush=True)
                printed = text


_current: ContextVar[_Activity | None] = ContextVar("activity", default=None)


def shows_activity(function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """Decorate a function or a command, so that it prints the latest report from time to time, unless it is `quiet`."""

    @wraps(function)
    def decorated(*arguments: Arguments.args, **options: Arguments.kwargs) -> Result:
        if _current.get() or sys.platform == "emscripten":  # the outermost call decides; a browser has no threads
            return function(*arguments, **options)
        has_own_display = options.get("progress") or options.get("context")  # the latter is that of a command
        activity = _Activity(bool(options.get("quiet")), "" if has_own_display else "preparing")
        ended = threading.Event()
        printer = threading.Thread(target=activity.print_until, args=(ended,), daemon=True)
        token = _current.set(activity)
        try:
            if not activity.quiet:
                printer.start()
            return function(*arguments, **options)
        finally:
            ended.set()
            _current.reset(token)
            if printer.is_alive():
                printer.join()

    return decorated


def report_activity(text: str) -> str:
    """Set the text that the next line shows, and return the previous one."""
    activity = _current.get() or _Activity(quiet=True)
    previous = activity.text
    activity.text = text
    return previous


def is_quiet() -> bool:
    """Return whether the current call prints nothing about its progress."""
    activity = _current.get()
    return activity is None or activity.quiet


def tell_once(text: str) -> None:
    """Print a line on standard error, unless the call is quiet or has already printed it."""
    if not is_quiet() and is_first_time((tell_once, text)):
        print(text, file=sys.stderr, flush=True)


@dataclass
class ProbeTimer:
    """The wall time of this process's probes since the first one. Their `share` of it is 0 in a short run."""

    begun_s: float = field(default_factory=time.monotonic)
    spent_s: float = 0.0
    count: int = 0
    share: float = 0.0

    @classmethod
    def current(cls) -> ProbeTimer:
        return call_state(cls)

    @contextmanager
    def timing(self) -> Iterator[None]:
        """Count a `with` block as a probe."""
        now_s = time.monotonic()
        if self.count >= MIN_TIMED_PROBES and now_s - self.begun_s > LONG_RUN_S:
            self.share = self.spent_s / (now_s - self.begun_s)
            warn_of_slow_probes(self.share)
        yield
        self.count += 1
        self.spent_s += time.monotonic() - now_s


def warn_of_slow_probes(share: float) -> None:
    """Warn once if probes take over half of the time, unless the call is quiet."""
    if share > 0.5 and not is_quiet():
        warn_once(SLOW_PROBES)
