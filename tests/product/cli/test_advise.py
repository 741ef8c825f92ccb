"""`gossim advise`, from files to a sentence."""

from __future__ import annotations

import re
from pathlib import Path
from statistics import median

import pandas as pd
import pytest

import gossim
from gossim import Results
from support.advice import keep_candidates, step_times, stored_tables
from support.commands import TERMINAL, gossim_command

pytestmark = pytest.mark.system

LINKS = ("--latency", "0", "--bandwidth", "1MB/s", "--jobs", "1", "--seeds", "3")
TWO = ("--step-time", "1s", "--workers", "2", *LINKS)


@pytest.fixture
def advise(folder, monkeypatch):
    monkeypatch.setattr("gossim.report.page.charts", lambda _: [])
    monkeypatch.setattr("gossim.report.page.animation", lambda _: None)
    monkeypatch.setitem(TERMINAL, "COLUMNS", "200")  # so that no table is split
    return lambda *arguments: gossim_command("advise", *arguments, "--details", cwd=folder)


def test_timing_only_advice_reports_step_times_and_the_effect_of_a_change(advise, monkeypatch):
    keep_candidates(monkeypatch, "ddp_buckets", "accumulate_4", "diloco_overlap", "gosgd_push", "dpsgd")
    done = advise(*TWO, "--model-size", "2MB", "--price", "$3600", "--what-if", "compute.time_s*=2")
    # DDP's first bucket, 1 MiB of 2 MB, is ready after 0.68 s, and the link is busy for 2 s from then on.
    assert re.search(r"allreduce +\d +3 +6 +– +\+33% +\+33%", done.stdout)
    assert re.search(r"ddp +\d +2\.68 ", done.stdout)
    lead = Path("runs/advice/advice.txt").read_text().split("\n\n")[0]
    where_time_goes, remedy, *answer = lead.splitlines()
    assert where_time_goes == "Under DDP, a worker spends 63% of its time communicating and 37% computing."
    assert remedy.startswith("The cheapest remedy is to send 16-bit numbers")
    assert len(answer) == 3
    assert done.stdout.index(lead) < done.stdout.index("rank") < done.stdout.index("Caveats:")
    assert done.stdout.count("break-even") == 2  # the heading, and its definition in the caption
    assert "after gossip" not in done.stdout
    assert "can carry only" not in done.stdout
    page = Path("runs/advice/report.html").read_text()
    assert page.index(answer[-1]) < page.index("<table>") < page.index("Caveats")


@pytest.mark.slow
def test_machines_are_matched_by_name_and_a_large_model_is_not_replaced(advise):
    Path("steps.csv").write_text("Host;Step time (ms)\nb;100,5\na;300\n")
    Path("ping.csv").write_text("ms,a,b\na,0,1\nb,1,0\n")
    done = advise(
        "steps.csv", *LINKS, "--latency", "ping.csv", "--model", "logistic", "--data", "digits", "--minutes", "0"
    )
    assert "0 (a): 0.3 s, 1 (b): 0.101 s" in done.stdout
    assert "was not trained" in done.stdout


@pytest.mark.parametrize(("log", "labels", "first_s", "expected_text"), [
    ("rank,host,seconds\n0,a,1\n1,b,2\n", "ba", 2.0, r"worker 0 \(1\): median 2 s.*worker 1 \(0\): median 1 s"),
    ("node,seconds\n2,1\n10,2\n", ["node10", "node2"], 2.0, r"0 \(10\): median 2 s.*1 \(2\): median 1 s"),
    ("rank,seconds\n0,1\n1,2\n", "ba", 1.0, "matched by position: 0 is b, 1 is a"),
])  # fmt: skip
def test_a_matrix_is_matched_by_host_or_number_before_position(advise, log, labels, first_s, expected_text):
    Path("steps.csv").write_text(log)
    Path("ping.csv").write_text("ms,{0},{1}\n{0},0,1\n{1},1,0\n".format(*labels))
    done = advise("steps.csv", *LINKS, "--latency", "ping.csv", "--model-size", "1kB", "--dry-run")
    assert re.search(expected_text, done.stdout, re.S)
    stored = stored_tables("steps.csv", latency="ping.csv", bandwidth="1MB/s", model_size="1kB")
    assert stored == [f"rank,seconds\n0,{first_s}\n1,{3 - first_s}\n"]


@pytest.mark.slow
def test_the_times_of_a_log_can_be_multiplied(advise):
    Path("steps.csv").write_text("node 1 (s),node_2_s\n0.25,0.5\n")
    slow = ("--set", "compute.stragglers.0.factor=4")
    done = advise("steps.csv", *LINKS, *slow, "--model-size", "2MB", "--what-if", "compute.time_s*=2")
    assert re.search(r"allreduce +\d +3 +– +\+33%", done.stdout), done.stdout + done.stderr


def test_the_written_scenario_reproduces_the_answer(advise, monkeypatch):
    for name, value in {
        "PILOT_ROUNDS": 15,
        "EVEN_PROBES": 8,
        "FACTORS": (0.5, 1),
        "PILOT_FACTORS": (1, 10, 1e40),
    }.items():
        monkeypatch.setattr(f"gossim.decide.advice.training.{name}", value)
    keep_candidates(monkeypatch, "alone", "alone_momentum", "diloco_overlap", "adpsgd", "no_communication")
    monkeypatch.setattr("gossim.runner.tuning.rounds.MAX_ROUNDS", 1)
    monkeypatch.setattr("gossim.decide.advice.timing.STEPWISE_ROUNDS", 41)
    done = advise(*TWO, "--model", "logistic", "--data", "digits", "--model-size", "3MB")
    assert "stands in for your model" in done.stdout
    assert "test data" not in done.stdout
    results = Results.open("runs/advice/run")
    assert gossim.run("runs/advice/scenario.yaml").probes.equals(results.probes)
    trials = pd.read_parquet("runs/advice/run/trials.parquet")
    assert set(trials.groupby("arm").size()) <= {*range(4, 9, 2)}  # two rates and those of a wider grid, on two seeds
    assert not {*trials["seed"]} & {*results.scenario.seeds}


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ((), "the latency"),
        ((*TWO, "--model-size", "7B"), "are 14GB"),
        ((*TWO, "--model-size", "1MB", "--batch-size", "8"), "need --model"),
        ((*TWO, "--model", "logistic", "--data", "digits", "--what-if", "problem.batch_size*=8"), "would stay"),
        (("--step-time", "120"), "needs a unit"),
        ((*TWO, "--price", "2,50"), "decimal point"),
        ((*TWO, "--model-size", "1MB", "--what-if", "network*=2"), "only numbers"),
        ((*TWO, "--model-size", "1MB", "--what-if", "network.latensy_s=2"), "latency_s"),
    ],
)
def test_invalid_options_are_rejected(advise, arguments, words):
    done = advise(*arguments)
    assert (done.returncode, words in done.stderr) == (2, True)


def times_by_arm(done):
    assert done.returncode == 0, done.stderr
    return {arm: float(time) for arm, time in re.findall(r"^ (\w+) +(?:\d+|–) +([\d.]+) ", done.stdout, re.M)}


def write_log(length, position, stalled):
    """Write a log with steps of 0.2 s, and one stall that raises the mean to 0.25 s on each `stalled` worker."""
    rows = (
        f"{rank},{0.2 + 0.05 * length * (stalls and step == position)}\n"
        for rank, stalls in enumerate(stalled)
        for step in range(length)
    )
    Path("steps.csv").write_text("rank,seconds\n" + "".join(rows))


@pytest.mark.parametrize(
    ("length", "position", "stalled"),
    [
        (200, 50, [True, True]),
        pytest.param(2000, 5, [False, True], marks=pytest.mark.slow),
        pytest.param(500, 499, [False, True], marks=pytest.mark.slow),
        pytest.param(1000, 200, [True, True, True], marks=pytest.mark.slow),
        pytest.param(2000, 1999, [True, True], marks=pytest.mark.slow),
    ],
)
def test_step_times_represent_the_whole_log(advise, length, position, stalled):
    write_log(length, position, stalled)
    times = times_by_arm(advise("steps.csv", *LINKS, "--bandwidth", "1GB/s", "--model-size", "1kB"))
    assert times["allreduce"] == 0.25
    independent_s = len(stalled) / sum(1 / (0.25 if stalls else 0.2) for stalls in stalled)
    expected = {"gosgd_push": independent_s, "adpsgd": independent_s, "backup": 0.25 * 3 / 2}
    times.pop("balanced", None)  # its machines have other batches
    assert times == pytest.approx({arm: expected.get(arm, 0.25) for arm in times}, rel=0.01)


@pytest.mark.slow
@pytest.mark.parametrize("position", [5, 900])
def test_the_time_to_the_target_includes_its_share_of_stalls(advise, position, monkeypatch):
    for name, value in {"PILOT_ROUNDS": 30, "EVEN_PROBES": 8, "FACTORS": (0.5, 1), "PILOT_FACTORS": (1, 10)}.items():
        monkeypatch.setattr(f"gossim.decide.advice.training.{name}", value)
    write_log(1000, position, [True, True])
    scenario = "{workers: 2, compute: {time_s: {replay: steps.csv, worker: rank, column: seconds}}}"
    Path("s.yaml").write_text(scenario)
    done = advise("s.yaml", *LINKS, "--bandwidth", "1GB/s", "--model", "logistic", "--data", "digits")
    results = Results.open("runs/advice/run")
    reached = results.probes.query(f"arm == 'allreduce' and validation_loss <= {results.scenario.target.goal}")
    rounds = median(reached.groupby("seed")["gradient_steps"].first() / 2)
    assert times_by_arm(done)["allreduce"] == pytest.approx(0.25 * rounds, rel=0.01)
    assert "over the whole log" in done.stdout


def test_two_matrices_are_matched_by_their_labels(advise):
    Path("latency.csv").write_text("ms,a,b,c\na,0,1,100\nb,1,0,1\nc,100,1,0\n")
    Path("rates.csv").write_text("Mbit/s,c,a,b\nc,0,80,8000\na,80,0,8000\nb,8000,8000,0\n")
    times = step_times(["allreduce"], workers=3, latency="latency.csv", bandwidth="rates.csv", model_size="3MB")
    assert times["allreduce"] == pytest.approx(0.5, abs=5e-4)  # 0.1 s, and twice 0.1 s + 1 MB at 10 MB/s from a to c
    options = ["--latency", "latency.csv", "--bandwidth", "rates.csv", "--model-size", "3MB", "--step-time", "100ms"]
    assert "would reorder the machines" in advise(*options, "--what-if", "network.latency_s=0").stderr


def test_a_measured_allreduce_includes_its_reduction_time(folder):
    rows = (f"point_to_point,2,{n},{1e-4 + n / 1e9}\nallreduce,4,{n},{6e-4 + 3 * n / 1e9}\n" for n in (1000, 10**8))
    Path("times.csv").write_text("operation,workers,size_bytes,seconds\n" + "".join(rows))
    expected = {"allreduce": 0.401, "local_4": 0.1 + 0.301 / 4, "local_16": 0.1 + 0.301 / 16}
    assert step_times(expected, workers=4, network="times.csv", model_size="100MB") == pytest.approx(expected, abs=5e-4)


def test_the_page_has_file_names_instead_of_absolute_paths(advise, folder, monkeypatch):
    keep_candidates(monkeypatch, "dpsgd")
    (private := folder / "private files").mkdir()
    (private / "s.yaml").write_text("workers: 2\n")
    for rank in range(2):
        (private / f"rank{rank}.csv").write_text("step_time_s\n" + "1.0\n1.1\n" * 10)
    done = advise(*sorted(private.iterdir()), "--model-size", "1MB", *LINKS)
    assert done.returncode == 0, done.stderr
    page = Path("runs/advice/report.html").read_text()
    assert "rank1.csv" in page
    assert "private files" not in page
    assert folder.name not in page
