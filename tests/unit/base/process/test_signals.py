"""Signals are deferred while files are written, are kept from child processes, and always take effect in the end."""

from __future__ import annotations

import os
import signal

import pytest

from gossim.base.process.signals import STOP_SIGNALS, signals_deferred

pytestmark = pytest.mark.skipif(os.name != "posix", reason="sends signals")


@pytest.mark.parametrize("number", STOP_SIGNALS)
def test_a_signal_waits_for_the_end_of_the_block(number: int) -> None:
    heard: list[int] = []
    before = {each: signal.signal(each, lambda each, _: heard.append(each)) for each in STOP_SIGNALS}
    try:
        with signals_deferred():
            with signals_deferred():
                os.kill(os.getpid(), number)
            left_in_place = signal.getsignal(number)
            assert not heard
        assert heard == [number]
        assert callable(left_in_place)
        signal.signal(number, left_in_place)  # as if another signal had broken off putting handlers back
        os.kill(os.getpid(), number)
        os.kill(os.getpid(), number)
        assert heard == [number] * 3
    finally:
        for each, handler in before.items():
            signal.signal(each, handler)
