"""What a file itself says about its numbers decides how they are read. A contradiction is an error."""

from __future__ import annotations

from pathlib import Path

import pandas as pd
import pytest

import gossim
from support.commands import command

CLUSTER = {"workers": 2, "until": {"steps": 1}, "problem": "none", "arms": ["allreduce"], "compute": {"time_s": 1}}


def latencies(text, **keys):
    Path("links.csv").write_text(text)
    network = {"message_bytes": 8, "bandwidth_bytes_per_s": None, "latency_s": {"matrix": "links.csv", **keys}}
    matrix = gossim.load(CLUSTER | {"network": network}).network.latency_s
    return matrix.between(0, 1, 0), matrix.between(1, 0, 0)


@pytest.mark.parametrize(
    ("text", "keys", "expected"),
    [
        ("rtt_ms,a,b\na,0,100\nb,100,0\n", {}, (0.05, 0.05)),
        ("rtt_ms,a,b\na,0,100\nb,100,0\n", {"factor": 0.5}, (0.05, 0.05)),
        ("rtt_ms,a,b\na,0,100\nb,100,0\n", {"factor": 1}, (0.1, 0.1)),
        ("dst/src,a,b\na,0,1ms\nb,100ms,0\n", {}, (0.1, 0.001)),
        ("dst\\src,a,b\na,0,1ms\nb,100ms,0\n", {}, (0.1, 0.001)),
        ("src/dst,a,b\na,0,1ms\nb,100ms,0\n", {}, (0.001, 0.1)),
    ],
)
def test_the_header_of_a_matrix(text, keys, expected, folder):
    assert latencies(text, **keys) == pytest.approx(expected)


def imported(header, row, *options):
    Path("log.csv").write_text("\n".join([header, *map(row, range(1, 21))]))
    return command("import", "log", "log.csv", "--out", "steps.csv", *options)


def test_logged_communication_is_subtracted_from_timestamps(folder):
    imported("step,timestamp,comm_time_s", lambda step: f"{step},{1_700_000_000 + step / 2},0.3")
    assert pd.read_csv("steps.csv")["seconds"].mean() == pytest.approx(0.2)


def test_logged_communication_is_shared_among_the_steps_of_a_row(folder):
    imported("step_time_s,comm_time_s", lambda _: "5,3", "--steps-per-row", "10")
    assert pd.read_csv("steps.csv")["seconds"].mean() == pytest.approx(0.2)


@pytest.mark.parametrize(
    ("header", "row", "error"),
    [
        ("step,timestamp,step_time", lambda step: f"{step},{1_700_000_000 + 0.8 * step},800", "--clock timestamp"),
        ("step,phase,time_ms", lambda n: f"{(n + 1) // 2},{('backward', 'forward')[n % 2]},100", "add them up"),
    ],
)
def test_a_contradiction_is_rejected(header, row, error, folder):
    status, output = imported(header, row)
    assert status == 2
    assert error in " ".join(output.split())
    assert not Path("steps.csv").exists()
