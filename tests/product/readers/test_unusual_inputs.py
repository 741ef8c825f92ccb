"""A table means the same as a file and as a data frame, and a doubtful reading is named."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import gossim
from gossim import InputError
from support import logs
from support.averaging import averaging
from support.commands import gossim_command
from support.scenarios import scenario

pytestmark = pytest.mark.usefixtures("folder")

NAMES = ["oak", "elm", "yew"]
LINKS = np.array([[0, 10, 20], [30, 0, 40], [50, 60, 0]])
NAMED = pd.DataFrame(LINKS, NAMES, NAMES)
PATH = np.array([[2, 1, 0], [1, 1, 1], [0, 1, 2]]) / 3


def with_latency(latency, **sections):
    return scenario(**{"workers": 3, **sections}, network={"latency_s": latency, "bandwidth_bytes_per_s": None})


def said(described):
    return "\n".join(described.warnings)


def command(*arguments):
    done = gossim_command(*arguments, cwd=Path.cwd())
    return done.returncode, " ".join((done.stdout + done.stderr).split())


@pytest.mark.parametrize(
    "frame",
    [
        pd.DataFrame(LINKS),
        pd.DataFrame(LINKS)[[2, 0, 1]],
        pd.DataFrame(LINKS, columns=NAMES),
        NAMED[["yew", "oak", "elm"]].rename_axis("host").reset_index(),
        NAMED.where(NAMED > 0),
    ],
)
def test_a_frame_of_latencies_is_read_by_its_labels(frame):
    latency = with_latency({"matrix": frame, "unit": "ms"}).network.latency_s
    assert np.allclose([[latency.between(i, j, 0) for j in range(3)] for i in range(3)], LINKS / 1000)


def test_frames_of_links_give_the_results_of_their_files_and_are_stored():
    latency = NAMED / 1000
    bandwidth = NAMED.iloc[[2, 0, 1]] * 100
    latency.to_csv("latency.csv")
    bandwidth.to_csv("bandwidth.csv")
    files = {"latency_s": {"matrix": "latency.csv"}, "bandwidth_bytes_per_s": {"matrix": "bandwidth.csv"}}
    frames = {"latency_s": latency, "bandwidth_bytes_per_s": bandwidth}
    described = scenario(workers=3, network={**frames, "sharing": "none"})
    assert "the data frame of bandwidths: is matched by its labels" in said(described)
    gossim.run(described, out="frames")
    stored = gossim.load("frames/scenario.yaml")
    expected = gossim.run(scenario(workers=3, network={**files, "sharing": "none"})).probes
    pd.testing.assert_frame_equal(gossim.run(stored).probes, expected)


def test_the_hosts_of_a_replayed_log_are_compared_with_a_matrix():
    def on_hosts(*hosts):
        rows = "".join(f"{rank},{host},0.1\n" for rank, host in enumerate(hosts))
        file = f"{'_'.join(hosts)}.csv"
        Path(file).write_text(f"rank,host,step_time_s\n{rows}")
        return with_latency(NAMED / 1000, workers=len(hosts), compute={"time_s": {"replay": file}})

    assert "by position" not in said(on_hosts("oak", "elm", "yew"))
    assert "list each rank's host in the order of the ranks" in said(on_hosts("oak", "oak", "elm"))
    with pytest.raises(InputError, match="if ranks share a host, repeat its row and its column"):
        on_hosts("oak", "oak", "elm", "yew")


@pytest.mark.parametrize(
    "frame",
    [
        pd.DataFrame(PATH, NAMES, NAMES)[["yew", "oak", "elm"]].reset_index(),
        pd.DataFrame({"source": [1, 0], "target": [2, 1]}).set_index(["source", "target"]),
    ],
)
def test_the_labels_of_a_topology_may_be_in_a_column_or_in_the_index(frame):
    described = scenario(workers=3, algorithm={"name": "dpsgd"}, topology=frame)
    assert np.allclose(described.topology.build(3, 0).mixing().toarray(), PATH)


def test_a_column_of_weights_is_not_an_end_of_a_link():
    Path("links.csv").write_text("weight,one,other\n1,0,1\n2,1,2\n")
    described = scenario(workers=3, algorithm={"name": "dpsgd"}, topology={"name": "edge_list", "file": "links.csv"})
    assert np.allclose(described.topology.build(3, 0).mixing().toarray(), PATH)
    assert "its weights are not used" in said(described)


def test_the_size_of_a_matrix_market_file_is_not_a_link():
    Path("links.txt").write_text("%%MatrixMarket matrix coordinate pattern general\n3 3 2\n1 2\n2 3\n")
    with pytest.raises(InputError, match="is a matrix in the Matrix Market format"):
        scenario(workers=3, topology={"name": "edge_list", "file": "links.txt"})


def test_a_numbering_beside_the_index_is_reported():
    pd.DataFrame({"gpu": [2, 0, 1], "level": [9, 7, 8]}).to_csv("values.csv")
    described = scenario(workers=3, **averaging({"file": "values.csv", "column": "level"}))
    assert "column 2 is not read as labels" in said(described)


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("took 1 minute and 30 seconds", 90),
        ("seconds: 1.5", 1.5),
        ("took 1 day, 0:00:05", None),
        ("took 2×10^-1 s", None),
    ],
)
def test_a_suggested_pattern_reads_the_whole_time(text, seconds):
    Path("train.log").write_text("".join(f"step {step}, {text}\n" for step in range(20)), encoding="utf-8")
    hint = re.search(r"`(--pattern [^`]+)`", command("import", "log", "train.log", "--out", "steps.csv")[1])
    assert (hint is None) == (seconds is None)
    if hint:
        command("import", "log", "train.log", "--out", "steps.csv", *shlex.split(hint[1]))
        assert set(pd.read_csv("steps.csv")["seconds"]) == {seconds}


@pytest.mark.parametrize(("start", "is_doubtful"), [(5 * 10**12, True), (1_780_000_000 * 10**9, False)])
def test_only_a_unix_time_shows_its_unit_by_its_size(start, is_doubtful):
    pd.DataFrame({"step": range(9), "timestamp": start + 4 * 10**8 * np.arange(9)}).to_csv("log.csv", index=False)
    _, messages = command("import", "log", "log.csv", "--out", "steps.csv")
    assert ("states no unit" in messages) == is_doubtful


@pytest.mark.parametrize(("factor", "differ"), [(1.1, False), (10, True)])
def test_repeated_tests_that_differ_are_reported(factor, differ):
    Path("ping.txt").write_text("".join(logs.ping(ms, ms, source="192.0.2.1") for ms in (2, 2 * factor)))
    Path("nccl.txt").write_text("".join(logs.nccl_tests(bytes_per_s=rate) for rate in (1e10, 1e10 / factor)))
    assert ("their median is used" in said(with_latency({"matrix": "ping.txt"}))) == differ
    assert ("their median is used" in command("calibrate", "nccl.txt")[1]) == differ


def test_a_file_that_exhausts_the_memory_is_named(monkeypatch):
    def exhausted(path):
        raise MemoryError

    Path("links.csv").write_text("0,1\n1,2\n")
    monkeypatch.setattr(Path, "read_bytes", exhausted)
    with pytest.raises(InputError, match="links.csv: does not fit into the memory"):
        scenario(workers=3, topology={"name": "edge_list", "file": "links.csv"})
