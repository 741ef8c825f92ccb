"""Values are read with their units, and no hint leads to another run than was meant."""

from __future__ import annotations

import copy

import pytest

from gossim import Scenario
from support.commands import ROOT, command
from support.scenarios import BASE, set_at
from support.sweeps import sweep_of


@pytest.mark.parametrize(("key", "text", "number"), [
    ("network.latency_s", "4.1 ms", 0.0041), ("network.latency_s", "50µs", 5e-5), ("until.time_s", "2 min", 120),
    ("compute.time_s.scale", "1e2ms", 0.1), ("network.bandwidth_bytes_per_s", "1 Gbit/s", 125e6),
    ("network.bandwidth_bytes_per_s", "8 Mb/s", 1e6), ("network.message_bytes", "500 kB", 500_000),
    ("network.message_bytes", "1.5 MiB", 1_572_864),
    ("network.bandwidth_bytes_per_s", {"up": ["8 Mbps"] * 4, "down": "1 KiB/s"}, {"up": [1e6] * 4, "down": 1024}),
])  # fmt: skip
def test_a_value_with_a_unit_is_stored_as_its_number(key, text, number):
    one, other = copy.deepcopy(BASE), copy.deepcopy(BASE)
    set_at(one, key, text)
    set_at(other, key, number)
    assert Scenario.parse(one).model_dump_json() == Scenario.parse(other).model_dump_json()


def test_the_points_of_a_sweep_are_numbers():
    points = sweep_of({**BASE, "sweep": {"network.latency_s": ["5 ms", "1s"]}}).points
    assert [point.values["network.latency_s"] for point in points] == [0.005, 1]


@pytest.mark.parametrize(("change", "said"), [
    ("network.message_bytes=100 mb", "may be 100 Mbit (bits) or 100 MB (bytes)"),
    ("network.latency_s=5 m", "may be 5 ms (milliseconds) or 5 min (minutes)"),
    ("network.latency_s=1,500 ms", "may be 1.500 ms or 1500 ms"),
    ("network.latency_s=5 MB", "'MB' is not a unit of time"),
    ("network.latency_ms=5", "write `latency_s: 5 ms`"),
    ("network.bandwidth_mbps=100", "write `bandwidth_bytes_per_s: 100 Mbit/s`"),
    ("network.bandwidth=100", "'bandwidth_bytes_per_s' takes bytes per second"),
    ("network.bandwidth_bytes_per_s=", "a value is empty, as when a shell variable is not set"),
    ("network.bandwidth_bytes_per_s={up: , down: 5}", "a value is empty"),
    ("compute.time_s={distribution: lognorm, s: 0,25}", "write 0.25 for 0,25"),
    ("seeds=5", "did you mean 'repeats'"),
    ("network.rtt_s=1", "; valid: "),
    ("dtype=fp32", "did you mean 'float32'"),
    ("dtype=float16", "; valid: "),
    ("workers = 0", "workers = 0: must be"),
])  # fmt: skip
def test_an_error_shows_how_to_write_the_intended_value(change, said, folder):
    status, message = command("run", ROOT / "scenarios" / "straggler.yaml", "--set", change)
    assert (status, said in message) == (2, True), message


def test_an_empty_limit_and_a_missing_file_suffix_are_reported(folder):
    (folder / "exp.yaml").write_text("network:\n  bandwidth_bytes_per_s:\n")
    assert "did you mean exp.yaml?" in command("validate", "exp")[1]
    assert "line 2: bandwidth_bytes_per_s is empty; for no limit, write null" in command("validate", "exp.yaml")[1]
