"""Reader for the output of ping: iputils, BusyBox, BSD, macOS and Windows, in any language.

Translations change the words, but not the addresses, the order of the numbers, or the names `ttl` and `rtt`. Lines are
recognized by these. Every translation prints milliseconds, even if it spells the unit in another script.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import lru_cache
from statistics import fmean, median
from typing import NamedTuple

from ...base.errors import InputError
from ...base.formatting import readable_time
from ...base.validation.unit_names import UNITS, normalise_unit, time_unit_key
from ..from_file import within_memory
from ..hints import HintStyle
from ..read_report import ReadReport
from ..text.cells import decode_file, text_lines

MARKERS = [
    r"icmp_seq[= ]\d",
    "min/avg/max.* ms",
    r"PING \S+ ?\(",
    r"Reply from \S+: .*time[=<]",
    r"Pinging \S+ ",
    r"ttl ?=\d+ \S+=\d",
    r"TTL=\d+(\s*[\r\n]|\Z| \S+=\d)",
    r"rtt [^=/\n]{1,40}/[^=\n]{1,120} = [\d.,]+/",
    r" ([23][\da-f]{3}|f[cde][\da-f]{2}):[\da-f]*:[\da-f:%]+[^:\n]{0,30}: [^\s=<]+ ?[=<]\d+ ?[^\s\d]+\s*([\r\n]|\Z)",
]
"""Patterns of which one occurs in any output of ping. The last is a reply over IPv6 on Windows, which has no TTL."""

LONGEST_LINE = 1000
"""Longer lines are the output of another program."""

MAX_MEAN_OVER_MEDIAN = 1.2

NUMBER = r"\d+(?:[.,]\d+)?"
ADDRESS = re.compile(r"(?<![\w.-])\d{1,3}(?:\.\d{1,3}){3}(?![\d.])|(?<![\w:])[\da-f]*:[\da-f]*:[\da-f:]*", re.A | re.I)

UNIX_START = re.compile(r"(?:PING|^[^\x00-\x7f]+) ?(?P<name>[^\s(]+) ?\((?P<target>[^)]*)\)+(?P<rest>.*)")
BSD6_START = re.compile(r"PING6\(.*\) (?P<sender>\S+) --> (?P<target>\S+)")
OTHER_START = re.compile(r"(?:PING6?|Pinging) (\S+)")
WINDOWS_START = re.compile(r"\s\d+(?![\d.:]).*[:\uff1a]\s*$")
"""Matches a size in bytes and a final colon."""

IS_REPLY = re.compile(r"(?i:ttl|hlim) ?=\d|seq=\d|from \S+ .*time[=<]")
TTL = re.compile(r"(?i:ttl|hlim) ?=\d+")
FIELD = re.compile(r"[=<][^\s=<][^=<]*")
SINGLE_FIELD = re.compile(r"^[^=<]*: [^\s:=<]+ ?[=<][^=<]+$")
TIME = re.compile(rf"(?P<sign>[=<])(?P<number>{NUMBER}) ?(?P<unit>[^\s\d.,(][^\s(]*)")
FLAG = re.compile(r"\([^()]*!\)")

SUMMARY = re.compile(r"(?:\brtt [^=/]{1,40}/[^=]{1,120}|min/avg/max\S* )= (.*)")
SUMMARY_TIMES = re.compile(rf"({NUMBER})/({NUMBER})/({NUMBER})(?:/(?:{NUMBER}|-?nan))? ?([^\s\d.,/][^\s,]*)")
LOSS = re.compile(
    rf"(?:^\s*\(\D*?|\d\D+\d+\D.*?)(?:(?<![\d.,])({NUMBER}) ?%|%({NUMBER}))|(?<![\d.,])({NUMBER})% (?:packet )?loss"
)
"""Matches a percentage after the numbers of packets sent and received, or in parentheses on a line of its own."""


class Latency(NamedTuple):
    """Half of the mean round-trip time of one run. An unknown end is ""."""

    sender: str
    receiver: str
    seconds: float


class _Reply(NamedTuple):
    """The round-trip time of one packet. `is_upper_bound` means that Windows printed `<1ms`."""

    seconds: float
    is_upper_bound: bool


@dataclass
class _PingRun:
    """One run of ping.

    Attributes:
        ends: The machines that the first line names. The first is the target, unless a reply shows otherwise.
        is_certain: Whether the first line cannot be anything but the start of a run.
        replies: The replies of each machine.
        mean_s: The mean round-trip time in the summary.
        loss: The percentage of lost packets, as printed.
        unreadable: The replies and summaries whose time could not be read.
    """

    ends: list[str] = field(default_factory=list)
    is_certain: bool = False
    replies: dict[str, list[_Reply]] = field(default_factory=dict)
    mean_s: float | None = None
    loss: str | None = None
    unreadable: list[str] = field(default_factory=list)


@within_memory
def read_ping(file: str, format_hint: HintStyle | None = None) -> tuple[list[Latency], ReadReport]:
    """Return the latency that each run of ping in a file measured.

    Args:
        file: The output of one or more runs.
        format_hint: How hints are written, or None for no hints.

    Raises:
        InputError: If a run has no reply with a readable time, or the file has no run.
    """
    report = ReadReport(file, "output of ping")
    latencies: list[Latency] = []
    for run in _runs(decode_file(file), report):
        if run.replies or run.mean_s is not None:
            latencies += _latencies(run, report, format_hint)
        elif run.unreadable:
            raise InputError(
                f"{file}: has no time with a known unit in {run.unreadable[0]!r}; "
                "run ping in English, or state the latency as a value, such as 5ms"
            )
        elif run.is_certain or (run.ends and run.loss):
            raise InputError(f"{file}: ping received no reply from {run.ends[0]}")
    if not latencies:
        raise InputError(f"{file}: has no reply to ping, and no summary")
    return latencies, report


def _latencies(run: _PingRun, report: ReadReport, format_hint: HintStyle | None) -> Iterator[Latency]:
    """Yield a latency for each machine that replied. Several reply if an excerpt or parallel runs mix their lines."""
    replies_by_machine = run.replies or {"": []}
    for machine, replies in replies_by_machine.items():
        times_s = [reply.seconds for reply in replies]
        is_alone = len(replies_by_machine) == 1
        mean_s = run.mean_s if is_alone and run.mean_s is not None else fmean(times_s)
        yield Latency(*_ends(run, machine, is_alone), mean_s / 2)
        if times_s and mean_s > MAX_MEAN_OVER_MEDIAN * median(times_s):
            _warn_of_slow_replies(mean_s, median(times_s), report, format_hint)
        for bound_ms in sorted({reply.seconds * 1000 for reply in replies if reply.is_upper_bound}):
            report.warn(f"'time<{bound_ms:g}ms' is read as {bound_ms:g} ms, so the latency may be much lower")

    if run.loss and _number(run.loss):
        report.warn(f"{run.loss}% of the packets were lost; losses are not simulated unless you set network.loss")
    if run.unreadable:
        report.dropped["without a readable time"] += len(run.unreadable)
        report.warn(f"has no time with a known unit in {run.unreadable[0]!r}, so such lines are left out")


def _ends(run: _PingRun, machine: str, is_alone: bool) -> tuple[str, str]:
    """Return the sender and the target of the packets to which `machine` replied."""
    if machine in run.ends:
        others = list(run.ends)
        others.remove(machine)  # A machine may ping itself.
        return (others[0] if len(others) == 1 else ""), machine
    if run.is_certain and is_alone:
        return (run.ends[1] if len(run.ends) == 2 else ""), run.ends[0]
    return "", machine


def _warn_of_slow_replies(mean_s: float, median_s: float, report: ReadReport, format_hint: HintStyle | None) -> None:
    text = (
        f"slow replies raise the mean round trip to {readable_time(mean_s)}, which is used; the median is "
        f"{readable_time(median_s)}, or {readable_time(median_s / 2)} one way"
    )
    if format_hint:
        text += f", which {format_hint('latency', f'{median_s * 500:.4g}ms')} chooses"
    remedy = "`network.latency_s: {replay: …}` simulates it"
    report.warn(f"{text}; the variation is not simulated, which can change the winner, but {remedy}")
    report.has_slow_replies = True


def _runs(text: str, report: ReadReport) -> Iterator[_PingRun]:
    """Split a text into runs, each of which ends with its summary or before the next first line."""
    run = _PingRun()
    packets: set[str] = set()
    for line in text_lines(text):
        if len(line) > LONGEST_LINE:
            continue
        if summary := SUMMARY.search(line):
            run.mean_s = _mean_of_summary(summary[1], report)
            if run.mean_s is None:
                run.unreadable.append(line.strip())
            yield run
            run = _PingRun()
            packets = set()
        elif _is_reply(line):
            _add_reply(line, run, packets, report)
        elif started := _started_run(line):
            yield run
            run = started
            packets = set()
        elif run.loss is None and "%" in line:
            run.loss = _loss(line)
    yield run


def _started_run(line: str) -> _PingRun | None:
    """Return an empty run if `line` is the first line of one."""
    if start := BSD6_START.search(line):
        return _PingRun([_machine(start["target"]), _machine(start["sender"])], is_certain=True)

    start = UNIX_START.search(line)
    if start and ("PING" in line or _addresses(start["target"])):
        target = _machine(start["target"])
        return _PingRun([target, *_sender_in(start["rest"])], is_certain=True)

    addresses = _addresses(line)
    if start := OTHER_START.search(line):
        return _PingRun(_addresses(line[start.start() :]) or [_machine(start[1])], is_certain=True)
    if addresses and WINDOWS_START.search(ADDRESS.sub("@", line)):
        return _PingRun(addresses)
    return None


def _sender_in(text: str) -> list[str]:
    """Return the sender that follows the target in the first line, if there is one. BSD may print its name."""
    if addresses := _addresses(text):
        return [address for address in addresses[:1] if not ipaddress.ip_address(address).is_unspecified]
    return [_machine(name) for name in re.findall(r"^ from (\S+)", text)]


def _is_reply(line: str) -> bool:
    """Return whether a line is about one packet. Over IPv6, Windows prints only the address and the time."""
    if IS_REPLY.search(line):
        return True
    if not SINGLE_FIELD.search(line):
        return False
    return any(":" in address for address in _addresses(line))


def _add_reply(line: str, run: _PingRun, packets: set[str], report: ReadReport) -> None:
    """Add a reply to a run. Its time is the field after the TTL, or on Windows the one before it.

    Examples are `64 bytes from 10.0.0.2: icmp_seq=1 ttl=64 time=0.5 ms` and
    `Reply from 10.0.0.2: bytes=32 time=5ms TTL=128`.
    """
    head, *tail = TTL.split(FLAG.sub("", line), maxsplit=1)
    has_ttl = bool(tail)
    last_before = FIELD.findall(head)[-1:]
    first_after = FIELD.findall(tail[0])[:1] if has_ttl else []
    is_after = first_after and not _has_unit(last_before)
    candidates = first_after if is_after else last_before

    time = TIME.match(candidates[0]) if candidates else None
    seconds = None
    if time and time[0] == "<1m":  # Some translations of Windows cut the unit.
        seconds = 1e-3
    elif time and (has_ttl or "seq" not in head or time_unit_key(time["unit"])):
        seconds = _seconds(time["number"], time["unit"], report)
    if time is None or seconds is None:
        if has_ttl:  # Without it, the line reports an error, such as an unreachable host.
            run.unreadable.append(line.strip())
        return

    packet = "".join(last_before).strip()
    if "DUP!" in line or (FLAG.search(line) and packet in packets):
        report.dropped["of duplicate replies"] += 1
        return
    packets.add(packet)
    run.replies.setdefault(_replier(head), []).append(_Reply(seconds, is_upper_bound=time["sign"] == "<"))


def _has_unit(fields: list[str]) -> bool:
    return any(time and time_unit_key(time["unit"]) for time in map(TIME.match, fields))


def _replier(text: str) -> str:
    """Return the machine that the start of a reply names. An earlier one is in a prefix, such as that of pdsh."""
    machines = _addresses(text) or re.findall(r"(\S+): ", text)
    return machines[-1] if machines else ""


def _mean_of_summary(text: str, report: ReadReport) -> float | None:
    """Return the mean in a text such as `1.0/2.0/3.0/0.5 ms`, in seconds, or None if it is not of this form."""
    times = SUMMARY_TIMES.match(text)
    if times is None:
        return None
    least, mean, most, unit = times.groups()
    if not _number(least) <= _number(mean) <= _number(most):
        return None
    return _seconds(mean, unit, report)


def _seconds(number: str, unit: str, report: ReadReport) -> float | None:
    """Convert a time to seconds, or return None if its unit is unknown."""
    key = time_unit_key(normalise_unit(unit))
    if key is None and not unit.isascii():
        key = "ms"
        report.warn(f"the unit {unit!r} is read as milliseconds, which ping prints in every language")
    if key is None:
        return None
    return _number(number) / (1 / UNITS[key].factor)


def _loss(line: str) -> str | None:
    """Return the percentage of lost packets if the line states it."""
    without_addresses = " ".join(word for word in line.split() if not _addresses(word))
    loss = LOSS.search(without_addresses)
    if loss is None:
        return None
    return loss[1] or loss[2] or loss[3]


def _machine(text: str) -> str:
    """Return the IP address in a text that names one machine, or else the name."""
    addresses = _addresses(text)
    return addresses[-1] if addresses else text.rstrip(":")


def _addresses(text: str) -> list[str]:
    """Return the IP addresses in a text."""
    addresses = map(_address, ADDRESS.findall(text))
    return [address for address in addresses if address]


@lru_cache(maxsize=1024)
def _address(candidate: str) -> str | None:
    """Return the IP address that a text is, without a colon that follows it, or None."""
    for text in (candidate, candidate.removesuffix(":")):
        try:
            ipaddress.ip_address(text)
        except ValueError:
            continue
        return text
    return None


def _number(text: str) -> float:
    return float(text.replace(",", "."))
