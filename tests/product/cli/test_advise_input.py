"""What `gossim advise` understands of logs, network tests and options. Each hint is pasted, and gives its reading."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest

import gossim
from gossim import InputError
from support import logs
from support.commands import ROOT, gossim_command

DEFAULTS = {"--latency": "1ms", "--bandwidth": "1GB/s", "--model-size": "1MB"}
TWO = "--step-time 100ms --workers 2"


@pytest.fixture
def dry_run(folder):
    """Return a function that writes `log` to log.csv and `files`, and runs `advise --dry-run` with default links."""

    def run(log, options="", **files):
        for name, text in ({"log_csv": log} if log else {}).items() | files.items():
            Path(name.replace("_", ".")).write_text(text)
        defaults = [word for pair in DEFAULTS.items() if pair[0] not in options for word in pair]
        defaults = defaults[-2:] if "--network" in options or "--places" in options else defaults
        return gossim_command(
            "advise", *["log.csv"] * bool(log), *defaults, *shlex.split(options), "--dry-run", cwd=folder
        )

    return run


def table(header, row, count=12):
    return "".join(f"{line}\n" for line in [header, *map(row, range(count))])


def means(done):
    assert done.returncode == 0, done.stderr
    return re.findall(r"max .*, mean (.*);", done.stdout)


def hints(done):
    return re.findall(r"`(--[^`]+)`", done.stderr)


def ranks(header, cells, count=12):
    """Return a table in which two ranks alternate. `cells` maps the rank and its step to the rest of a row."""
    return table(f"rank,{header}", lambda n: f"{n % 2},{cells(n % 2, n // 2)}", count)


LOGS = {
    "column_names": (ranks("iter_time_ms", lambda *_: 200), "", ["200 ms"] * 2),
    "namespace": (ranks("time_metrics/end_to_end(s)", lambda *_: 2), "", ["2 s"] * 2),
    "rate": (ranks("train/steps_per_second", lambda rank, _: 4 + rank), "", ["250 ms", "200 ms"]),
    "as_printed": (ranks("time", lambda rank, _: ["1.2s/it", "4it/s"][rank]), "", ["1.2 s", "250 ms"]),
    "wrong_column": (ranks("time_s,iter_time_s", lambda _, k: f"{1 + k // 5},0.2", 60), "", ["200 ms"] * 2),
    "coarse_clock": (ranks("step,timestamp", lambda _, k: f"{k},{1700000000 + (k + 2) // 5}", 60), "", ["200 ms"] * 2),
    "restart": (ranks("step,timestamp", lambda _, k: f"{k % 3},2026-01-01T00:{k // 3}0:0{k}Z"), "", ["1 s"] * 2),
    "workers_merged": (
        table("global_rank,local_rank,step_time_ms", lambda n: f"{n % 4},{n % 2},{300 if n % 4 == 3 else 100}"),
        "",
        ["100 ms"] * 3 + ["300 ms"],
    ),
    "node_ranks": (
        table("node_rank,local_rank,seconds", lambda n: f"{n // 2},{n % 2},{n + 1}", 4),
        "",
        ["1 s", "2 s", "3 s", "4 s"],
    ),
    "name_twice": ("machine,step_time_ms\nParis,100\ntokyo,200\nparis,500\n", "", ["300 ms", "200 ms"]),
    "one_log": ("step,step_time_s\n0,0.2\n1,0.2\n", "--workers 3", ["200 ms"]),
    "lightning": ("epoch,step,step_time_s,val_loss\n0,49,0.1,\n0,49,,1.3\n1,99,0.3,\n", "--workers 2", ["200 ms"]),
    "wandb_chart": (
        logs.wandb_chart({"Step": [0, 1]}, {"rank0 - step_time_s": [0.2, ""], "rank1 - step_time_s": [0.3, 0.3]}),
        "",
        ["200 ms", "300 ms"],
    ),
    "wandb_clock": (
        logs.wandb_chart({"Relative Time (Process)": [10, 20, 40]}, {"sun-1 - _step": [0, 50, 150]}),
        "--workers 2",
        ["200 ms"],
    ),
    "wandb_history": (
        table(",_step,_runtime,train/global_step", lambda n: f"{n},{n},{5 + 2.5 * n},{10 * n}"),
        "--workers 2",
        ["250 ms"],
    ),
    "final_summary": ("step,steps_per_second,_runtime\n0,,1.5\n9,,6\n18,7,10.5\n", "--workers 2", ["500 ms"]),
    "uneven_rows": ("step,runtime_s\n0,1\n1,2\n10,2.9\n", "--workers 2 --clock runtime_s", ["190 ms"]),
    "megatron": (logs.megatron([2500, 800, 810, 790, 800]), "--workers 8", ["800 ms"]),
    "torchtitan": (logs.torchtitan(1.25) + logs.torchtitan(1.5, rank=1), "", ["1.25 s", "1.5 s"]),
    "pattern": (
        table("start", lambda n: f"gpu{n % 2} it {n // 2} took {100 + 50 * (n % 2)} ms"),
        r"--pattern 'gpu(?P<rank>\d) it (?P<step>\d+) took (?P<x>\d+)'",
        ["100 ms", "150 ms"],
    ),
}


@pytest.mark.parametrize("case", LOGS)
def test_a_log_gives_the_right_step_times(dry_run, case):
    log, options, expected = LOGS[case]
    assert means(dry_run(log, options)) == expected
    assert not Path("runs").exists()


READINGS = {
    "communication_twice": (
        ranks("step_time_s,compute_time_s,comm_time_s", lambda rank, _: ["0.5,0.1,0.4", "0.5,0.3,0.2"][rank]),
        ["100 ms", "300 ms"],
        [["500 ms"] * 2],
    ),
    "communication": (ranks("step_ms,allreduce_ms", lambda *_: "500,200"), ["300 ms"] * 2, [["500 ms"] * 2]),
    "unknown_communication": (ranks("step_ms,grad_sync_ms", lambda *_: "500,200"), ["500 ms"] * 2, [["300 ms"] * 2]),
    "unknown_name": (ranks("time_s,tick_ms", lambda *_: "3,200"), ["3 s"] * 2, [["200 ms"] * 2]),
    "equal_names": (ranks("step_ms,iter_ms", lambda *_: "1,2"), None, [["1 ms"] * 2, ["2 ms"] * 2]),
    "no_unit": (ranks("step_time", lambda *_: 2), ["2 s"] * 2, [["2 s"] * 2, ["2 ms"] * 2]),
    "warm_up": (
        ranks("seconds", lambda _, k: [40, 20, 9, 9, 0.5, *[0.2] * 15][k], 40),
        ["200 ms"] * 2,
        [["4.075 s"] * 2],
    ),
    "slow_start": (ranks("seconds", lambda _, k: 1 if k else 4), ["1.5 s"] * 2, [["1 s"] * 2]),
    "rare_stall": (
        ranks("seconds", lambda r, k: 0.2 + 9 * (r and k == 30), 100),
        ["200 ms", "380 ms"],
        [["200 ms"] * 2],
    ),
    "rows_of_many_steps": (ranks("step,elapsed_s", lambda _, k: f"{50 * k},10"), ["200 ms"] * 2, [["10 s"] * 2]),
    "logging_interval": (ranks("step,seconds", lambda _, k: f"{50 * k},10"), ["10 s"] * 2, [["200 ms"] * 2]),
    "rows_of_epochs": (ranks("epoch,time_s", lambda _, k: f"{k},30"), ["30 s"] * 2, [["300 ms"] * 2]),
    "rising": (ranks("step,time_s", lambda _, k: f"{k},{1 + k / 2}", 22), None, [["500 ms"] * 2, ["3.5 s"] * 2]),
    "evaluation_rows": (
        ranks("mode,time_s", lambda _, k: ["train,0.3", "val,0.1"][k % 2]),
        ["300 ms"] * 2,
        [["200 ms"] * 2],
    ),
    "hidden_workers": (
        ranks("gpu,seconds", lambda _, k: f"{k % 2},{1 + 2 * (k % 2)}"),
        ["2 s"] * 2,
        [["1 s", "3 s"] * 2, ["1 s"] * 2],
    ),
    "column_per_worker": ("paris_ms,tokyo_ms\n100,200\n", None, [["100 ms"], ["100 ms", "200 ms"]]),
    "tensorboard": (logs.tensorboard(0.4, [0, 7, 9, 30], 0.25), ["400 ms"], [["250 ms"], ["360 ms"]]),
    "tqdm": (table("", lambda n: f"\r {n}%|# | {n}/99 [00:03, {['1.20s/it', '1.25it/s'][n % 2]}]"), None, [["1 s"]]),
    "text": (table("parameters: 10M", lambda n: f"iter {n}: loss 4.2, time 200.5ms, mfu 3%"), None, [["200.5 ms"]]),
    "json_lines": (table("", lambda n: f'{{"step": {n}, "data_time": 1, "step_time_ms": 90}}'), None, [["90 ms"]]),
}


@pytest.mark.parametrize("case", READINGS)
def test_a_log_with_two_readings_names_the_option_for_each(dry_run, case):
    log, usual, others = READINGS[case]
    options = "" if log.startswith("rank") else "--workers 2"
    done = dry_run(log, options)
    assert means(done) == usual if usual else done.returncode == 2
    assert [means(dry_run(log, f"{options} {hint}")) for hint in hints(done)] == others


@pytest.mark.parametrize(("log", "options", "words"), [
    ("host,seconds\nn1,1\nn-01.lan,1\n", "", "n1 and n-01.lan are read as two machines"),
    (logs.megatron([800] * 3).replace("iteration       20", "iteration"), "--workers 2", "left out, in line 4"),
    ("step,timestamp\n0,46024.1\n9,46024.2\n", "--workers 2", "if a spreadsheet saved dates as days"),
    (ranks("seconds", lambda *_: 1), "--latency f.txt --workers 3 --independent", "a latency of 0 for 2 links"),
], ids=["similar_names", "damaged_line", "days", "free_link"])  # fmt: skip
def test_doubtful_input_causes_a_warning(dry_run, log, options, words):
    done = dry_run(log, options, f_txt="ms,a,b,c\na,0,1,0\nb,1,0,1\nc,0,1,0\n")
    assert (done.returncode, words in done.stderr) == (0, True), done.stderr


def test_the_record_names_columns_dropped_rows_workers_and_units(dry_run):
    log = ranks("mode,loss,step_ms", lambda rank, k: f"{'val' if k > 4 else 'train'},1.5,{100 * (1 + rank) + k}")
    assert dry_run(log, "--price '$2.49/hr' --bandwidth 10Gbit/s").stdout.splitlines()[1:-1] == [
        "  log.csv: table with 12 rows",
        "    used: step_ms (step times, in milliseconds); rank (worker); mode (selects rows)",
        "    ignored: loss",
        "    dropped: 2 rows with mode = val",
        "  workers: 2",
        "  step times: replayed from the log",
        "    worker 0: median 102 ms, p99 104 ms, max 104 ms, mean 102 ms; 5 times",
        "    worker 1: median 202 ms, p99 204 ms, max 204 ms, mean 202 ms; 5 times",
        "  latency: 1 ms one way",
        "  bandwidth: 10 Gbit/s (1.25 GB/s) in each direction",
        "  model size: 1 MB (1,000,000 bytes)",
        "  price: 2.49 $ per worker and hour",
    ]


def test_the_same_rank_in_two_files_and_another_number_of_workers_have_two_readings(dry_run):
    files = {"a_log": logs.torchtitan(1), "b_log": logs.torchtitan(3)}
    apart, joined = hints(dry_run("", "a.log b.log", **files))
    assert means(dry_run("", f"a.log b.log {apart}")) == ["1 s", "3 s"]
    assert means(dry_run("", f"a.log b.log --workers 2 {joined}")) == ["2 s"]
    done = dry_run("", options := f"a.log b.log {apart} --workers 5")
    assert [means(dry_run("", f"{options} {hint}")) for hint in hints(done)] == [["1 s", "3 s"], ["2 s"]]


def test_a_change_to_more_workers_than_the_log_has_names_a_remedy(dry_run):
    log, options = ranks("seconds", lambda rank, _: 1 + 2 * rank), "--what-if workers*=2"
    assert [means(dry_run(log, f"{options} {hint}")) for hint in hints(dry_run(log, options))] == [["2 s"]]


def fact(done, topic):
    assert done.returncode == 0, done.stderr
    return re.search(rf"^  {topic}: (.*?)( one way| \([^(]*\)( in each direction)?)?$", done.stdout, re.M)[1]


FASTEST = logs.iperf("8 Gbits/sec", remote="192.0.2.3")
VALUES = {
    "per_step": ("--step-time 1.2s/it", "", "step times", ["1.2 s"]),
    "per_second": ("--step-time '4 it/s'", "", "step times", ["250 ms"]),
    "bare_time": ("--step-time 120", "", "step times", ["120 s", "120 ms"]),
    "bare_bandwidth": ("--bandwidth 941000000", "", "bandwidth", ["7.528 Gbit/s", "941 Mbit/s"]),
    "model_size": ("--model-size 14Gb", "", "model size", ["1.75 GB", "14 GB"]),
    "parameters": ("--model-size 7e9", "", "model size", ["7 GB", "14 GB", "28 GB"]),
    "bare_latency": ("--latency f.txt", ",a,b\na,0,0.25\nb,0.25,0\n", "latency", ["250 ms", "250 µs", "250 ms"]),
    "unusable_hint": ("--latency f.txt", "from/to,e,w\ne,3,70\nw,70,4\n", "latency", ["70 s", "70 ms", "70 s"]),
    "round_trips": ("--latency f.txt", "RTT (ms),a,b\na,0,8\nb,8,0\n", "latency", ["4 ms", "8 ms"]),
    "triangle": ("--latency f.txt", "ms,a,b\na,0,10\nb,0,0\n", "latency", ["10 ms", "0 s to 10 ms"]),
    "blank_half": ("--latency f.txt --workers 3", "ms,a,b,c\na,0\nb,1,0\nc,9,2,0\n", "latency", ["1 ms to 9 ms"]),
    "both_directions": (
        "--bandwidth f.txt",
        "Bidirectional (GB/s)\nD\\D 0 1\n0 9 40\n1 40 9\n",
        "bandwidth",
        ["320 Gbit/s", "160 Gbit/s"],
    ),
    "ping": ("--latency f.txt", logs.ping(39, 40, 41), "latency", ["20 ms"]),
    "slow_first_reply": ("--latency f.txt", logs.ping(10, 1, 1), "latency", ["2 ms", "500 µs"]),
    "ping_summaries": (
        "--latency f.txt",
        "rtt min/avg/max = 1/2/3 ms\nrtt min/avg/max = 8/9/9 ms\n",
        "latency",
        ["4.5 ms", "1 ms"],
    ),
    "pings_of_two_senders": ("--latency f.txt", logs.ping(2) + logs.ping(8), "latency", ["4 ms", "1 ms"]),
    "macos_ping": ("--latency f.txt", "round-trip min/avg/max/stddev = 7.1/8.0/9.3/0.4 ms\n", "latency", ["4 ms"]),
    "windows_ping": ("--latency f.txt", "Reply from 192.0.2.2: bytes=32 time=6ms TTL=64\n", "latency", ["3 ms"]),
    "translated_ping": ("--latency f.txt", "Risposta da 192.0.2.2: byte=32 durata=6ms TTL=64\n", "latency", ["3 ms"]),
    "iperf": ("--bandwidth f.txt", logs.iperf(), "bandwidth", ["800 Mbit/s"]),
    "iperf_bytes": ("--bandwidth f.txt", logs.iperf("100 MBytes/sec"), "bandwidth", ["838.9 Mbit/s"]),
    "iperf_interrupted": ("--bandwidth f.txt", logs.iperf("0.00 bits/sec"), "bandwidth", ["820 Mbit/s"]),
    "iperf_streams": (
        "--bandwidth f.txt",
        logs.iperf().replace("\n\n", "\n[SUM] 0.00-10.04 sec 2 GBytes 1.6 Gbits/sec receiver\n"),
        "bandwidth",
        ["1.6 Gbit/s"],
    ),
    "iperf_json": ("--bandwidth f.txt", logs.iperf_json(9e8) * 2, "bandwidth", ["900 Mbit/s"]),
    "two_links": ("--bandwidth f.txt", logs.iperf() + FASTEST, "bandwidth", ["800 Mbit/s", "8 Gbit/s"]),
    "both_tests": ("--network f.txt", logs.ping(40) + logs.iperf(), "latency", ["20 ms"]),
    "nccl_tests": ("--network f.txt", logs.nccl_tests(), "bandwidth", ["80 Gbit/s"]),
}


@pytest.mark.parametrize("case", VALUES)
def test_a_value_keeps_its_meaning_and_each_hint_gives_another(dry_run, case):
    options, text, topic, expected = VALUES[case]
    done = dry_run("", f"{TWO} {options}", f_txt=text)
    pasted = [dry_run("", f"{TWO} {options} {hint}") for hint in hints(done)]
    assert [fact(one, topic) for one in (done, *pasted)] == expected


@pytest.mark.parametrize(("options", "text", "words"), [
    ("--bandwidth f.txt", logs.ping(4), "replace it by `--latency f.txt`"),
    ("--latency f.txt", logs.nccl_tests(), "replace it by `--network f.txt`"),
    ("--network f.txt", logs.nccl_tests(share=1), "busbw does not match an all-reduce of 4 ranks"),
    ("--latency f.txt", "PING b (192.0.2.2) 56(84) bytes of data.\n3 packets transmitted, 0 received", "no reply"),
    ("--bandwidth f.txt", "iperf3: error - unable to connect to server", "unable to connect"),
    ("--bandwidth f.txt", logs.iperf_json(9e8)[:-20], "is not valid JSON"),
    ("--unit ms", "", "`--set network.latency_s.unit=ms`"),
    ("--price 2/month", "", "per hour"),
    ("--optimizer adamv", "", "did you mean"),
    ("--what-if latency*=fast", "", "must be a number"),
])  # fmt: skip
def test_unusable_input_is_rejected_with_its_cause(dry_run, options, text, words):
    done = dry_run("", f"{TWO} {options}", f_txt=text)
    assert (done.returncode, words in done.stderr) == (2, True), done.stderr


def test_python_reads_the_same_and_spells_hints_as_keywords(folder):
    Path("a.csv").write_text("step,step_time\n0,200\n")
    Path("b.csv").write_text("a,b\n0,9\n9,0\n")
    options = {"latency": Path("b.csv"), "bandwidth": 1e9, "model_size": "1MB", "dry_run": True, "quiet": True}
    understood = gossim.advise("a.csv", **options)
    pasted = re.findall("`([^`]*'ms'[^`]*)`", "".join(understood.warnings))
    text = gossim.advise("a.csv", **options, **eval(f"dict({', '.join(pasted)})")).text()
    assert all(words in text for words in ("workers: 2", "mean 200 ms", "latency: 9 ms"))
    assert "warning" not in text
    with pytest.raises(InputError, match="did you mean 'column'"):
        gossim.advise("a.csv", columns="x")


def test_the_documented_dry_run_prints_what_the_page_shows(folder):
    page = (ROOT / "docs" / "guides" / "your_cluster.md").read_text(encoding="utf-8")
    Path("train.log").write_text(logs.megatron([9000, *[800, 810, 830] * 33], interval=1))
    Path("ping.txt").write_text(logs.ping(0.4))
    Path("iperf.txt").write_text(logs.iperf("9.41 Gbits/sec"))
    done = gossim_command(*re.search("gossim (advise .*--dry-run)", page)[1].split(), cwd=folder)
    assert f"```text\n{done.stdout.strip()}\n```" in page


def test_the_progress_bar_of_evaluation_is_told_from_that_of_training(dry_run):
    training = "".join(f" {n}%|#| {n}/100 [00:10<01:00,  2.00s/it]\n" for n in range(20))
    log = training + "100%|#| 5/5 [00:00<00:00, 40.00it/s]\n" * 5 + training
    suggested = [dry_run(log, f"--workers 2 {hint}") for hint in hints(dry_run(log, "--workers 2"))]
    assert [means(done) for done in suggested] == [["2 s"], ["25 ms"]]
    mixed = dry_run(log, r"--workers 2 --pattern '([\d.]+)(?:s/it|it/s)'")
    assert "2 progress bars are mixed" in mixed.stderr
    chosen = [dry_run(log, f"--workers 2 {hint}") for hint in hints(mixed) if hint.startswith("--pattern")]
    assert [means(done) for done in chosen] == [["2 s"], ["25 ms"]]
    assert "mixed" not in chosen[0].stderr


@pytest.mark.parametrize(("prefix", "expected"), [("", ["400 ms"]), ("rank={} ", ["200 ms", "600 ms"])])
def test_lines_of_several_workers_need_a_rank(dry_run, prefix, expected):
    lines = (
        f"{prefix.format(rank)}step {n} loss 2.0 step_time: {(0.2, 0.6)[rank]}s\n" for n in range(9) for rank in (0, 1)
    )
    done = dry_run("".join(lines), r"--workers 2 --pattern 'step_time: ([\d.]+)'")
    assert (means(done), "each step has 2 matching lines" in done.stderr) == (expected, not prefix)


def test_a_text_log_with_only_timestamps_gets_a_pattern(dry_run):
    log = "".join(f"2025-01-01 10:00:{2 * n:02},120 INFO step {10 * n} loss 2.0\n" for n in range(25))
    assert means(dry_run(log, f"--workers 2 {hints(dry_run(log, '--workers 2'))[0]}")) == ["200 ms"]


def test_gradient_accumulation_needs_no_learning_rate_without_a_model(dry_run):
    done = dry_run("", f"{TWO} --set optimizer.accumulate=2 --what-if optimizer.accumulate*=4")
    assert done.returncode == 0, done.stderr
