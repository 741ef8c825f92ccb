"""Reader for the output of iperf3's client or server, as text or JSON.

Both ends report each test. The client knows the rates at the sender and at the receiver, and the server only its own.
"""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ...base.errors import InputError
from ...base.formatting import counted, readable_rate
from ..from_file import within_memory
from ..read_report import ReadReport
from ..text.cells import decode_file, text_lines

LONGEST_LINE = 1000
"""Longer lines are the output of another program."""

IS_JSON = re.compile(r'"(start|end|sum_received)"\s*:')
START = re.compile(r"Connecting to host \S+,|Accepted connection from \S+,")
TITLE = re.compile(r"(\S+): +(?:\[|Connecting|Accepted|Reverse|Server|iperf Done)")
"""Matches the prefix that `-T` or a parallel shell adds to each line."""

CONNECTION = re.compile(r"local (\S+) port (\d+) connected to (\S+) port (\d*)")
ROW = re.compile(
    r"\[\s*(?P<stream>\d+|SUM)\](?:\[(?P<role>[RT]X)-(?P<end>[CS])\])?\s.*?\s(?P<rate>\d+(?:[.,]\d+)?)\s+"
    r"(?P<prefix>[KMGT]?)(?P<base>bits|Bytes)/sec(?:(?P<rest>.*?)(?P<side>sender|receiver)|.*)"
)
"""Matches the rate of an interval, or, with a `side`, that of the whole test.

An example is `[  5]   0.00-10.00  sec  1.09 GBytes   939 Mbits/sec   receiver`.
"""


class Connection(NamedTuple):
    """The first data connection of a test, from the view of the end that reports it. Unknown parts are ""."""

    local_host: str = ""
    local_port: str = ""
    remote_host: str = ""
    remote_port: str = ""

    def from_other_end(self) -> Connection:
        return Connection(self.remote_host, self.remote_port, self.local_host, self.local_port)


class Method(NamedTuple):
    """How a rate was measured. The method that sorts first is the closest to a message on one TCP connection.

    Attributes:
        is_udp: Whether the test used UDP.
        is_limited: Whether `-b` limited a TCP test. Only the JSON output states this.
        is_bidirectional: Whether both ends sent at once.
        streams: The number of parallel connections in each direction.
        is_at_sender: Whether the rate is that at the sender, which includes data that has not arrived.
    """

    is_udp: bool
    is_limited: bool
    is_bidirectional: bool
    streams: int
    is_at_sender: bool

    def __str__(self) -> str:
        parts = ["UDP" if self.is_udp else "TCP", counted(self.streams, "stream")]
        if self.is_limited:
            parts.append("limited by -b")
        if self.is_bidirectional:
            parts.append("--bidir")
        if self.is_at_sender:
            parts.append("rate at the sender")
        return ", ".join(parts)


class Transfer(NamedTuple):
    """One direction of one test, as one end reports it.

    Attributes:
        is_server: Whether the server reports it.
        is_outgoing: Whether the end that reports it is the sender.
        bytes_per_s: The rate, summed over the streams.
        limit_bytes_per_s: The limit that `-b` set for each stream, or 0.
    """

    connection: Connection
    is_server: bool
    is_outgoing: bool
    method: Method
    bytes_per_s: float
    limit_bytes_per_s: float = 0.0

    @property
    def ends(self) -> tuple[str, str]:
        """The sender and the receiver."""
        connection = self.connection if self.is_outgoing else self.connection.from_other_end()
        return connection.local_host, connection.remote_host


def read_iperf(files: Sequence[str]) -> list[tuple[list[Transfer], ReadReport]]:
    """Return the transfers in each file. Each counts once, and those of one link all have the same method.

    Raises:
        InputError: If a file has no finished test, or a rate of 0.
    """
    reports = []
    measured = []
    for file in files:
        transfers, report = _read_file(file)
        reports.append(report)
        measured += [(transfer, report) for transfer in transfers]

    kept = _with_best_method(_without_copies(measured))
    _warn_of_parallel_tests(kept)
    for transfer, report in kept:
        _warn_of_method(transfer, report)
    return [([transfer for transfer, source in kept if source is report], report) for report in reports]


def _without_copies(measured: list[tuple[Transfer, ReadReport]]) -> list[tuple[Transfer, ReadReport]]:
    """Leave out the server's report of each transfer that its client also reports."""
    by_clients = Counter(
        (transfer.connection, transfer.is_outgoing) for transfer, _ in measured if not transfer.is_server
    )
    kept = []
    for transfer, report in measured:
        at_client = (transfer.connection.from_other_end(), not transfer.is_outgoing)
        if transfer.is_server and all(transfer.ends) and by_clients[at_client]:
            by_clients[at_client] -= 1
            report.dropped["of the server's copy of a test"] += 1
        else:
            kept.append((transfer, report))
    return kept


def _with_best_method(measured: list[tuple[Transfer, ReadReport]]) -> list[tuple[Transfer, ReadReport]]:
    """Keep only the transfers with the best method among those of each link."""
    best: dict[tuple[str, str], Method] = {}
    for transfer, _ in measured:
        best[transfer.ends] = min(transfer.method, best.get(transfer.ends, transfer.method))

    kept = []
    for transfer, report in measured:
        sender, receiver = transfer.ends
        if not sender or transfer.method == best[transfer.ends]:
            kept.append((transfer, report))
        else:
            report.warn(
                f"{sender} to {receiver} was tested in different ways; {readable_rate(transfer.bytes_per_s)} with "
                f"[{transfer.method}] is left out in favor of [{best[transfer.ends]}]; to use it, give that test alone"
            )
    return kept


def _warn_of_parallel_tests(measured: list[tuple[Transfer, ReadReport]]) -> None:
    """Warn of tests of one link with different servers. Parallel tests need them, as a server takes one at a time."""
    ports: dict[tuple[str, str], str] = {}
    for transfer, report in measured:
        port = transfer.connection.local_port if transfer.is_server else transfer.connection.remote_port
        if port and ports.setdefault(transfer.ends, port) not in (port, ""):
            ports[transfer.ends] = ""  # one warning for each link
            report.warn(
                f"{' to '.join(transfer.ends)} has tests on several ports, which are read as repetitions; if they ran "
                "in parallel, state the sum of their rates as the bandwidth"
            )


def _warn_of_method(transfer: Transfer, report: ReadReport) -> None:
    method = transfer.method
    if method.is_udp:
        report.warn(
            "is a UDP test, which sends at the rate that -b sets, so the link may be much faster; measure without -u"
        )
    if method.is_limited:
        limit = readable_rate(transfer.limit_bytes_per_s)
        report.warn(f"the test was limited to {limit} by -b, so the link may be faster")
    if method.is_at_sender:
        report.warn("has no rate at the receiver, so that of the sender is used, which may be higher")
    if method.streams > 1:
        report.warn(f"the rate is the sum of {counted(method.streams, 'stream')}; a single connection may be slower")


@within_memory
def _read_file(file: str) -> tuple[list[Transfer], ReadReport]:
    text = decode_file(file)
    objects: list[Any] = []
    if IS_JSON.search(text):
        objects, text = _split_json(text, file)
    report = ReadReport(file, "JSON output of iperf3" if objects else "output of iperf3")
    transfers = [*_json_transfers(objects, report), *_text_transfers(text, report)]
    if not transfers:
        raise InputError(f"{file}: {_cause_of_no_test(objects, text)}")
    if not all(0 < transfer.bytes_per_s < 1e100 for transfer in transfers):
        raise InputError(f"{file}: iperf3 measured a rate of 0")
    return transfers, report


def _cause_of_no_test(objects: list[Any], text: str) -> str:
    if objects:
        return f"iperf3 failed: {objects[0]['error']}"
    if error := re.search(r"iperf3: (.*)", text):
        cause = f"it says: {error[1].strip()}"
    else:
        cause = "the test must run to its end, and iperf 2 is not supported"
    return f"has no finished test of iperf3, with a line that ends in 'receiver' or 'sender'; {cause}"


@dataclass
class _TextTest:
    """The lines that one end printed about one test.

    Attributes:
        totals: The rows that have a side.
        last_intervals: The latest other row of each stream.
        is_broken_off: Whether the other end stopped the test. iperf3 then repeats its last interval, and divides all
            bytes by the time until the end of that interval, so its totals are too high.
        quotes_server: Whether the output of `--get-server-output` has begun.
    """

    is_server: bool = False
    is_reverse: bool = False
    connections: list[Connection] = field(default_factory=list)
    totals: list[re.Match[str]] = field(default_factory=list)
    last_intervals: dict[str, str] = field(default_factory=dict)
    is_broken_off: bool = False
    quotes_server: bool = False
    is_done: bool = False

    def add_row(self, row: re.Match[str]) -> None:
        if row["side"]:
            self.totals.append(row)
            self.last_intervals = {}
            return
        if self.last_intervals.get(row["stream"]) == row[0]:
            self.is_broken_off = True
        self.last_intervals[row["stream"]] = row[0]


def _text_transfers(text: str, report: ReadReport) -> Iterator[Transfer]:
    for test in _text_tests(text, report):
        transfers = [] if test.is_broken_off else _transfers_of(test, report)
        if not transfers and (test.connections or test.totals):
            name = f"the test with {test.connections[0].remote_host}" if test.connections else "a test"
            report.warn(f"{name} did not finish, and is left out")
        yield from transfers


def _text_tests(text: str, report: ReadReport) -> list[_TextTest]:
    """Split a text into tests. Titles distinguish the lines of parallel tests."""
    tests = [_TextTest()]
    by_title: dict[str, _TextTest] = {}
    for line in text_lines(text):
        if len(line) > LONGEST_LINE:
            continue

        titled = TITLE.search(line) if ": " in line else None
        title = titled[1] if titled else ""
        test = by_title.get(title, tests[-1])
        start = START.search(line)
        connection = CONNECTION.search(line)
        row = ROW.search(line)
        is_client_start = start is not None and start[0].startswith("Connecting")

        if "iperf Done" in line:
            test.is_done = True
            continue
        # With --bidir, the client prints the totals of the second direction after the server's output.
        if test.quotes_server and not (test.is_done or is_client_start or (row and row["end"] == "C")):
            if row and row["side"]:
                report.dropped["of the server's copy of a test"] += 1
            continue

        if start or (connection and test.totals) or (test.is_done and (connection or row)):
            test = _TextTest(is_server=start is not None and not is_client_start)
            tests.append(test)
            by_title[title] = test
        if connection:
            test.connections.append(Connection(*connection.groups()))
        elif row:
            test.add_row(row)
        elif "Reverse mode" in line:
            test.is_reverse = True
        elif "Server output:" in line:
            test.quotes_server = True
    return tests


def _transfers_of(test: _TextTest, report: ReadReport) -> list[Transfer]:
    """Return the transfer in each direction of a test, or none if the totals of some streams are missing."""
    transfers = []
    for role in dict.fromkeys(row["role"] for row in test.totals):
        rows = [row for row in test.totals if row["role"] == role]
        received = [row for row in rows if row["side"] == "receiver" and _rate(row)]
        sent = [row for row in rows if row["side"] == "sender" and _rate(row)]
        if role:
            is_outgoing = role == "TX"
        elif test.is_server:
            is_outgoing = not received
        else:
            is_outgoing = not test.is_reverse
        is_server = test.is_server or rows[0]["end"] == "S"

        totals = _totals(received or sent or rows)
        hosts = {(connection.local_host, connection.remote_host) for connection in test.connections}
        # The lines of parallel tests without titles do not show which total belongs to which connection.
        connection = test.connections[0] if len(hosts) == 1 and len(totals) == 1 else Connection()
        directions = 2 if role else 1
        for total, streams in totals:
            if len(totals) == 1 and total["stream"] != "SUM" and len(test.connections) > directions:
                return []
            method = Method(
                is_udp=any("%)" in row["rest"] for row in rows),
                is_limited=False,
                is_bidirectional=bool(role),
                streams=streams,
                is_at_sender=not received,
            )
            transfers.append(Transfer(connection, is_server, is_outgoing, method, _rate(total)))
            if 0 < _number(total["rate"]) < 0.1:
                printed = f"{total['rate']} {total['prefix']}{total['base']}/sec"
                report.warn(f"'{printed}' is rounded to one digit; measure without -f")
    return transfers


def _totals(rows: list[re.Match[str]]) -> list[tuple[re.Match[str], int]]:
    """Return the rows that total a test, each with its number of streams. An excerpt may have several tests."""
    totals = []
    streams: dict[str, re.Match[str]] = {}
    for row in rows:
        if row["stream"] == "SUM":
            totals.append((row, max(len(streams), 1)))
            streams = {}
            continue
        if row["stream"] in streams:
            totals += [(single, 1) for single in streams.values()]
            streams = {}
        streams[row["stream"]] = row
    return totals + [(single, 1) for single in streams.values()]


def _rate(row: re.Match[str]) -> float:
    """Return the rate of a row in bytes per second. iperf3's prefixes are decimal for bits, and binary for bytes."""
    power = " KMGT".index(row["prefix"] or " ")
    factor = 1000**power / 8 if row["base"] == "bits" else 1024**power
    return float(_number(row["rate"]) * factor)


def _number(text: str) -> float:
    return float(text.replace(",", "."))


def _split_json(text: str, file: str) -> tuple[list[Any], str]:
    """Return the JSON objects in a text, and the text between them. An object that a client quotes is skipped."""
    decoder = json.JSONDecoder(object_pairs_hook=_with_both_directions)
    objects = []
    between = []
    position = 0
    start = text.find("{")
    while start >= 0:
        between.append(text[position:start])
        try:
            decoded, position = decoder.raw_decode(text, start)
        except (ValueError, RecursionError) as error:
            raise InputError(f"{file}: is not valid JSON: {error}") from None
        if not between[-1].rstrip().endswith("Server JSON output:"):
            objects.append(decoded)
        start = text.find("{", position)
    return objects, "\n".join([*between, text[position:]])


def _with_both_directions(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Build an object. With --bidir, older versions of iperf3 repeat the keys of the sums for the second direction."""
    members: dict[str, Any] = {}
    for key, value in pairs:
        is_repeated = key in members and key.startswith("sum")
        members[f"{key}_bidir_reverse" if is_repeated else key] = value
    return members


def _json_transfers(objects: list[Any], report: ReadReport) -> Iterator[Transfer]:
    is_server = False
    for test in objects:
        try:
            start = test.get("start", {})
            if "error" not in test:
                is_server = "accepted_connection" in start
                yield from _transfers_in(start, test["end"], is_server)
            elif start.get("connected") or not is_server:  # A server that is stopped appends an empty test.
                report.warn(f"a test is left out, because iperf3 failed: {test['error']}")
        except (AttributeError, LookupError, TypeError):
            raise InputError(f"{report.file}: has no end.sum_received.bits_per_second, as iperf3 -J writes") from None


def _transfers_in(start: dict[str, Any], end: dict[str, Any], is_server: bool) -> Iterator[Transfer]:
    """Yield the transfer in each direction of a finished test. Raises LookupError or TypeError if it has no rates."""
    settings = start.get("test_start", {})
    connected = (start.get("connected") or [{}])[0]
    connection = Connection(*(str(connected.get(key, "")) for key in Connection._fields))
    is_udp = settings.get("protocol") == "UDP"
    limit_bits_per_s = 0 if is_udp else (settings.get("target_bitrate") or 0)
    is_bidirectional = any(key.endswith("_bidir_reverse") for key in end)
    is_outgoing = bool(settings.get("reverse")) == is_server

    suffixes = ("", "_bidir_reverse") if is_bidirectional else ("",)
    for suffix in suffixes:
        keys = [key for key in (f"sum_received{suffix}", f"sum{suffix}", f"sum_sent{suffix}") if key in end]
        keys_with_rate = (key for key in keys if end[key]["bits_per_second"])
        key = next(keys_with_rate, keys[0])
        method = Method(
            is_udp=is_udp,
            is_limited=bool(limit_bits_per_s),
            is_bidirectional=is_bidirectional,
            streams=max(settings.get("num_streams", 1), 1),
            is_at_sender=key != f"sum_received{suffix}",
        )
        bytes_per_s = end[key]["bits_per_second"] / 8
        yield Transfer(connection, is_server, is_outgoing, method, bytes_per_s, limit_bits_per_s / 8)
        is_outgoing = not is_outgoing
