"""Scenarios, `calibrate` and `import` read logs and network tests as `advise` does."""

from __future__ import annotations

import re
import time
import tracemalloc
from pathlib import Path

import pandas as pd
import pytest
import yaml

import gossim
from support import logs
from support.commands import gossim_command
from support.scenarios import scenario

LINKS = {"latency_s": 0, "bandwidth_bytes_per_s": None, "message_bytes": 10**6}


def step_s(collective="ring", **sections):
    """Return the time of an all-reduce step among four workers, and the scenario's warnings."""
    usual = {"workers": 4, "problem": None, "network": LINKS, "compute": {"time_s": "10 it/s"}}
    algorithm = {"name": "allreduce", "collective": collective}
    found = scenario(**usual | sections, algorithm=algorithm, until={"gradient_steps": 24}, probe={"every_s": 99})
    return gossim.run(found, quiet=True).summary()["time_s"].item() / 6, "\n".join(found.warnings)


def test_a_scenario_replays_the_log_of_one_rank_on_all_workers(folder):
    Path("train.log").write_text(logs.megatron([700, 900]))
    assert step_s(compute={"time_s": {"replay": "train.log"}})[0] == pytest.approx(0.8)


def test_a_scenario_that_names_its_columns_keeps_every_row_and_its_hints_can_be_pasted(folder):
    rows = ["train,40", "train,0.2", "val,0.1", "train,0.2", "train,0.2", "train,0.2"]
    Path("a.csv").write_text("rank,mode,seconds\n" + "".join(f"{rank},{row}\n" for row in rows for rank in range(4)))
    section = {"replay": "a.csv", "worker": "rank", "column": "seconds"}
    time_s, warnings = step_s(compute={"time_s": section})
    assert time_s == pytest.approx(40.9 / 6)
    pasted = yaml.safe_load("\n".join(re.findall("`(.*?)`", warnings)))
    assert step_s(compute={"time_s": section | pasted})[0] == pytest.approx(0.2)


def test_a_scenario_reads_ping_iperf_and_nccl_tests(folder):
    Path("tests.txt").write_text(logs.ping(4) + logs.iperf())
    network = LINKS | {key: {"matrix": "tests.txt"} for key in ("latency_s", "bandwidth_bytes_per_s")}
    assert step_s(network=network | {"sharing": "fair"})[0] == pytest.approx(0.1 + 6 * (0.002 + 0.25e6 / 1e8))
    Path("nccl.txt").write_text(logs.nccl_tests(latency_s=1e-3))
    assert step_s({"name": "measured", "file": "nccl.txt"})[0] == pytest.approx(0.1 + 6 * (1e-3 + 0.25e6 / 1e10))


def test_a_scenario_reads_a_price_as_printed():
    prices = scenario(prices={"worker_per_hour": "$2.49/hr"}).arms["arm"].prices
    assert (prices.worker_per_hour, prices.currency) == (2.49, "$")


NOISE = "box0:1:1 [0] NCCL INFO comm 0x55 rank 0 nranks 4 cudaDev 0 - Init COMPLETE\n"


@pytest.mark.parametrize(
    "texts",
    [
        [logs.nccl_tests()],
        [logs.nccl_tests("ab" * 4, is_old=True, listed=False)],
        [re.sub("(?m)^", "[1,0]<stdout>:", NOISE + logs.nccl_tests().replace("-1 ", "-1" + NOISE, 1))],
        [logs.nccl_tests(share=1, bytes_per_s=1e9) + logs.nccl_tests(), logs.nccl_tests("ab")],
        [logs.ping(0.01), logs.iperf_json(8e10)],
    ],
    ids=["current", "old_without_ranks", "mpirun_with_debug_lines", "several_runs", "ping_and_iperf"],
)
def test_calibrate_recovers_the_links(folder, texts):
    for number, text in enumerate(texts):
        Path(f"{number}.txt").write_text(text)
    done = gossim_command("calibrate", *(f"{number}.txt" for number in range(len(texts))), cwd=folder)
    network = yaml.safe_load(done.stdout)["network"]
    assert network["latency_s"] == pytest.approx(5e-6, abs=0.05e-6)  # times are printed to 0.1 µs
    assert network["bandwidth_bytes_per_s"] == 1e10
    assert len(texts) > 1 or ("measured [s]" in done.stderr and "1,073,741,824" in done.stderr)


@pytest.mark.parametrize(
    ("kind", "text"),
    [("torchtitan", logs.torchtitan(0.5)), ("megatron", logs.megatron([500])), ("log", "step,it/s\n0,2\n")],
    ids=["torchtitan", "megatron", "log"],
)
def test_import_converts_a_log(folder, kind, text):
    Path("train.log").write_text(text)
    done = gossim_command("import", kind, "train.log", "--subtract", "100ms", "--out", "steps.csv", cwd=folder)
    assert done.returncode == 0, done.stderr
    assert set(pd.read_csv("steps.csv")["seconds"]) == {0.4}


@pytest.mark.parametrize("times", ["seconds", "timestamp"])
@pytest.mark.parametrize("name", ["batch_size", "train/microBatchSize", "bs"])
def test_several_batch_sizes_cause_a_warning_whose_hint_selects_one(folder, name, times):
    cells = {"seconds": [0.1, 0.1, 0.1, 0.4, 0.4, 0.4], "timestamp": [0.1, 0.2, 0.3, 0.7, 1.1, 1.5]}
    pd.DataFrame({"step": range(6), name: [32] * 3 + [128] * 3, times: cells[times]}).to_csv("a.csv", index=False)
    warning = f"{name} has the values 32, 128"
    assert warning in gossim_command("import", "log", "a.csv", "--out", "steps.csv", cwd=folder).stderr
    _, warnings = step_s(compute={"time_s": {"replay": "a.csv"}})
    assert re.search(f"{warning}.*`where: {name}=32`", warnings)
    time_s, warnings = step_s(compute={"time_s": {"replay": "a.csv", "where": f"{name}=32"}})
    assert time_s == pytest.approx(0.1)
    assert "has the values" not in warnings


def test_a_column_batch_that_does_not_count_the_steps_causes_a_warning(folder):
    Path("a.csv").write_text("step,batch,seconds\n0,32,0.1\n1,32,0.1\n2,128,0.4\n3,128,0.4\n")
    assert "`where: batch=32`" in step_s(compute={"time_s": {"replay": "a.csv"}})[1]


@pytest.mark.slow
@pytest.mark.parametrize("is_text", [False, True])
def test_reading_a_log_takes_linear_time_and_memory(folder, is_text):
    def cost(lines):
        table = "rank,step,step_ms\n" + "".join(f"{n % 8},{n // 8},{200 + n % 97}\n" for n in range(lines))
        Path("log").write_text(logs.megatron([200 + n % 97 for n in range(lines)]) if is_text else table)
        tracemalloc.start()
        start_s = time.process_time()
        gossim.advise("log", workers=8, latency=0, bandwidth=1e9, model_size=1, dry_run=True, quiet=True)
        spent = time.process_time() - start_s, tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        return spent

    _, small, large = cost(100), cost(4_000), cost(32_000)
    assert large[0] < 16 * small[0]  # quadratic growth would give 64
    assert large[1] < 10 * small[1]
