"""The same command again: after a complete run, an interrupted one, and a changed scenario."""

from __future__ import annotations

import json
import re
import shutil
import zipfile
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest

import gossim
from gossim import Results, RunError, Scenario
from support.drawing import only
from support.files import hidden_files, written
from support.interrupted import NEVER, Stopped, table_bytes
from support.scenarios import scenario
from support.stored import kept_in_earlier

pytestmark = pytest.mark.system

ARMS = {name: {"algorithm": {"name": name}} for name in ("allreduce", "dpsgd")}


def asked(**sections: Any) -> Scenario:
    return scenario(**{"arms": ARMS, "repeats": 2, "until": {"time_s": 1.0}, **sections})


@pytest.fixture(scope="module")
def whole(tmp_path_factory: pytest.TempPathFactory) -> dict[str, bytes]:
    """The tables of a run that nobody interrupted."""
    out = tmp_path_factory.mktemp("whole") / "run"
    gossim.run(asked(), out=out)
    return table_bytes(out)


@pytest.fixture
def cut_off(tmp_path: Path) -> Path:
    """A run of which two arms with a seed have ended."""
    with pytest.raises(KeyboardInterrupt):
        gossim.run(asked(), out=tmp_path / "run", progress=Stopped(2))
    return tmp_path / "run"


def test_an_unfinished_run_resumes_to_identical_tables(cut_off: Path, whole: dict[str, bytes]) -> None:
    again = Stopped(NEVER)
    results = gossim.run(asked(), out=cut_off, progress=again)
    assert again.before == [("allreduce", 0), ("dpsgd", 0)]
    assert again.began == [("allreduce", 1), ("dpsgd", 1)]
    assert table_bytes(cut_off) == whole
    assert not (cut_off / "unfinished").exists()
    assert not hidden_files(cut_off)
    assert results.manifest["status"] == Results.open(cut_off).manifest["status"] == "complete"
    assert len(results.manifest["resumed"]) == 1


def test_a_complete_run_is_read_and_not_run(cut_off: Path) -> None:
    results = gossim.run(asked(), out=cut_off)
    before = {path: path.stat().st_mtime_ns for path in cut_off.rglob("*")}
    again = Stopped(NEVER)
    stored = gossim.run(asked(), out=cut_off, progress=again)
    assert (again.began, again.before) == ([], [])
    assert stored.probes.equals(results.probes)
    assert {path: path.stat().st_mtime_ns for path in cut_off.rglob("*")} == before
    anew = Stopped(NEVER)
    gossim.run(asked(), out=cut_off, progress=anew, force=True)
    assert len(anew.began) == 4


def test_figures_that_are_missing_are_drawn(cut_off, pretend):
    pretend.writing_fails("figures", ZeroDivisionError)
    with only("loss"), pytest.raises(ZeroDivisionError):
        gossim.run(asked(), out=cut_off)
    pretend.undo()
    assert Results.open(cut_off).manifest["status"] == "complete"
    assert not list((cut_off / "figures").iterdir())
    again = Stopped(NEVER)
    with only("loss"):
        gossim.run(asked(), out=cut_off, progress=again)
    assert again.began == []
    assert (cut_off / "figures" / "loss.png").exists()


def test_figures_that_could_not_be_written_are_drawn(tmp_path, pretend):

    pretend.writing_fails("a figure")
    with only("loss"), pytest.raises(RunError, match="no figures could be written"):
        gossim.run(asked(), out=tmp_path / "run")
    pretend.undo()
    assert Results.open(tmp_path / "run").manifest["status"] == "failed"
    with only("loss"):
        gossim.run(asked(), out=tmp_path / "run")
    manifest = Results.open(tmp_path / "run").manifest
    assert (manifest["status"], manifest["error"]) == ("complete", None)


def test_a_diverged_run_is_not_run_again(tmp_path: Path) -> None:
    wild = asked(until={"time_s": 3.0}, optimizer={"learning_rate": 1e300})
    with pytest.raises(RunError, match="diverged") as first:
        gossim.run(wild, out=tmp_path / "run")
    again = Stopped(NEVER)
    with pytest.raises(RunError, match="diverged") as second:
        gossim.run(wild, out=tmp_path / "run", progress=again)
    assert again.began == []
    assert str(first.value) == str(second.value)
    gossim.run(asked(), out=tmp_path / "run")  # nothing that came to its end is lost
    assert Results.open(tmp_path / "run").manifest["status"] == "complete"


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ({"workers": 3}, "workers was 4 and is 3"),
        ({"title": "Another", "seed": 1}, "title was '' and is Another"),
        ({"arms": {"dpsgd": ARMS["dpsgd"]}}, "arms.allreduce is left out"),
        ({"workers": 3, "seed": 2, "repeats": 1}, "seed was 0 and is 2; repeats was 2 and is 1; "),
    ],
)
def test_an_edited_scenario_is_reported_with_its_keys(change: dict[str, Any], expected: str, cut_off: Path) -> None:
    with kept_in_earlier(cut_off, re.escape(expected)):
        gossim.run(asked(**change), out=cut_off)
    assert Results.open(cut_off).scenario == asked(**change)


def test_gradients_and_executor_are_part_of_the_identity(cut_off: Path) -> None:
    for options, expected in (
        ({"gradients": False}, "gradients are now disabled"),
        ({"executor": "reference"}, "executor was batched and is reference"),
        ({"device": "auto"}, "device was cpu and is auto"),
    ):
        described = asked(network={"latency_s": 0.01, "bandwidth_bytes_per_s": 1e5, "sharing": "fair"})
        out = shutil.copytree(cut_off, cut_off.with_name(*options))
        with kept_in_earlier(out, expected):
            gossim.run(described, out=out, **options)


def test_a_file_or_a_version_that_has_changed_is_named(folder, pretend):
    written(folder, {"latency.csv": "0,0.001\n0.001,0\n"})
    network = {"latency_s": {"matrix": "latency.csv"}, "bandwidth_bytes_per_s": None}
    described = asked(workers=2, network=network)
    gossim.run(described, out="run")
    written(folder, {"latency.csv": "0,0.002\n0.002,0\n"})
    with kept_in_earlier("run", "the file latency.csv has changed"):
        gossim.run(described, out="run")
    written(folder, {"latency.csv": "0,0.001\n0.001,0\n"})
    gossim.run(described, out="run")
    was = Results.open("run").manifest["versions"]["torch"]
    pretend.versions(torch="0.1")
    with kept_in_earlier("run", f"version of .*torch was {re.escape(was)} and is '0.1'"):
        gossim.run(described, out="run")


def test_the_result_of_a_custom_function_is_part_of_the_identity(folder: Path) -> None:
    """The function reads a file that the scenario does not name."""
    function = "def data(folder):\n    return 2 * [(np.eye(4), np.load(f'{folder}/y.npy'))]\n"
    written(folder, {"mine.py": f"import numpy as np\n{function}", "files/other": ""})
    np.save("files/y.npy", [0, 1, 0, 1])
    data = {"name": "mine:data", "folder": "files"}
    described = scenario(problem={"model": {"name": "logistic"}, "data": data, "batch_size": 2})
    before = gossim.run(described, out="run")
    pd.testing.assert_frame_equal(gossim.run(described, out="run").probes, before.probes)
    np.save("files/y.npy", [0, 0, 0, 1])
    with kept_in_earlier("run", r"what mine:data\(folder='files'\) returns has changed"):
        gossim.run(described, out="run")


def _of_another(part: Path) -> None:
    other = part.with_name("other")
    with zipfile.ZipFile(part) as old, zipfile.ZipFile(other, "w") as new:
        for name in old.namelist():
            about = name == "about.json"
            new.writestr(name, json.dumps({**json.loads(old.read(name)), "identity": "x"}) if about else old.read(name))
    other.replace(part)


def _swapped(part: Path) -> None:
    part.write_bytes((part.parent / "1-0.part").read_bytes())


def _linked(part: Path) -> None:
    part.rename(part.parents[1] / "elsewhere")
    part.symlink_to(part.parents[1] / "elsewhere")


@pytest.mark.sample("cut", "another run's", "another arm's")
@pytest.mark.parametrize(
    "damage",
    [
        lambda part: part.unlink(),
        lambda part: part.write_bytes(b""),
        lambda part: part.write_bytes(part.read_bytes()[:-100]),
        lambda part: part.write_bytes(part.read_bytes()[:2000] + b"\xff" + part.read_bytes()[2001:]),
        _of_another,
        _swapped,
        _linked,
    ],
    ids=["gone", "empty", "cut", "a bit", "another run's", "another arm's", "a link"],
)
def test_a_part_that_cannot_be_used_is_run_again(damage: Any, cut_off: Path, whole: dict[str, bytes]) -> None:
    damage(cut_off / "unfinished" / "0-0.part")
    again = Stopped(NEVER)
    gossim.run(asked(), out=cut_off, progress=again)
    assert again.before == [("dpsgd", 0)]
    assert table_bytes(cut_off) == whole


def test_a_run_that_is_interrupted_after_its_last_task_is_complete(tmp_path, whole):
    class StoppedAtTheEnd(Stopped):
        left = len(asked().arms) * asked().repeats

        def done(self, error):
            self.left -= 1
            if not self.left:
                raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        gossim.run(asked(), out=tmp_path, progress=StoppedAtTheEnd(NEVER))
    assert Results.open(tmp_path).manifest["status"] == "complete"
    assert table_bytes(tmp_path) == whole


def test_a_resumed_run_can_be_interrupted_again(cut_off: Path, whole: dict[str, bytes]) -> None:
    with pytest.raises(KeyboardInterrupt):
        gossim.run(asked(), out=cut_off, progress=Stopped(1))
    kept = Results.open(cut_off)
    assert kept.manifest["status"] == "interrupted"
    assert [entry["status"] for entry in kept.manifest["runs"]] == ["complete"] * 3 + ["interrupted"]
    gossim.run(asked(), out=cut_off)
    assert table_bytes(cut_off) == whole
