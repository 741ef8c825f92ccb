"""Step times from the files of torch.profiler and nsys."""

from __future__ import annotations

import gzip
import json
import re
import time
from pathlib import Path
from typing import Any

import pytest
import torch
import torch.distributed as dist
from torch.profiler import ProfilerActivity, profile, schedule
from torch.testing._internal.distributed.fake_pg import FakeStore

from support.commands import gossim_command
from support.files import written


def profiled(file: Path, pause_s: float, rank: int | None = None, ranks: int = 2) -> list[float]:
    """Write what torch.profiler records of three steps after one of warm-up. Returns their times by its own reckoning,
    in seconds."""
    if rank is not None:
        dist.init_process_group("fake", rank=rank, world_size=ranks, store=FakeStore())
    try:
        with profile(activities=[ProfilerActivity.CPU], schedule=schedule(wait=0, warmup=1, active=3)) as own:
            for step in range(4):
                torch.ones(3).sum()
                if rank is not None:
                    dist.all_reduce(torch.ones(3))
                time.sleep(pause_s)
                if step == 3:
                    break
                own.step()
        own.export_chrome_trace(str(file))
    finally:
        if rank is not None:
            dist.destroy_process_group()
    assert own.profiler is not None
    found = {event.name(): event.duration_ns() for event in own.profiler.kineto_results.events()}
    return [found[f"ProfilerStep#{step}"] * 1e-9 for step in (1, 2, 3)]


def rows(csv: Path) -> list[tuple[int, int, float]]:
    header, *lines = csv.read_text().splitlines()
    assert header == "rank,step,seconds"
    return [(int(rank), int(step), float(seconds)) for rank, step, seconds in (line.split(",") for line in lines)]


@pytest.mark.filterwarnings("ignore:.*Profiler clears events:UserWarning")
def test_profiles_of_several_ranks_become_one_table(tmp_path: Path) -> None:
    slow, fast = tmp_path / "slow.json", tmp_path / "fast.json"
    own = [*profiled(slow, 0.01), *profiled(fast, 0.001)]
    done = gossim_command("import", "kineto", "slow.json", "fast.json", "--out", "steps.csv", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    found = rows(tmp_path / "steps.csv")
    assert [(rank, step) for rank, step, _ in found] == [(0, 1), (0, 2), (0, 3), (1, 1), (1, 2), (1, 3)]
    assert [seconds for *_, seconds in found] == pytest.approx(own, abs=2e-9)
    assert all(seconds >= 0.01 for rank, _, seconds in found if rank == 0)
    shown_s = float(re.search(r"rank 0: 3 steps of ([\d.]+)", done.stdout)[1])
    assert 0.99 * min(own[:3]) <= shown_s <= 1.01 * max(own[:3])
    assert "fast.json: has the same process id and steps as slow.json; read as another worker" in done.stderr


@pytest.mark.filterwarnings("ignore:.*Profiler clears events:UserWarning")
def test_ranks_are_those_that_torch_distributed_has_written(tmp_path: Path) -> None:
    times = {rank: profiled(tmp_path / f"{rank}.json.gz", 0.001 + 0.004 * rank, rank) for rank in (0, 1)}
    done = gossim_command("import", "kineto", "1.json.gz", "0.json.gz", "--out", "steps.csv", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert [seconds for *_, seconds in rows(tmp_path / "steps.csv")] == pytest.approx(times[0] + times[1], abs=2e-9)
    assert "1.json.gz: steps include communication (c10d::allreduce_)" in done.stderr
    done = gossim_command("import", "kineto", "1.json.gz", "--out", "steps.csv", cwd=tmp_path)
    assert "1 of 2 ranks: too few for `replay`; use compute.time_s: {distribution: empirical" in done.stderr
    assert [rank for rank, *_ in rows(tmp_path / "steps.csv")] == [1, 1, 1]
    wrong = {
        ("0.json.gz", "./0.json.gz"): "0.json.gz: is given twice",
        ("0.json.gz", "again.json.gz"): "again.json.gz: has rank 0, and so does 0.json.gz",
    }
    (tmp_path / "again.json.gz").write_bytes((tmp_path / "0.json.gz").read_bytes())
    for files, message in wrong.items():
        done = gossim_command("import", "kineto", *files, "--out", "one.csv", cwd=tmp_path)
        assert (done.returncode, message in done.stderr) == (2, True), done.stderr
    assert not (tmp_path / "one.csv").exists()


def event(number: int, ts: float, dur: Any = 5.0, **more: Any) -> dict[str, Any]:
    step = {"ph": "X", "cat": "user_annotation", "name": f"ProfilerStep#{number}", "ts": ts, "dur": dur}
    return {**step, **more}


def trace(*events: dict[str, Any], **more: Any) -> str:
    return json.dumps({"traceEvents": list(events), **more})


RANK_0 = {"distributedInfo": {"rank": 0, "world_size": 2}}


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (None, "error: a.json: cannot be read: No such file"),
        (b"\xff\xfe", "a.json: cannot be read"),
        ("rank,seconds\n", "a.json: is not valid JSON"),
        ("[" * 100_000, "a.json: is nested too deeply"),
        ("[1]", "a.json: is not a trace of PyTorch's profiler"),
        ('{"traceEvents": 1}', "a.json: is not a trace of PyTorch's profiler"),
        (trace(), "a.json: has no ProfilerStep# event"),
        (trace(event(1, 0.0, cat="gpu_user_annotation")), "a.json: has no ProfilerStep# event"),
        (trace(event(1, 0.0), event(1, 9.0)), "a.json: has step 1 twice"),
        (trace(event(1, 9.0), event(2, 0.0)), "a.json: step 2 begins before step 1 has ended"),
        (trace(event(1, 0.0, dur=0)), "a.json, ProfilerStep#1: dur = '0': must be a number > 0"),
        (trace(event(1, 0.0, dur=None)), "a.json, ProfilerStep#1: dur = 'None': must be a number > 0"),
        (trace(event(1, 0.0), distributedInfo={"rank": 2, "world_size": 2}), "must have a rank below its world_size"),
        (trace(event(1, 0.0), distributedInfo=7), "must have a rank below its world_size"),
        (trace(event(1, 0.0), **RANK_0), "b.json: does not state its rank, but a.json does"),
    ],
)
def test_invalid_profiles_are_rejected_with_a_message(
    tmp_path: Path, content: str | bytes | None, message: str
) -> None:
    if content is not None:
        (tmp_path / "a.json").write_bytes(content if isinstance(content, bytes) else content.encode())
    (tmp_path / "b.json").write_text(trace(event(1, 0.0)))
    done = gossim_command("import", "kineto", "a.json", "b.json", "--out", "steps.csv", cwd=tmp_path)
    assert (done.returncode, message in done.stderr) == (2, True), done.stderr
    assert not (tmp_path / "steps.csv").exists()


def test_steps_are_sorted_and_use_cpu_times_unless_all_have_device_times(tmp_path: Path) -> None:
    on_gpu = event(9, 11.0, 3.0, cat="gpu_user_annotation")
    (tmp_path / "a.json").write_text(trace(event(10, 20.0, 6.0), on_gpu, event(9, 10.0, 5.0), {"ph": "M"}))
    assert gossim_command("import", "kineto", "a.json", "--out", "steps.csv", cwd=tmp_path).returncode == 0
    assert rows(tmp_path / "steps.csv") == [(0, 9, 5e-6), (0, 10, 6e-6)]


def test_a_damaged_gzip_file_and_an_unusable_output_are_rejected(tmp_path: Path) -> None:
    (tmp_path / "a.json").write_text(trace(event(1, 0.0)))
    (tmp_path / "a.json.gz").write_bytes(gzip.compress(trace(event(1, 0.0)).encode())[:-9])
    for files, out, message in [
        (["a.json.gz"], "steps.csv", "a.json.gz: cannot be read"),
        (["a.json"], "a.json", "--out a.json: is one of the input files"),
        (["a.json"], "s.yaml", "--out s.yaml: must end in .csv"),
        (["a.json"], ".", "--out .: is not a regular file"),
        (["a.json"], "absent/steps.csv", "--out absent/steps.csv: there is no folder absent"),
    ]:
        done = gossim_command("import", "kineto", *files, "--out", out, cwd=tmp_path)
        assert (done.returncode, message in done.stderr) == (2, True), done.stderr


NSYS = (
    "Start (ns),End (ns),Duration (ns),DurChild (ns),DurNonChild (ns),Name,PID,TID,Lvl,NumChild,"
    "RangeId,ParentId,RangeStack,NameTree\n"
)


def ranges(*named: tuple[str, int, int], pid: int = 53) -> str:
    """The CSV of `nsys stats --report nvtx_pushpop_trace --format csv`: of each range the name, begin and duration."""
    lines = [
        f"{begin},{begin + lasts},{lasts},0,{lasts},{name},{pid},{pid},0,0,{place},,:{place},{name}\n"
        for place, (name, begin, lasts) in enumerate(named, start=1)
    ]
    return NSYS + "".join(lines)


def test_nvtx_ranges_from_nsys_become_steps(tmp_path: Path) -> None:
    plain = ranges((":step", 5_000_000_000, 2_000_000), (":forward", 5_000_000_100, 9), (":step", 1_000, 1_500_000))
    numbered = ranges(("step 10", 9_000_000, 3_000_000), ("step 9", 1_000, 2_500_000))
    (tmp_path / "a.csv").write_text(plain)
    (tmp_path / "b.csv").write_text(numbered)
    done = gossim_command("import", "nsys", "a.csv", "b.csv", "--range", "step", "--out", "steps.csv", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert rows(tmp_path / "steps.csv") == [(0, 0, 0.0015), (0, 1, 0.002), (1, 9, 0.0025), (1, 10, 0.003)]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("rank,seconds\n0,1\n", "a.csv: has no column 'Start (ns)'"),
        (ranges((":forward", 0, 9)), "a.csv: has no range 'step'; it has forward"),
        (ranges(("step", 0, 9)) + ranges(("step", 99, 9), pid=54).partition("\n")[2], "of 2 threads"),
        (ranges(("step", 0, 9000), ("step", 5000, 9000)), "step 1 begins before step 0 has ended"),
        (ranges(("step 1", 0, 9), ("step", 50, 9)), "are numbered and some are not"),
        (ranges(("step", 0, 0)), "line 2: Duration (ns) = '0': must be a number > 0"),
    ],
)
def test_wrong_files_of_nsys_are_rejected(tmp_path: Path, content: str, message: str) -> None:
    (tmp_path / "a.csv").write_text(content)
    done = gossim_command("import", "nsys", "a.csv", "--range", "step", "--out", "steps.csv", cwd=tmp_path)
    assert (done.returncode, message in done.stderr) == (2, True), done.stderr
    assert not (tmp_path / "steps.csv").exists()


def test_the_range_option_is_only_for_nsys(tmp_path: Path) -> None:
    for arguments, message in [(["nsys"], "is required for nsys"), (["kineto", "--range", "x"], "is only for nsys")]:
        done = gossim_command("import", *arguments, "a", "--out", "steps.csv", cwd=tmp_path)
        assert (done.returncode, message in done.stderr) == (2, True), done.stderr


def imported(folder, *contents, profiler=("kineto",)):
    """Return the rank, number and microseconds of each step in files with these contents, and the warnings."""
    files = written(folder, {f"{place}.txt": text for place, text in enumerate(contents)})
    done = gossim_command("import", *profiler, *files, "--out", "steps.csv", cwd=folder)
    assert done.returncode == 0, done.stderr
    return [(rank, step, round(seconds * 1e6, 6)) for rank, step, seconds in rows(folder / "steps.csv")], done.stderr


@pytest.mark.parametrize("shown_by", ["annotations", "kernels"])
def test_steps_take_the_time_of_the_device_if_the_cpu_is_ahead(shown_by, tmp_path):
    """The CPU launches a step in 65 µs, and the device needs 95 for it."""
    events = [event(step, 65.0 * step, 65.0) for step in range(3)]
    for step in range(3):
        own = {"name": "work", "args": {"correlation": step}}
        if shown_by == "kernels":
            events += [
                event(0, 65.0 * step + 1, cat="cuda_runtime", **own),
                event(0, 9 + 95.0 * step, 95.0, cat="kernel", **own),
            ]
        else:
            events.append(event(step, 9 + 95.0 * step, 95.0, cat="gpu_user_annotation"))
    assert imported(tmp_path, trace(*events)) == ([(0, 0, 95), (0, 1, 95), (0, 2, 95)], "")
    steps, warnings = imported(tmp_path, trace(*events[:3], deviceProperties=[{"id": 0}]))
    assert (steps[0], "CPU times are used" in warnings) == ((0, 0, 65), True)


@pytest.mark.filterwarnings("ignore:.*Profiler clears events:UserWarning")
def test_the_step_that_the_profiler_opens_after_the_loop_is_left_out(tmp_path):
    with profile(activities=[ProfilerActivity.CPU], schedule=schedule(wait=0, warmup=1, active=9)) as own:
        for _ in range(3):
            torch.ones(3).sum()
            own.step()
    own.export_chrome_trace(str(tmp_path / "a.json"))
    steps, warnings = imported(tmp_path, (tmp_path / "a.json").read_text())
    assert ([step for _, step, _ in steps], "step 3 is left out" in warnings) == ([1, 2], True)


def test_two_cycles_of_one_process_are_one_worker(tmp_path):
    files = trace(event(7, 70.0, pid=1)), trace(event(2, 0.0, pid=2)), trace(event(2, 0.0, 6.0, pid=1))
    assert imported(tmp_path, *files) == ([(0, 2, 6), (0, 7, 5), (1, 2, 5)], "")


def test_nsys_device_times_are_read_below_its_log_lines(tmp_path):
    report = (
        "Generating SQLite file a.sqlite from a.nsys-rep\nProcessing [a.sqlite] with [nvtx_gpu_proj_trace.py]...\n\n"
        "Name,Projected Start (ns),Projected Duration (ns),Orig Start (ns),Orig Duration (ns),PID,TID\n"
        ":step,9000,90000,0,65000,5,5\n:step,104000,90000,65000,65000,5,5\n"
    )
    assert imported(tmp_path, report, profiler=("nsys", "--range", "step")) == ([(0, 0, 90), (0, 1, 95)], "")
