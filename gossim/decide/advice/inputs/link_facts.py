"""What an advice says about the links of its cluster: their range, and where real ones would be slower."""

from __future__ import annotations

import math
from typing import NamedTuple

from ....base.formatting import readable_rate, readable_time, with_prefix
from ....cluster.network.bandwidth import UpDown
from ....cluster.network.latency import latency_groups, latency_s
from ....cluster.network.link_rates import LinkRates
from ....scenario.arm import Arm
from .options import Options

MAX_GROUPS = 256
"""The links are examined for at most this many differently connected workers."""

DEFAULT_WINDOW_BYTES = 4 * 2**20
"""The largest send buffer of a TCP connection with the defaults of Linux. Source: `tcp_wmem` in its ip-sysctl page."""


class _Link(NamedTuple):
    latency_s: float
    round_trip_s: float
    bytes_per_s: float


def _links_of(arm: Arm) -> tuple[list[_Link], bool]:
    """Return a link of each kind, or none if they are replayed, and whether `MAX_GROUPS` has left some out."""
    assert arm.network is not None
    latency = arm.network.latency_s
    bandwidth = arm.network.bandwidth_bytes_per_s
    if arm.network.changes or bandwidth == "trace":
        return [], False

    rates = LinkRates(bandwidth, efficiency=arm.network.efficiency, window=arm.network.window(0))
    group = latency_groups(latency)
    by_group: dict[object, list[int]] = {}
    for worker in range(arm.workers):
        bandwidth_group = worker if isinstance(bandwidth, UpDown) else rates.group(worker)
        key = (group(worker), bandwidth_group)
        by_group.setdefault(key, []).append(worker)

    workers = []
    for members in list(by_group.values())[:MAX_GROUPS]:
        workers += members[:2]  # two, to include a link within the group
    pairs = [(sender, receiver) for sender in workers for receiver in workers if sender != receiver]
    delays_s = {pair: latency_s(latency, *pair, 0) for pair in pairs}  # type: ignore[arg-type]

    links = []
    for sender, receiver in pairs:
        one_way_s = delays_s[sender, receiver]
        round_trip_s = one_way_s + delays_s[receiver, sender]
        links.append(_Link(one_way_s, round_trip_s, rates.one(sender, receiver)))
    return links, len(by_group) > MAX_GROUPS


def link_facts(arm: Arm) -> dict[str, list[str]]:
    """Return the range of the latencies and of the bandwidths."""
    assert arm.network is not None
    links, is_truncated = _links_of(arm)
    if not links:
        return {"links": ["from the measurements that the scenario names"]}

    among = f", among the first {MAX_GROUPS} workers" if is_truncated else ""
    delays_s = [link.latency_s for link in links]
    speeds = [link.bytes_per_s for link in links]
    delay = _range(readable_time(min(delays_s)), readable_time(max(delays_s)))
    speed = _range(_readable_speed(min(speeds)), _readable_speed(max(speeds)))
    window_bytes = arm.network.tcp_window_bytes
    window = f" of a connection, with a TCP window of {with_prefix(window_bytes, 'B')}" if window_bytes else ""
    return {"latency": [f"{delay} one way{among}"], "bandwidth": [f"{speed} in each direction{window}{among}"]}


def _range(low: str, high: str) -> str:
    return low if low == high else f"{low} to {high}"


def _readable_speed(bytes_per_s: float) -> str:
    return readable_rate(bytes_per_s) if bytes_per_s < 1e100 else "unlimited"


def best_case_caveat(options: Options) -> str:
    return (
        "The all-reduce here is a best case that keeps the links busy. Real ones can take two to four times as "
        "long, which makes every method that communicates less more attractive. Check the baseline against a measured "
        f"step of your job, or pass measured all-reduce times with {options.format_hint.name('network')}."
    )


def window_caveat(arm: Arm, options: Options) -> str | None:
    """Return a caveat if one TCP connection with default settings could not reach a bandwidth."""
    assert arm.network is not None
    if arm.network.tcp_window_bytes is not None:
        return None

    links, _ = _links_of(arm)
    limited = [link for link in links if link.bytes_per_s < math.inf]
    link = max(limited, key=lambda link: link.bytes_per_s * link.round_trip_s, default=None)
    if link is None or link.bytes_per_s * link.round_trip_s <= DEFAULT_WINDOW_BYTES:
        return None

    hint = options.format_hint.within("network")("tcp_window_bytes", DEFAULT_WINDOW_BYTES)
    return (
        f"{readable_rate(link.bytes_per_s)} at a round trip of {readable_time(link.round_trip_s)} needs a TCP window "
        f"of {with_prefix(link.bytes_per_s * link.round_trip_s, 'B')}. By default, Linux allows at most 4 MiB, that is "
        f"{readable_rate(DEFAULT_WINDOW_BYTES / link.round_trip_s)} per connection. Unless you use larger buffers or "
        f"several connections per pair, pass {hint}."
    )
