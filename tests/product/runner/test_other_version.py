"""A command moves the work of another version into `earlier/`, as one unit, and then starts afresh."""

import itertools
import json
import shutil
from pathlib import Path

import pandas as pd
import pytest

import gossim
from gossim import Results
from support.commands import gossim_command
from support.failing_disk import before_changes
from support.rankings import keep_benchmarks, keep_entrants
from support.stored import ARCHIVES, assert_read_completely, files_of, runs_in, unpacked

NOTES = "notes.txt"


def commands_of(archive):
    """Return the arguments of each stored command, by the directory that it wrote."""
    file = unpacked(archive) / "commands.txt"
    lines = [line.split() for line in file.read_text().splitlines()] if file.exists() else []
    return {words[-1]: words for words in lines if words and words[-2] == "--out"}


def repeat(archive, out, *options):
    *arguments, _ = commands_of(archive)[out.removeprefix("unfinished_")]
    return gossim_command(*arguments, out, "--jobs", "1", *options, cwd=Path.cwd())


def prepare(archive, out):
    """Copy an archive into the working directory, add a file of the user's, and return gossim's files in `out`."""
    shutil.copytree(unpacked(archive), ".", dirs_exist_ok=True)
    before = files_of(Path(out))
    Path(out, NOTES).write_text("mine")
    Path(out, "figures").mkdir(exist_ok=True)
    Path(out, "figures", NOTES).write_text("mine")
    return before


def assert_moved(out, before):
    assert [path.name for path in Path(out, "earlier").iterdir()] == ["1"]
    kept = files_of(Path(out, "earlier", "1"))
    assert kept.items() >= before.items()
    assert kept.keys() - before.keys() <= {".gossim-written"}
    assert Path(out, NOTES).read_text() == "mine"
    assert Path(out, "figures", NOTES).read_text() == "mine"


@pytest.fixture
def short_studies(monkeypatch):
    keep_benchmarks(monkeypatch, "failures", trial_seeds=1)
    keep_entrants(monkeypatch, "gosgd_push", "sync_best")


WORK = [
    f"{archive}/{prefix}{out}"
    for archive in ARCHIVES
    for out in commands_of(archive)
    for prefix in ("", "unfinished_")
    if (unpacked(archive) / f"{prefix}{out}").exists()
]


@pytest.mark.system
@pytest.mark.release
@pytest.mark.sample(
    "0.9/advice",
    "0.13/ranking",
    "0.15/unfinished_tuned",
    "0.18/sweep",
    "0.18/unfinished_sweep",
    "0.19/question",
    "0.19/tuned_sweep",
    "0.19/map",
)
@pytest.mark.parametrize("name", WORK)
def test_a_repeated_command_keeps_every_byte_in_earlier(name, folder, short_studies, caplog):
    archive, out = name.split("/")
    before = prepare(archive, out)
    done = repeat(archive, out)
    assert done.returncode == 0, done.stderr
    assert_moved(out, before)

    (message,) = (record.message for record in caplog.records if "earlier" in record.message)
    assert f"held the work of gossim {archive}." in message
    if out.startswith("unfinished"):
        assert message.endswith(f"and pass --out {out}/earlier/1")
    else:
        _, *reading = message.partition("To read them: ")[2].split()
        assert gossim_command(*reading, cwd=folder).returncode == 0

    for run in runs_in(Path(out)):
        path = Path(out, run)
        if "earlier" not in path.parts:
            assert json.loads((path / "manifest.json").read_text())["versions"]["gossim"] == gossim.__version__
        elif not out.startswith("unfinished"):
            assert_read_completely(path)


@pytest.mark.system
@pytest.mark.parametrize("name", ["0.19/question", "0.18/sweep", "0.19/tuned_sweep", "0.19/map"])
def test_force_moves_it_too(name, folder, short_studies):
    archive, out = name.split("/")
    before = prepare(archive, out)
    assert repeat(archive, out, "--force").returncode == 0
    assert_moved(out, before)


@pytest.mark.system
@pytest.mark.sample("0.19/question", "0.18/sweep")
@pytest.mark.parametrize(
    "name", ["0.19/question", "0.18/sweep", "0.19/tuned_sweep", "0.19/map", "0.9/advice", "0.13/ranking"]
)
def test_a_kill_during_the_move_loses_nothing(name, folder, short_studies):
    archive, out = name.split("/")
    for number in itertools.count(1):
        shutil.rmtree(out, ignore_errors=True)
        before = prepare(archive, out)
        changes = itertools.count(1)

        def interrupt(change, path, changes=changes, number=number):
            if Path(out, "earlier/1").exists() or (change in ("rename", "replace") and next(changes) == number):
                raise KeyboardInterrupt

        with before_changes(folder / out, interrupt):
            assert repeat(archive, out).returncode == 130
        was_moved = Path(out, "earlier/1").exists()
        assert repeat(archive, out).returncode == 0
        assert_moved(out, before)
        if was_moved:
            break
    assert number > 3


def test_the_new_run_is_that_of_an_empty_directory(folder):
    before = prepare("0.19", "question")
    repeated = gossim.run("question.yaml", "question", quiet=True, figures=False)
    pd.testing.assert_frame_equal(repeated.probes, gossim.run("question.yaml", quiet=True).probes)
    assert_moved("question", before)
    assert Results.open("question/earlier/1").metric == "mean_consensus_distance"


@pytest.mark.parametrize(("name", "file"), [("0.19/question", "scenario.yaml"), ("0.18/sweep", "sweep.yaml")])
def test_a_command_may_read_the_stored_scenario(name, file, folder):
    archive, out = name.split("/")
    before = prepare(archive, out)
    command = gossim.sweep if out == "sweep" else gossim.run
    for _ in range(2):
        command(f"{out}/{file}", out=out, jobs=1, quiet=True, figures=False)
        assert_moved(out, before)


def test_a_default_directory_stays_and_gets_a_successor(folder):
    prepare("0.19", "unfinished")
    shutil.copytree("unfinished", "runs/custom")
    before = files_of(Path("runs/custom"))
    done = gossim_command("run", "custom.yaml", "--set", "baseline=lazy", "--no-figures", "--jobs", "1", cwd=folder)
    printed = " ".join(done.stdout.split())
    assert f"the version of gossim was 0.19.0 and is {gossim.__version__}. This run is runs/custom-2." in printed
    assert "install gossim 0.19.0, and pass --out runs/custom" in printed
    assert files_of(Path("runs/custom")).items() >= before.items()


REFUSED = {
    "another kind": ("0.18/sweep", ["run", "target.yaml"]),
    "a sweep in a run": ("0.18/target", ["sweep", "sweep.yaml"]),
    "too large": ("0.18/target", ["run", "target.yaml", "--force", "--set", "until.time_s=1e12"]),
    "controls": ("0.18/target", ["run", "target.yaml", "--controls", "--set", "arms.one_worker={algorithm: sgd}"]),
    "its model": ("0.3/models", ["run", "models.yaml", "--force", "--set", "problem.start_from=MODEL"]),
    "a cell": ("0.19/map", ["map", "cluster.yaml", "--vary", "workers=1"]),
    "an entrant": ("0.13/ranking", ["rank", "--small", "nobody"]),
    "a grid": ("0.19/tuned_sweep", ["tune", "cluster.yaml", "--set", "sweep={workers: [2]}", "--over", "workers=2,3"]),
}


@pytest.mark.parametrize("case", REFUSED)
def test_a_refusal_moves_nothing(case, folder, short_studies):
    name, arguments = REFUSED[case]
    archive, out = name.split("/")
    before = prepare(archive, out)
    model = str(next(Path(out).rglob("mean.safetensors"), ""))
    done = gossim_command(*(word.replace("MODEL", model) for word in arguments), "--out", out, cwd=folder)
    assert done.returncode == 2, done.stderr
    assert files_of(Path(out)) == before | {NOTES: b"mine", f"figures/{NOTES}": b"mine"}
    assert not Path(out, "earlier").exists()


def test_parts_of_two_versions_are_not_merged(folder):
    shutil.copytree(unpacked("0.18"), ".", dirs_exist_ok=True)
    gossim.sweep("sweep.yaml", out="new", part=(2, 2), jobs=1, quiet=True)
    done = gossim_command("merge", "new", "sweep", "--out", "merged", cwd=folder)
    assert done.returncode == 2
    assert "ran with gossim" in done.stderr
    assert not Path("merged").exists()


def test_another_python_is_not_called_an_edit_of_the_code(folder, caplog):
    shutil.copytree(unpacked("0.18"), ".", dirs_exist_ok=True)
    gossim.run("subclass.yaml", "out", figures=False)
    file = Path("out/manifest.json")
    manifest = json.loads(file.read_text())
    manifest["versions"]["python"] = "3.10.4"
    (name,) = (name for name in manifest["inputs"] if name.endswith(" reads Lazy.worker"))
    manifest["inputs"][name] = "0" * 64
    file.write_text(json.dumps(manifest))

    gossim.run("subclass.yaml", "out", figures=False)
    assert "out: version of python was '3.10' and is" in caplog.text
    assert "Lazy" not in caplog.text
