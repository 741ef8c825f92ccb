"""Logs in the styles of many trainers give their true step time, or an error that quotes the line."""

from __future__ import annotations

import gzip
import json
import re
import shlex
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta
from pathlib import Path

import pandas as pd
import pytest

import gossim
from gossim import InputError
from support import logs
from support.advice import keep_candidates
from support.cases import one_in
from support.commands import gossim_command
from support.drawing import tables_only

START = datetime(2026, 5, 4, 9, 30)


def stamp(seconds):
    return (START + timedelta(seconds=seconds)).isoformat(" ", "milliseconds")


def lines(line, steps=range(1, 31)):
    return "".join(f"{line(step)}\n" for step in steps)


def imported(text, *options, name="train.log"):
    """Return the step times that `gossim import` writes, or None if it rejects the log, and its messages."""
    Path(name).write_text(text, encoding="utf-8")
    done = gossim_command("import", "log", name, "--out", "steps.csv", *options, cwd=Path.cwd())
    assert done.returncode in (0, 2), done.stderr
    seconds = pd.read_csv("steps.csv")["seconds"].tolist() if done.returncode == 0 else None
    return seconds, done.stdout + done.stderr


def followed(text):
    """Import a log as a user would: if it is rejected, paste the first option that the error suggests."""
    seconds, said = imported(text)
    hint = re.search(r"`(--[^`]+)`", said)
    if seconds is None and hint:
        seconds, said = imported(text, *shlex.split(hint[1]))
        assert seconds, f"the suggested {hint[1]} fails: {said}"
    return seconds, said


def bar(step, total, rate, label=""):
    return f"{label}{100 * step // total:3}%|██   | {step}/{total} [00:{step % 60:02}<01:00, {rate}]"


def nanogpt(row):
    if row % 10 == 0:
        return f"step {10 * row}: train loss 3.1, val loss 3.2\niter {10 * row}: loss 3.1, time 9250.50ms, mfu 30.00%"
    return f"iter {10 * row}: loss 3.1000, time 1250.50ms, mfu 31.20%"


def hugging_face(step):
    text = bar(step, 30, " 2.00s/it")
    if step % 10 == 0:
        text += f"\n{{'loss': 2.1, 'learning_rate': 5e-05, 'epoch': 0.{step}}}\n"
        text += lines(lambda batch: bar(batch, 40, "25.00it/s"), range(1, 41))
        text += "{'eval_loss': 2.0, 'eval_runtime': 1.6, 'eval_steps_per_second': 25.0}"
    return text


def timm(step):
    text = f"Train: 0 [{50 * step:4}/2000 ( 4%)]  Loss: 6.9 (6.9)  Time: 0.350s, 2925.71/s  (0.36s, 2844/s)  Data: 0.01"
    if step % 10 == 0:
        text += "\n" + lines(lambda batch: f"Test: [{batch:4}/48]  Time: 0.090 (0.091)  Loss: 1.2 (1.2)", range(20))
    return text


def fairseq(step):
    return (
        f"{stamp(40 * step)[:19]} | INFO | train_inner | epoch 001: {100 * step:6} / 9000 loss=7.1, wps=61234.5, "
        f"ups=2.5, bsz=128, num_updates={100 * step}, lr=1.2e-05, train_wall=40, wall={40 * step + 7}"
    )


def deepspeed(step):
    start = f"[{stamp(3 * step)}] [INFO] [logging.py:96:log_dist] [Rank 0]"
    return f"{start} step={step}, skipped=0\n{start} time (ms) | fwd: 800 | bwd: 1500 | step: {600 + step * 7 % 5}"


def with_validation(step):
    now = 0.5 * step + 20 * ((step - 1) // 10)
    text = f"{stamp(now)} step {step} loss 2.5"
    return f"{text}\n{stamp(now + 0.1)} Running validation" if step % 10 == 0 else text


def with_checkpoint(step):
    text = f"step {step} took 0.4s"
    return f"{text}\nsaved checkpoint of step {step}, took 3s" if step % 5 == 0 else text


STYLES = {
    "nanogpt": (nanogpt, 1.2505),
    "llm_c": (lambda n: f"step {n:4}/900 | loss 3.1 | norm 0.5 | dt: 480.00ms | tok/sec: 1,092,266", 0.48),
    "running_total": (lambda n: f"step:{5 * n}/900 train_time:{400 * n}ms step_avg:80.00ms", 0.08),
    "total_in_minutes": (lambda n: f"step {n} loss 2.5 elapsed {45 * n // 60}m{45 * n % 60}s", 45),
    "total_as_clock": (lambda n: f"step {10 * n} loss 2.5 elapsed {timedelta(seconds=25 * n)}", 2.5),
    "hugging_face": (hugging_face, 2),
    "lightning": (
        lambda n: f"{bar(n, 30, '4.00it/s, val_loss=0.3', 'Epoch 1: ')}\n{bar(n, 30, '9.00it/s', 'Validation: ')}",
        0.25,
    ),
    "bar_of_epochs": (lambda n: bar(n // 10, 3, "5.00s/it") if n % 10 == 0 else bar(n % 10, 10, "2.00it/s"), 0.5),
    "timm": (timm, 0.35),
    "torchvision": (lambda n: f"Epoch: [0]  [{n}/99]  eta: 0:01:{59 - n}  data time: 0.01  time: 0.7500  mem: 9", 0.75),
    "keras": (lambda n: f"{n}/30 [====>.....] - 1m 5s 250ms/step - loss: 0.5", 0.25),
    "word_model": (lambda n: f"| epoch 1 | {200 * n}/9000 batches | lr 20.00 | ms/batch 35.50 | loss 5.1", 0.0355),
    "deepspeed": (deepspeed, 3),
    "fairseq": (fairseq, 0.4),
    "json": (lambda n: json.dumps({"step": n, "loss": 2.5, "data_time": 0.01, "step_time_ms": 90}), 0.09),
    "json_unix_time": (lambda n: json.dumps({"time": 1.78e9 + 1.5 * n, "step": 10 * n, "loss": 2.5}), 0.15),
    "json_date": (lambda n: json.dumps({"global_step": 4 * n, "timestamp": stamp(n).replace(" ", "T")}), 0.25),
    "thousands": (lambda n: f"step {1000 + n:,} | step time: 1,234.5 ms | tokens 1,048,576", 1.2345),
    "thousands_in_steps": (lambda n: f"{stamp(50 * n)} step {100 * n:,} loss 2.5", 0.5),
    "thousands_beside_a_decimal_point": (lambda n: f"step {n} | loss 2.5 | train_time: {800 * n:,}ms", 0.8),
    "unit_in_brackets": (lambda n: f"step {n} step time: 200 (ms)", 0.2),
    "words": (lambda n: f"step {n} took 1 minute, 30 seconds", 90),
    "seconds_and_milliseconds": (lambda n: f"step {n} took 1s 250ms", 1.25),
    "json_validation": (lambda n: json.dumps({"step": n, "dt_ms": 5 - n % 2, ["val_loss", "loss"][n % 2]: 2}), 0.004),
    "spaced_thousands": (lambda n: f"step {n} | step time: 1 234.5 ms", 1.2345),
    "decimal_comma": (lambda n: f"step {n}; step time: 0,25 s; loss 2,5", 0.25),
    "exponent": (lambda n: f"step {n} step_time=2.5e-01s lr=1e-4", 0.25),
    "minutes_and_seconds": (lambda n: f"step {n} took 1m30s", 90),
    "minutes": (lambda n: f"step {n} took 1.5 min, loss 2.5", 90),
    "minimum": (lambda n: f"step {n} step_time_s: 0.25 min: 0.2 max: 0.3", 0.25),
    "clock_notation": (lambda n: f"step {n} loss 2.5 time 0:01:02", 62),
    "changing_unit": (lambda n: f"step {n} took {['1500ms', '1.5s'][n % 2]}", 1.5),
    "part_of_a_step": (lambda n: f"{stamp(2 * n)} step {n} loss 2.5 time: 30ms", 2),
    "no_unit_but_timestamps": (lambda n: f"{stamp(0.25 * n)} step {n} loss 2.5 step_time: 250", 0.25),
    "time_of_ten_steps": (lambda n: f"{stamp(5 * n)} step {10 * n} loss 2.5 time: 5.0s", 0.5),
    "time_of_day": (lambda n: f"[{stamp(3 * n)[11:19]}] node0 iter {n}, loss 2.5, norm 1.1", 3),
    "validation": (with_validation, 0.5),
    "checkpoints": (with_checkpoint, 0.4),
}


@pytest.mark.parametrize("style", one_in(4, STYLES))
def test_following_the_hint_gives_the_true_step_time(folder, style):
    line, true_s = STYLES[style]
    seconds, said = followed(lines(line))
    assert seconds, said
    assert seconds == pytest.approx([true_s] * len(seconds)), said


REJECTED = {
    "abbreviated": lambda n: f"iteration {n} | step_time_ms: {['950', '1.1K'][n % 2]} | loss 2.5",
    "minutes_or_milliseconds": lambda n: f"step {n} took 2m",
    "minutes_or_hours": lambda n: f"step {n} took 01:02",
    "thousands_or_decimals": lambda n: f"step {n} took 1,250 ms",
    "abbreviated_steps": lambda n: f"{stamp(n)} step {1 + n / 10:.1f}K loss 2.5",
    "abbreviated_with_a_space": lambda n: f"step {n} step_time_ms: 7.2 K | loss 2.5",
    "other_timers": lambda n: f"iter {n} | reward time: 791ms | generation time: 2000ms",
    "time_left": lambda n: f"step {n} loss 2.5 ETA time: {90 - n}s",
    "many_steps": lambda n: f"step {100 * n} time: 20.0s/100 steps",
    "epochs": lambda n: f"Epoch {n}/30 took 120.5s, loss 2.5",
    "only_evaluation": lambda n: f"step {n} loss 2.5\nstep {n} eval time: 3.5s",
    "throughput": lambda n: f"step {n} loss 2.5 speed 512.5 samples/s",
    "samples": lambda n: f"{stamp(n)} Train Epoch: 1 [{640 * n}/60000] Loss: 2.5",
    "no_times": lambda n: f"{{'loss': 2.5, 'learning_rate': 5e-05, 'epoch': 0.{n}}}",
    "validation_of_unknown_length": lambda n: f"{stamp(9 * n)} step {n} loss 2.5\nvalidation loss 2.6",
}


@pytest.mark.parametrize("style", one_in(4, REJECTED))
def test_a_log_without_a_sure_reading_is_rejected_with_its_line(folder, style):
    text = lines(REJECTED[style])
    seconds, said = followed(text)
    assert seconds is None, said
    assert any(line in said for line in text.splitlines())
    assert "--step-time" in said


@pytest.mark.parametrize(("written", "pattern", "true_s"), [
    ("took 1,234.5 ms", r"took ([\d.]+)", 1.2345),
    ("took 1,234.5 ms", r"([\d.]+) ms", 1.2345),
    ("took 125.5ms", r".*(\d+)ms", 0.1255),
    ("took 2.5e-02s", r"([\d.]+)s", 0.025),
    ("took 1m 30s", r"([\d.]+)s", 90),
    ("took 1h2m3.5s", r"took (\d+)", 3723.5),
    ("took 0:00:01.5", r"took (?P<duration>[\d:]+)", 1.5),
    ("took 200ms, of which 5ms", r"took (\S+)", 0.2),
    ("took 2 s, sync 500 ms", r"took (?P<step_time>\d+).*sync (?P<comm_time>\d+)", 1.5),
    ("12,345", r"^\d+,(?P<time_ms>\d+)", 0.345),
    ("12,345", r"^(?P<time_ms>\d+),\d+", 0.012),
])  # fmt: skip
def test_a_pattern_only_locates_the_number(folder, written, pattern, true_s):
    assert imported(f"{written}\n" * 3, "--pattern", pattern)[0] == pytest.approx([true_s] * 3)


def test_a_pattern_that_misses_another_notation_causes_a_warning(folder):
    text = "step 1 took 980.5ms\nstep 2 took 1,020.5ms\nstep 3 took 990.5ms\n"
    assert "line 2: is left out" in imported(text, "--pattern", r"took ([\d.]+)ms")[1]


@pytest.mark.parametrize("digits", [19, 23], ids=["whole_seconds", "milliseconds"])
@pytest.mark.parametrize(("stated_ms", "disagrees"), [(1400, False), (700, True), (14_000, True)])
def test_stated_times_are_checked_against_timestamps(folder, digits, stated_ms, disagrees):
    def clock(step):  # with one long pause
        return stamp(1.4 * step + (300 if step > 120 else 0))[:digits]

    steps = range(1, 200)
    text = lines(lambda n: f"{clock(n)} step {n} took {stated_ms}ms", steps)
    table = "timestamp,step,x_ms\n" + lines(lambda n: f"{clock(n)},{n},{stated_ms}", steps)
    for seconds, said in imported(text, "--pattern", r"took (\d+)"), imported(table, "--column", "x_ms"):
        assert seconds == pytest.approx([stated_ms / 1000] * len(steps))
        assert ("disagrees with the timestamps" in said) == disagrees


def test_steps_are_timed_from_the_end_of_a_validation(folder):
    def titan(step):
        now = 0.5 * step + 2 * step
        result = f"step: {step}  loss:  8.1  memory: 1.50GiB"
        return f"[titan] {stamp(now)} - INFO - {result}\n[titan] {stamp(now + 20)} - INFO - validate {result}"

    steps = range(10, 90, 10)
    labelled = lines(lambda n: f"train,{n},{1.78e9 + 2.5 * n}\nval,{n},{1.78e9 + 2.5 * n + 20}", steps)
    metrics = lines(lambda n: f"{n},{2.5 * n},2.5,\n{n},{2.5 * n + 20},,2.6", steps)
    for text in lines(titan, steps), f"mode,step,timestamp\n{labelled}", f"step,_runtime,loss,eval/loss\n{metrics}":
        assert imported(text)[0] == pytest.approx([0.5] * 7)
    assert imported(lines(titan, steps), "--where", "phase=train,eval")[0] == pytest.approx([2.5] * 7)


@pytest.mark.parametrize("mark", ",.")
def test_step_numbers_in_a_table_may_have_thousands_separators(folder, mark):
    def table(stride):
        return "step;timestamp\n" + lines(lambda n: f"{stride * n:_};{stamp(stride * n / 4)}".replace("_", mark))

    assert imported(table(500))[0] == pytest.approx([0.25] * 29)
    seconds, said = imported(table(1000))
    assert seconds is None or f"'1{mark}000' is read as 1, not as 1000" in said


@pytest.mark.parametrize("tag", ["lm loss vs samples", "loss_vs_tokens", "Train_Samples_train_loss"])
def test_samples_are_not_counted_as_steps(folder, tag):
    text = logs.tensorboard(0.5 / 64, range(64, 640, 64), 2.5)
    seconds, said = imported(text, name=f"run-a-tag-{tag}.csv")
    assert seconds is None
    assert "not steps" in said
    assert imported(text, "--steps-per-row", "1", name=f"run-a-tag-{tag}.csv")[0] == pytest.approx([0.5] * 8)


@pytest.mark.parametrize("later", [2, 8])
def test_the_start_up_in_megatrons_first_interval_is_dropped(folder, later):
    def job(start):
        times_ms = {start + 1: 30_000, start + 100: (30_000 + 99 * 800) / 100}
        times_ms |= {start + 200 + 100 * row: 800 for row in range(later)}
        return lines(lambda n: f"iteration {n}/ 9000 | elapsed time per iteration (ms): {times_ms[n]} |", times_ms)

    assert imported(job(0))[0] == pytest.approx([0.8] * later)
    assert imported(job(0) + job(100 + 100 * later))[0] == pytest.approx([0.8] * 2 * later)
    assert len(imported(job(0), "--warm-up", "0")[0]) == later + 2
    assert "both may include the start-up" in imported("\n".join(job(0).splitlines()[:2]))[1]


@pytest.mark.system
def test_a_pattern_that_backtracks_is_stopped_in_any_thread(folder):
    Path("train.log").write_text("step 1 took 0.5s\n" + "waiting for the other workers " * 9 + "took long\n")
    options = {"workers": 2, "latency": 0, "bandwidth": 1e9, "model_size": "1MB", "dry_run": True, "quiet": True}
    with ThreadPoolExecutor() as pool, pytest.raises(InputError, match="too slow.* line 2, 'waiting"):
        pool.submit(gossim.advise, "train.log", pattern=r"(?:\w|\w\w| )+ took ([\d.]+)", **options).result()


def refusal(kind, name):
    done = gossim_command("import", kind, name, "--out", "steps.csv", cwd=Path.cwd())
    assert done.returncode == 2
    return done.stderr


@pytest.mark.parametrize(("kind", "size"), [("log", 500_000_000), ("kineto", 2_000_000_000)])
def test_a_file_that_is_too_large_is_not_read(folder, kind, size):
    with open("large", "wb") as file:
        file.truncate(size + 1)
    assert f"is {size:,} bytes" in refusal(kind, "large")


@pytest.mark.parametrize("end", [b"\n", b"\r"])
def test_a_log_with_too_many_lines_is_not_read(folder, end):
    Path("long.log").write_bytes(end * 5_000_001)
    assert "is 5,000,000 lines" in refusal("log", "long.log")


@pytest.mark.parametrize(("columns", "rows", "limit"), [(50_001, 1, "50,000 columns"), (20_000, 5001, "000 cells")])
def test_a_table_that_is_too_large_is_not_padded(folder, columns, rows, limit):
    Path("wide.csv").write_text("seconds" + ",x" * (columns - 1) + "\n" + "1\n" * rows)
    assert limit in refusal("log", "wide.csv")


@pytest.mark.slow
def test_a_packed_trace_is_limited_by_its_unpacked_size(folder):
    Path("trace.json.gz").write_bytes(gzip.compress(b" " * 10**7) * 201)
    assert "is 2,000,000,000 bytes" in refusal("kineto", "trace.json.gz")


CLUSTER = ["--workers=2", "--latency=1ms", "--bandwidth=1Gbit/s", "--model-size=1MB"]


def test_communication_can_be_subtracted_from_a_trace(folder):
    steps = [{"name": f"ProfilerStep#{n}", "ph": "X", "ts": n * 1e5, "dur": 1e5} for n in range(20)]
    Path("trace.json").write_text(json.dumps({"traceEvents": [*steps, {"name": "nccl:all_reduce", "ts": 5}]}))
    plain, less, too_much = (
        gossim_command("advise", "trace.json", *CLUSTER, "--dry-run", *options, cwd=folder)
        for options in ([], ["--subtract=30ms"], ["--subtract=1s"])
    )
    assert "include communication" in plain.stderr
    assert "include communication" not in less.stderr
    assert "70 ms" in less.stdout
    assert "must be shorter" in too_much.stderr


@pytest.mark.system
@tables_only()
def test_ranks_on_one_host_get_the_caveat_without_a_matrix(folder, monkeypatch):
    keep_candidates(monkeypatch)
    Path("log.csv").write_text("host,rank,seconds\n" + "a,0,0.1\na,1,0.1\n" * 20)
    done = gossim_command("advise", "log.csv", *CLUSTER, "--details", "--jobs=1", cwd=folder)
    assert "each has the whole of it" in " ".join(done.stdout.split())
