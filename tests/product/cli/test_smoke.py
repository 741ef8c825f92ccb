"""The main commands in separate processes, using only what Linux, macOS and Windows have in common."""

import json
import os
import string
import time

import pytest

import gossim
from support.commands import GOSSIM, ROOT
from support.processes import ran, started
from support.scenarios import scenario
from support.speed import LONGEST_S

pytestmark = pytest.mark.slow

RUN = ["run", ROOT / "scenarios" / "straggler.yaml", "--set=repeats=2", "--set=until.time_s=40", "--set=device=cpu"]


def output_of(*arguments):
    done = ran([*GOSSIM, *arguments])
    assert done.returncode == 0, done.stderr
    return done.stdout


def tables_in(directory):
    return {file.name: file.read_bytes() for file in directory.glob("*.parquet")}


@pytest.fixture(scope="module")
def finished(tmp_path_factory):
    out = tmp_path_factory.mktemp("smoke") / "α and é"
    assert str(out) in output_of(*RUN, "--jobs=1", "--out", out)
    return out


def test_a_run_trains_and_draws_its_figures(finished):
    assert gossim.Results.open(finished).summary().loc["gosgd_push", "test_accuracy"] > 0.85
    assert (finished / "figures" / "loss.png").is_file()


def test_a_killed_run_resumes_with_two_jobs_and_gives_the_same_tables(finished, tmp_path):
    arguments = [*RUN, "--jobs=2", "--checkpoint-every=0", "--quiet", "--out", tmp_path]
    with started([*GOSSIM, *arguments]) as process:
        deadline_s = time.monotonic() + LONGEST_S
        while not any(tmp_path.glob("unfinished/[0-9]*.part")):
            assert process.poll() is None, process.stderr.read()
            assert time.monotonic() < deadline_s
            time.sleep(0.02)
    output_of(*arguments)
    assert len(gossim.Results.open(tmp_path).manifest["resumed"]) == 1
    assert tables_in(tmp_path) == tables_in(finished)


def test_force_replaces_a_run_whose_results_are_open(tmp_path, pretend):
    pretend.limits(rows_of_a_piece=4)  # so that tables are read on demand
    gossim.run(scenario(), tmp_path)
    earlier = gossim.Results.open(tmp_path)
    output_of(*RUN, "--no-gradients", "--force", "--out", tmp_path)
    assert gossim.Results.open(tmp_path).workers["worker"].nunique() == 8
    assert earlier.workers["worker"].nunique() == 4


def test_report_and_trace_are_written_with_unix_line_endings(finished):
    output_of("report", finished)
    output_of("trace", finished)
    assert "gosgd_push" in (finished / "report.html").read_text(encoding="utf-8")
    assert json.loads((finished / "trace.json").read_bytes())["traceEvents"]
    for name in ("report.html", "trace.json", "manifest.json", "scenario.yaml"):
        assert b"\r\n" not in (finished / name).read_bytes()


def test_piped_output_is_utf8():
    assert "α" in output_of("list", "gosgd_push")


@pytest.mark.skipif(os.name != "nt", reason="only Windows has drive letters")
def test_a_missing_drive_is_reported():
    drive = next(f"{letter}:" for letter in reversed(string.ascii_uppercase) if not os.path.exists(f"{letter}:/"))
    with pytest.raises(gossim.InputError, match=f"there is no drive {drive}"):
        gossim.run(scenario(), f"{drive}/run")
