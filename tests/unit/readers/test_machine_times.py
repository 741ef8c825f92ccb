"""The same step times, laid out as people keep them."""

from __future__ import annotations

import json
from pathlib import Path

import numpy as np
import pytest

from gossim import InputError
from gossim.readers.step_logs.options import LogChoices
from gossim.readers.step_logs.read import read_machine_times


def read(*contents):
    files = [Path(f"node{number}.csv") for number in range(1, len(contents) + 1)]
    for file, text in zip(files, contents, strict=True):
        file.write_text(text)
    return {name: times.tolist() for name, times in read_machine_times(files).seconds.items()}


@pytest.mark.parametrize("contents", [
    ["machine,step_time_ms\nnode1,500\nnode2,2000\nnode1,250\nnode2,1000\n"],
    ["step,node1_ms,node2_ms,node1_loss\n1,500,2000,7\n2,250,1000,6\n"],
    ["node1 (s);node2 (ms)\n0,5;2000\n0,25;1000\n"],
    ["Times of our cluster\n\nnode1_ms,node2_ms\n500,2000\n250,1000\n"],
    ["node1,node2\nms,s\n500,2\n250,1\n"],
    [",node1_step_time_s,node2_step_time_s\n0,0.5,2\n1,0.25,1\n"],
    ["step,time_ms\n1,500\n2,250\n", "seconds\n2\n1\n"],
])  # fmt: skip
def test_every_layout_gives_the_same_times(contents, folder):
    assert read(*contents) == {"node1": [0.5, 0.25], "node2": [2, 1]}


@pytest.mark.parametrize(("text", "rule"), [
    ("gpu0_util,gpu1_util\n90,80\n", "no column that is known to hold step times, only gpu0_util"),
    ("gpu0_MB,gpu1_MB\n90,80\n", "gpu0_MB"),
    ("node1,node2\n90,80\n", "states no unit .* `unit: s` or `unit: ms`"),
    ("host,time_s,gpu0_ms,gpu1_ms\na,1,2,3\n", "may be in time_s, or in gpu0_ms"),
    ("node1_s,node2_s\n1,2\n1,0\n", "line 3: node2_s = '0'"),
    ("rank,step_ms,iter_ms\n0,1,2\n", "step_ms gives steps of 1 ms, and iter_ms gives 2 ms"),
    ("rank,seconds\n0,1\n,2\n", "line 3: rank = '': must name a machine"),
    ("time,host\n" + "".join(f"{1000 + n},a\n" for n in range(20)), "only increase"),
])  # fmt: skip
def test_ambiguous_layouts_are_rejected(text, rule, folder):
    with pytest.raises(InputError, match=rule):
        read(text)


@pytest.mark.parametrize("layout", [
    "host,rank,seconds\n{0},0,{1}\n{0},1,{2}\n",
    "node,gpu,seconds\n{0},0,{1}\n{0},1,{2}\n",
    "host,gpu0_s,gpu1_s\n{},{},{}\n"
])  # fmt: skip
def test_equal_ranks_on_different_hosts_are_distinct(layout, folder):
    assert list(read(layout.format("a", 1, 2), layout.format("b", 3, 4)).values()) == [[1], [2], [3], [4]]


@pytest.mark.parametrize("text", ["local_rank,seconds\n0,1\n1,2\n", "rank,seconds\n0,1\n1,2\n", "gpu0_s,gpu1_s\n1,2\n"])
def test_the_same_rank_in_two_files_needs_its_host(text, folder):
    with pytest.raises(InputError, match="add `worker: .?file"):
        read(text, text)


@pytest.mark.parametrize("files", [["all.csv"], ["0.csv", "1.csv", "2.csv"]])
@pytest.mark.parametrize(("spread_ms", "subtract", "count"), [(1, None, 1), (1, "0s", 0), (300, None, 0)])
def test_times_that_agree_in_each_step_may_include_communication(files, spread_ms, subtract, count, folder):
    rng = np.random.default_rng(0)
    times_ms = rng.uniform(900, 1100, 40) + rng.uniform(0, spread_ms, (3, 40))
    rows = ["".join(f"{rank},{step},{times_ms[rank, step]:.1f}\n" for step in range(rank, 40)) for rank in range(3)]
    for name, text in [*enumerate(rows), ("all", "".join(rows))]:
        Path(f"{name}.csv").write_text(f"rank,step,step_time_ms\n{text}")
    reports = read_machine_times(files, LogChoices(subtract=subtract)).reports
    assert sum("counted twice" in warning for report in reports for warning in report.warnings) == count


@pytest.mark.parametrize("pattern", [None, r'"step_time_ms": (?P<time_ms>\d+)'])
def test_indented_json_does_not_lose_its_ranks(pattern, folder):
    steps = [{"rank": rank, "step": step, "step_time_ms": 100 + 400 * rank} for step in range(20) for rank in range(2)]
    Path("log.json").write_text(json.dumps(steps, indent=2))
    with pytest.raises(InputError, match="one JSON object per line"):
        read_machine_times(["log.json"], LogChoices(pattern=pattern))
