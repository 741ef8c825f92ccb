"""A column states its unit, unless a key does."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from gossim import ScenarioError
from gossim.base.validation.unit_names import UNITS, unit_key
from gossim.readers.text.column_units import unit_mismatch
from support.present import present
from support.scenarios import only_arm, scenario, world_of

COLUMNS = ("ms_per_sample", "upload_bits_per_s", "download_bits_per_s")


def traced(tmp_path: Path, names: tuple[str, ...] = COLUMNS, row: str = "4000,8,16", **trace: Any) -> dict[str, Any]:
    path = tmp_path / "devices.csv"
    path.write_text(",".join(("device", *names)) + "\n" + f"d,{row}\n" * 4)
    return {
        "trace": {"file": str(path), "samples_per_gradient": 1, **dict(zip(COLUMNS, names, strict=True)), **trace},
        "compute": {"time_s": "trace"},
        "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": "trace", "sharing": "none"},
    }


RIGHT = {
    "ms": [
        "ms_per_sample",
        "latency_ms",
        "ms/sample",
        "latencyMs",
        "inference time [ms]",
        "Milliseconds",
        "ms_p50",
        "t_ms",
    ],
    "bit/s": ["upload_bits_per_s", "bits/s", "up (bit/s)", "bps", "upload_bps", "bits per second", "uplinkBitsPerSec"],
}
WRONG = {
    "ms": [
        "ms_per_batch", "samples_per_ms", "100_ms", "log_ms", "ms (x100)", "ms_us", "latency", "time", "fps",
        "log_time_ms", "normalized step ms", "log10 of ms", "relative_latency_ms", "cumulative_time_ms",
        "inverse_mean_ms", "ms_squared",
    ],
    "bit/s": [
        "MBPS", "mb/s", "kilo_bits_per_s", "bits_per_ms", "upload", "bits", "10 bits/s", "ms", "bits_per_s_k", "t_bps",
    ],
}  # fmt: skip


@pytest.mark.parametrize(("wanted", "column"), [(unit, column) for unit in RIGHT for column in RIGHT[unit]])
def test_a_column_with_the_right_unit_is_accepted(wanted: str, column: str) -> None:
    assert unit_mismatch(column, "f.csv", wanted, None, "unit: {}") is None


@pytest.mark.parametrize(("wanted", "column"), [(unit, column) for unit in WRONG for column in WRONG[unit]])
def test_a_column_without_a_clear_unit_is_rejected_with_file_and_column(
    wanted: str, column: str, tmp_path: Path
) -> None:
    names = (column, *COLUMNS[1:]) if wanted == "ms" else (COLUMNS[0], column, COLUMNS[2])
    key = COLUMNS[0] if wanted == "ms" else COLUMNS[1]
    with pytest.raises(ScenarioError) as caught:
        scenario(**traced(tmp_path, names))
    (problem,) = caught.value.problems
    assert problem.startswith(f"trace.{key} = ")
    assert column in problem
    assert "devices.csv" in problem
    assert UNITS[wanted].words in problem


def test_a_unit_key_converts_the_numbers(tmp_path: Path) -> None:
    """By hand: 4000 µs = 4 ms; 8 MB/s; 16 Mbit/s = 2 MB/s."""
    units = {"ms_per_sample": "µs", "upload_bits_per_s": "MB/s", "download_bits_per_s": "Mbps"}
    for names in (("usec", "up (MB/s)", "downMbps"), ("latency", "up", "down")):
        (first, *_) = present(only_arm(**traced(tmp_path, names, units=units)).trace).devices()
        assert first == pytest.approx((0.004, 8e6, 2e6))
    with pytest.raises(
        ScenarioError, match="trace.ms_per_sample = ns: says ns in .*devices.csv, which contradicts `units: .*us}`"
    ):
        scenario(**traced(tmp_path, ("ns", "up", "down"), units=units))
    for wrong in ("parsec", "MB/s", "mb", ""):
        with pytest.raises(ScenarioError, match="trace.units.ms_per_sample = .*: is not a known unit; valid"):
            scenario(**traced(tmp_path, units={"ms_per_sample": wrong}))
    with pytest.raises(ScenarioError, match="trace.units.upload = MB/s: unknown key"):
        scenario(**traced(tmp_path, units={"upload": "MB/s"}))


@pytest.mark.parametrize(
    ("text", "unit", "factor"),
    [
        ("kbps", "kbit/s", 125), ("Mbit/s", "Mbit/s", 125_000), ("kB/s", "kB/s", 1000), ("KiB/s", "KiB/s", 1024),
        ("Gibit/s", "Gibit/s", 2**27), ("megabytes per second", "MB/s", 1e6), ("kilobits_per_sec", "kbit/s", 125),
        ("octets/s", "B/s", 1), ("minutes", "min", 60), ("MBps", "MB/s", 1e6), ("Gbps", "Gbit/s", 1.25e8),
    ],
)  # fmt: skip
def test_common_unit_spellings_are_recognized(text: str, unit: str, factor: float) -> None:
    assert unit_key(text) == unit
    assert UNITS[unit].factor == factor


def distribution(tmp_path: Path, column: str, **more: Any) -> dict[str, Any]:
    path = tmp_path / "measured.csv"
    path.write_text(f"{column}\n5\n")
    return {"distribution": "empirical", "file": str(path), "column": column, **more}


def test_measurements_are_converted_to_the_unit_of_the_key(tmp_path: Path) -> None:
    def computing(column: str, **more: Any) -> float:
        return only_arm(compute={"time_s": distribution(tmp_path, column, **more)}).gradient_s(0, 0)(0.0)

    def sending(column: str, **more: Any) -> float:
        network = {
            "latency_s": 0.1,
            "bandwidth_bytes_per_s": {"up": distribution(tmp_path, column, **more), "down": None},
            "sharing": "none",
        }
        return world_of(only_arm(network=network)).network.rates(0).up

    def factor(column: str, **more: Any) -> float:
        rule = {"name": "heterogeneous", "factor": distribution(tmp_path, column, **more)}
        return only_arm(compute={"time_s": 1, "stragglers": [rule]}).gradient_s(0, 0)(0.0)

    assert computing("seconds") == computing("s_per_step") == computing("t") == computing("min_time", unit="s") == 5
    assert computing("ms") == computing("ms", unit="ms") == computing("took", unit="ms") == 0.005
    assert sending("bytes_per_s") == sending("rate") == 5
    assert sending("Mbps") == sending("Mbps", unit="Mbit/s") == 5 * 125_000
    assert factor("slowdown") == 5
    for call, column, more, message in [
        (computing, "s/sample", {}, "compute.time_s.column = s/sample: states an unknown unit"),
        (computing, "it/s", {}, "is a rate in .*: write the reciprocals"),
        (computing, "ticks", {}, "compute.time_s.column = ticks: states no unit in .*; state it with `unit: s`"),
        (computing, "t", {"unit": "MB/s"}, "compute.time_s.unit = MB/s: is not a unit of time"),
        (sending, "seconds", {}, "up.column = seconds: states a unit other than .*, which is not a rate"),
        (factor, "ms", {}, "stragglers.0.factor.column = ms: states the unit ms for .*, but a factor has no unit"),
        (factor, "x", {"unit": "s"}, "stragglers.0.factor.unit = .*: .*a factor has no unit"),
    ]:
        with pytest.raises(ScenarioError, match=message):
            call(column, **more)


def test_a_column_in_another_unit_is_not_suggested(tmp_path: Path) -> None:
    with pytest.raises(ScenarioError, match="has no column 'step_s'; it has step_ms"):
        scenario(compute={"time_s": distribution(tmp_path, "step_ms") | {"column": "step_s"}})


@pytest.mark.parametrize(
    ("time", "seconds", "rate", "bytes_per_s"),
    [
        ("usec", 1e-6, "MB/s", 1e6), ("µs", 1e-6, "mbps", 125e3), ("\u03bcs", 1e-6, "up_kbps", 125),
        ("latency (us)", 1e-6, "down (Mbit/s)", 125e3), ("ns_per_sample", 1e-9, "Kibit/s", 128),
        ("seconds_per_sample", 1, "bytes_per_s", 1), ("min", 60, "kB/s", 1e3), ("hours", 3600, "uploadMBps", 1e6),
    ],
)  # fmt: skip
def test_a_column_is_read_in_the_unit_of_its_name(time, seconds, rate, bytes_per_s, tmp_path):
    (first, *_) = only_arm(**traced(tmp_path, (time, rate, "bps"), "1,1,8")).trace.devices()
    assert first == (seconds, bytes_per_s, 1)
