"""The latencies or rates of the links that ping or iperf3 tested."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from statistics import median
from typing import NamedTuple

from ...base.formatting import readable_rate, readable_time
from ..hints import HintStyle
from ..read_report import REPEAT_FACTOR, ReadReport
from .iperf import read_iperf
from .ping import read_ping

SKEW = 1.2
"""Links count as different if their values differ by more than this factor."""

LOOPBACK = re.compile(r"127(\.\d+){3}|::1|localhost")


class LinkTest(NamedTuple):
    """A one-way latency in seconds, or a rate in bytes per second. An unknown end is ""."""

    sender: str
    receiver: str
    value: float


class Links(NamedTuple):
    """The median value of each tested link, by sender and receiver. They are latencies, or else rates."""

    values: dict[tuple[str, str], float]
    are_latencies: bool

    @classmethod
    def of(cls, tests: Sequence[LinkTest], are_latencies: bool) -> Links:
        grouped: dict[tuple[str, str], list[float]] = {}
        for number, test in enumerate(tests):
            # A test without its sender may be of any link.
            receiver = test.receiver if test.sender else str(number)
            grouped.setdefault((test.sender, receiver), []).append(test.value)
        return cls({ends: median(values) for ends, values in grouped.items()}, are_latencies)

    @property
    def slowest(self) -> float:
        return max(self.values.values()) if self.are_latencies else min(self.values.values())

    @property
    def fastest(self) -> float:
        return min(self.values.values()) if self.are_latencies else max(self.values.values())

    @property
    def differ(self) -> bool:
        return max(self.values.values()) > SKEW * min(self.values.values())

    def readable(self, value: float) -> str:
        return readable_time(value) if self.are_latencies else readable_rate(value)

    def complete(self) -> list[str]:
        """Return the machines if there are at least three, and each pair was tested in some direction; else []."""
        machines = [*dict.fromkeys(end for ends in self.values for end in ends)]
        pairs = {frozenset(ends) for ends in self.values if ends[0] != ends[1]}
        if "" in machines or len(machines) < 3 or len(pairs) != math.comb(len(machines), 2):
            return []
        return machines

    def between(self, sender: str, receiver: str) -> float:
        """Return the value of a link, or of its opposite direction if it was not tested."""
        return self.values[(sender, receiver) if (sender, receiver) in self.values else (receiver, sender)]


def read_links(
    files: Sequence[str], are_latencies: bool, format_hint: HintStyle | None = None
) -> tuple[Links, list[ReadReport]]:
    """Read the latencies in the output of ping, or else the rates in that of iperf3. Raises InputError."""
    by_file: list[tuple[list[LinkTest], ReadReport]] = []
    if are_latencies:
        for file in files:
            latencies, report = read_ping(file, format_hint)
            by_file.append(([LinkTest(*latency) for latency in latencies], report))
    else:
        for transfers, report in read_iperf(files):
            by_file.append(([LinkTest(*transfer.ends, transfer.bytes_per_s) for transfer in transfers], report))

    _warn_of_unlike_repeats(by_file, are_latencies)
    for tests, report in by_file:
        report.used += [_describe(test, are_latencies) for test in tests]
        if any(LOOPBACK.fullmatch(test.receiver) for test in tests):
            report.warn("measures a machine's connection to itself, not the network")
        report.warnings = [*dict.fromkeys(report.warnings)]

    all_tests = [test for tests, _ in by_file for test in tests]
    reports = [report for _, report in by_file]
    return Links.of(all_tests, are_latencies), reports


def _warn_of_unlike_repeats(by_file: list[tuple[list[LinkTest], ReadReport]], are_latencies: bool) -> None:
    """Warn if the tests of one link differ so much that they may have had different settings."""
    by_link: dict[tuple[str, str], list[float]] = {}
    reports: dict[tuple[str, str], ReadReport] = {}
    for tests, report in by_file:
        for sender, receiver, value in tests:
            by_link.setdefault((sender, receiver), []).append(value)
            reports[sender, receiver] = report

    readable = readable_time if are_latencies else readable_rate
    for (sender, receiver), values in by_link.items():
        if sender and max(values) > REPEAT_FACTOR * min(values):
            reports[sender, receiver].warn_of_repeats(
                f"the tests of {sender} to {receiver}", readable(min(values)), readable(max(values))
            )


def _describe(test: LinkTest, is_latency: bool) -> str:
    value = f"mean round trip {readable_time(2 * test.value)}, halved" if is_latency else readable_rate(test.value)
    if not test.receiver:
        return value
    return f"{test.sender} to {test.receiver}: {value}".lstrip()
