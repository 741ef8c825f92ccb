"""Only a connection that has been unused for longer than the timeout pays for a slow start."""

from __future__ import annotations

from types import SimpleNamespace

from gossim.base.units import ticks
from gossim.cluster.network.section import NetworkSettings
from gossim.timing.network.slow_start import IdleConnections


class Transfer:
    sender = 0
    receiver = 1


def test_a_connection_with_a_message_in_flight_is_not_idle():
    clock = SimpleNamespace(now=0)
    network = NetworkSettings(latency_s=0.01, bandwidth_bytes_per_s=1e6, after_idle_s=0.4, resend_timeout_s=1)
    connections = IdleConnections(clock, network)
    first, second = Transfer(), Transfer()
    assert connections.startup_delay_s(first) == 0.4

    clock.now = ticks(5)
    assert connections.startup_delay_s(second) == 0
    connections.ends(first)
    connections.ends(second)

    clock.now = ticks(6.5)
    assert connections.startup_delay_s(Transfer()) == 0.4
