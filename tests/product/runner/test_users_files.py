"""No command loses a file that gossim did not write, and `--force` leaves none of gossim's old results."""

from __future__ import annotations

import errno
import os
import shutil
from pathlib import Path

import pytest
import yaml

import gossim
from support.commands import gossim_command
from support.drawing import FIGURE_NAMES
from support.failing_disk import before_changes, shrink_commands
from support.interrupted import Stopped
from support.scenarios import BASE

pytestmark = [pytest.mark.system, pytest.mark.draws]

CLUSTER = {
    "workers": 2,
    "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 0}},
    "compute": {"time_s": 0.1},
}
TASK = BASE | CLUSTER | {"until": {"time_s": 0.6}, "target": {"train_loss": 0.5}, "arms": ["dpsgd"]}
TASK |= {"network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None}, "save_models": "mean"}

SUFFIXES = ("png", "svg", "pdf", "md", "txt", "csv", "tex", "json", "yaml", "parquet", "html", "py", "ipynb", "part")
NAMES = [*(f"mine.{suffix}" for suffix in SUFFIXES), "overview_final.png", ".hidden", "backup/notes.md"]

EDITED = (".png", ".svg", ".pdf", ".txt", ".csv", ".tex", ".yaml", ".html", "trace.json")
"""The endings of the files that people edit."""

DRAWN = [*FIGURE_NAMES, "sweep", "speedup", "comparison", "map", "overview_test_loss", "trends_test_loss"]
GOSSIMS_NAMES = [f"figures/{name}.{suffix}" for name in DRAWN for suffix in ("png", "pdf", "caption.txt")]
GOSSIMS_NAMES += ["figures/results.csv", "figures/hyperparameters.tex", "report.html", "trace.json"]

RATES = "--over optimizer.learning_rate=0.1,0.3 --seeds 1"
COMMANDS = [
    "run task.yaml --log csv --jobs 1",
    "sweep sweep.yaml --jobs 1",
    f"tune task.yaml {RATES} --prune --jobs 1",
    f"tune sweep.yaml {RATES} --jobs 1",
    *(
        pytest.param(f"{line} --jobs 1", marks=[pytest.mark.slow, pytest.mark.release])
        for line in (
            "map task.yaml --factors 1 --bandwidths 1kB/s --seeds 2",
            "map task.yaml --vary network.latency_s=1ms --seeds 2",
            "rank dpsgd --small",
            "advise cluster.yaml --latency 0 --bandwidth 1MB/s --seeds 3",
        )
    ),
]


@pytest.fixture(autouse=True)
def inputs(folder, monkeypatch):
    shrink_commands(monkeypatch, CLUSTER)
    write_inputs(step_s=0.1)


def write_inputs(step_s):
    compute = {"compute": {"time_s": step_s}}
    Path("task.yaml").write_text(yaml.safe_dump(TASK | compute))
    Path("sweep.yaml").write_text(yaml.safe_dump(TASK | compute | {"sweep": {"workers": [2, 3]}}))
    Path("cluster.yaml").write_text(yaml.safe_dump(CLUSTER | compute | {"optimizer": TASK["optimizer"]}))


def succeed(line):
    done = gossim_command(*line.split(), cwd=Path.cwd())
    assert done.returncode == 0, done.stderr
    return done


class Planted:
    """Files of the user's in every folder of `out`. Each has other content, by which it is found wherever it moves."""

    def __init__(self):
        self.contents = set()

    def plant(self):
        folders = [Path("out"), *(path for path in Path("out").rglob("*") if path.is_dir())]
        for folder in folders:
            if {"earlier", "backup"} & set(folder.parts):
                continue
            for file in (folder / name for name in NAMES if not (folder / name).exists()):
                file.parent.mkdir(exist_ok=True)
                file.write_text(f'{{"mine": {len(self.contents)}, "in": "{file.as_posix()}"}}')
                self.contents.add(file.read_bytes())

    def edit(self, but=()):
        """Edit each of gossim's files, and add one under each name that it could draw."""
        for folder in {path.parent for path in Path("out").rglob("figures") if "earlier" not in path.parts}:
            for name in GOSSIMS_NAMES:
                (folder / name).touch()

        for file in sorted(Path("out").rglob("*")):
            is_editable = file.name.endswith(EDITED) and file.name not in (*but, "scalars.csv")
            if is_editable and "earlier" not in file.parts and file.read_bytes() not in self.contents:
                with file.open("a") as opened:
                    opened.write(f"# edit {len(self.contents)}\n")
                self.contents.add(file.read_bytes())

    def survive(self, line):
        self.plant()
        # An edit of a run's scenario is a change of the request, which these commands refuse.
        refuses_edits = line.startswith(("map", "advise")) and "--force" not in line
        self.edit(but=["scenario.yaml"] if refuses_edits else [])
        succeed(line)
        self.assert_all_exist()

    def assert_all_exist(self):
        assert not self.contents - {path.read_bytes() for path in Path("out").rglob("*") if path.is_file()}


@pytest.mark.parametrize("line", COMMANDS)
def test_planted_files_survive(line):
    line += " --out out"
    succeed(line)
    succeed(f"{line} --force")
    assert not list(Path("out").rglob("earlier"))

    planted = Planted()
    planted.survive(line)
    planted.survive(f"{line} --force")
    if line.startswith(("run", "sweep", "tune")):  # the others refuse an edit
        planted.survive("plot out")
        planted.survive("plot out --columns 1")
        if "task.yaml" in line:
            planted.survive("report out")
            planted.survive("trace out")
        write_inputs(step_s=0.15)
        planted.survive(line)
    write_inputs(step_s=0.2)
    planted.survive(f"{line} --force")


def test_planted_files_survive_a_merge():
    def sweep_parts():
        for part in (1, 2):
            succeed(f"sweep sweep.yaml --jobs 1 --part {part}/2 --out part_{part}")

    merge = "merge part_1 part_2 --out out"
    sweep_parts()
    (next(Path("part_1/points").iterdir()) / "notes.md").write_text("in the part")
    succeed(merge)
    succeed(merge)
    assert not Path("out/earlier").exists()

    planted = Planted()
    planted.survive(merge)
    write_inputs(step_s=0.2)
    sweep_parts()
    planted.survive(merge)


def test_a_point_without_results_keeps_the_users_files():
    succeed("sweep sweep.yaml --jobs 1 --out out")
    point = min(Path("out/points").iterdir())
    shutil.rmtree(point)
    point.mkdir()

    Planted().survive("sweep sweep.yaml --jobs 1 --out out")
    assert not Path("out/figures/loss.pdf").exists()


@pytest.mark.parametrize(("command", "edit"), [("run task", False), ("sweep sweep", False), ("sweep sweep", True)])
def test_no_outdated_figure_stays(command, edit, caplog):
    line = f"{command}.yaml --jobs 1 --out out --no-figures"
    succeed(line)
    outdated = ["loss.pdf", "trends_largest_alpha.svg", "comparison.caption.txt", "results.tex", "curves/loss.png"]
    for name in [*outdated, "compared_with_other/loss.png", "overview_my_measure.png"]:
        Path("out/figures", name).parent.mkdir(parents=True, exist_ok=True)
        Path("out/figures", name).write_text("old")
    Path("out/figures/linked.png").symlink_to(Path("task.yaml").resolve())

    write_inputs(step_s=0.2)
    done = succeed(line if edit else f"{line} --force")
    assert not [path for path in Path("out/figures").rglob("*") if not path.is_dir()]
    assert f"are kept in {Path('out/earlier/1')}" in caplog.text + done.stderr
    assert Path("out/earlier/1/figures/linked.png").is_symlink()
    assert Path("out/earlier/1/figures/overview_my_measure.png").exists()
    assert Path("out/earlier/1/figures/loss.pdf").exists()


def test_a_resumed_run_has_nothing_that_shows_its_partial_results():
    with pytest.raises(KeyboardInterrupt):
        gossim.run(TASK | {"repeats": 2}, "out", progress=Stopped(1))
    for line in ("plot out --format pdf", "report out", "trace out"):
        succeed(line)

    gossim.run(TASK | {"repeats": 2}, "out", figures=False)
    assert not [path for path in Path("out").rglob("*") if path.name.endswith((".pdf", ".html", "trace.json"))]


def test_a_hand_written_sweep_stays_in_its_directory():
    Path("out").mkdir()
    text = "# as measured\n" + Path("sweep.yaml").read_text()
    Path("out/sweep.yaml").write_text(text)
    line = "sweep out/sweep.yaml --jobs 1 --out out"

    for options in ("", "", "--force"):
        succeed(f"{line} {options}")
    refused = gossim_command(*line.split(), "--set", "seed=3", cwd=Path.cwd())
    assert refused.returncode == 2
    assert "choose another directory with --out" in " ".join(refused.stderr.split())
    assert Path("out/sweep.yaml").read_text() == text
    assert not Path("out/earlier").exists()


@pytest.mark.parametrize(
    "undone",
    [{"sweep": {"workers": [2, 3, 4]}}, {"optimizer": {"learning_rate": 0.3}}, {"target": None}],
    ids=["a value is removed", "an edit is undone", "only columns return"],
)
def test_an_edit_of_the_stored_sweep_leaves_no_outdated_figure(undone):
    """The last command finds all of its points done, and its own file as the stored definition."""
    original = yaml.safe_load(Path("sweep.yaml").read_text())
    line = "sweep out/sweep.yaml --jobs 1 --out out --no-figures"
    Path("out").mkdir()
    for edit in ({}, undone):
        Path("out/sweep.yaml").write_text(yaml.safe_dump(original | edit))
        succeed(line)
    succeed("plot out --y train_loss")
    Path("out/figures/comparison.png").write_text("edited")

    succeed(line)
    assert Path("out/figures/results.csv").is_file()

    Path("out/sweep.yaml").write_text(yaml.safe_dump(original))
    succeed(line)
    assert not list(Path("out/figures").glob("[!.]*"))
    assert [file.read_text() for file in Path("out").glob("earlier/*/figures/comparison.png")] == ["edited"]


def test_a_merge_into_an_edited_sweep_leaves_no_outdated_figure():
    succeed("sweep sweep.yaml --jobs 1 --out out --no-figures")
    succeed("plot out --y train_loss")
    Path("out/sweep.yaml").write_text(
        yaml.safe_dump(yaml.safe_load(Path("sweep.yaml").read_text()) | {"sweep": {"workers": [2]}})
    )
    shutil.copytree("out", "part")

    succeed("merge part --out out")
    assert not Path("out/figures/results.csv").exists()


@pytest.mark.parametrize(("command", "name"), [("run task", "scenario"), ("sweep sweep", "sweep")])
def test_the_stored_scenario_accepts_changes(command, name):
    succeed(f"{command}.yaml --jobs 1 --out out")
    succeed(f"{command.split()[0]} out/{name}.yaml --jobs 1 --out out --set seed=3")
    assert yaml.safe_load(Path(f"out/{name}.yaml").read_text())["seed"] == 3


def test_a_named_destination_is_overwritten():
    succeed("run task.yaml --jobs 1 --out out")
    Path("paper").mkdir()
    for name in ("overview.png", "page.html"):
        Path("paper", name).write_text("old")
    succeed("plot out --out paper --format png")
    succeed("report out --out paper/page.html")
    assert {path.name: path.read_bytes() != b"old" for path in Path("paper").iterdir()} == {
        "overview.png": True,
        "page.html": True,
    }


@pytest.mark.slow
@pytest.mark.release
def test_the_edited_scenario_of_an_advice_stays_in_place():
    line = "advise cluster.yaml --latency 0 --bandwidth 1MB/s --seeds 3 --jobs 1 --out out"
    succeed(line)
    Path("out/scenario.yaml").write_text("mine")
    succeed(f"{line} --details")
    assert Path("out/scenario.yaml").read_text() == "mine"


@pytest.mark.parametrize("command", ["run task", "sweep sweep"])
@pytest.mark.sample("sweep sweep")
def test_a_forced_command_may_stop_at_any_move_or_deletion(command):
    line = f"{command}.yaml --jobs 1 --out out --no-figures"
    succeed(line)
    for folder in [Path("out"), *Path("out").glob("points/*")]:
        (folder / "figures").mkdir(exist_ok=True)
        (folder / "figures/mine.png").write_text(str(folder))
    planted = Planted()
    planted.contents = {path.read_bytes() for path in Path("out").rglob("mine.png")}
    tables = {path: path.read_bytes() for path in Path("out").rglob("*.parquet")}
    shutil.copytree("out", "start")

    for number in range(6):
        shutil.rmtree("out")
        shutil.copytree("start", "out")
        changes = []

        def fail_from_then_on(change, path, number=number, changes=changes):
            if change in ("rename", "unlink", "rmdir") or len(changes) > number:
                changes.append(path)
            if len(changes) > number:
                raise OSError(errno.EIO, "stopped")

        with before_changes(Path("out").resolve(), fail_from_then_on):
            assert gossim_command(*line.split(), "--force", cwd=Path.cwd()).returncode
        planted.assert_all_exist()

        succeed(line)
        planted.assert_all_exist()
        assert {path: path.read_bytes() for path in tables} == tables


@pytest.mark.skipif(os.name != "posix", reason="needs flock")
@pytest.mark.filterwarnings("ignore:flock not supported")
def test_the_error_names_a_lock_file_that_may_be_stale(monkeypatch):
    def without_locks(*_):
        raise OSError(errno.ENOSYS, "not implemented")

    monkeypatch.setattr("fcntl.flock", without_locks)
    Path("out").mkdir()
    Path("out/.lock").write_text("1\nanother-host\n")
    with pytest.raises(gossim.InputError, match=r"leaves out/\.lock: delete that file if no gossim is writing here"):
        gossim.run("task.yaml", "out", jobs=1)

    Path("out/.lock").unlink()
    assert gossim.run("task.yaml", "out", jobs=1, figures=False).manifest["status"] == "complete"
