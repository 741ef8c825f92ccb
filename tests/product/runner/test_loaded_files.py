"""Stored work is reused only if the user's files that it has loaded are unchanged."""

from __future__ import annotations

import importlib
import json
import shutil
import sys
from pathlib import Path

import pytest

import gossim
from support.commands import gossim_command
from support.files import written
from support.scenarios import BASE, scenario
from support.stored import kept_in_earlier

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("short_previews")]

ALGORITHM = """
import importlib.util, pathlib, runpy
import gossim
RULES = pathlib.Path(__file__).parents[1] / "src" / "rules.py"
{head}
class Mine(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.step((yield from w.compute_gradient()))
            if w.now_s > 0.5:
                {late}
"""
LOADS = {
    "import": "from rules import SCALE",
    "import_module": "importlib.import_module('rules')",
    "spec": "s = importlib.util.spec_from_file_location('r', RULES); "
    "s.loader.exec_module(importlib.util.module_from_spec(s))",
    "runpy": "runpy.run_path(str(RULES))",
    "read": "RULES.read_text()",
    "relative": "pathlib.Path('src/rules.py').read_text()",
}
RULES = "SCALE = 1"
MINE = BASE | {"arms": {"arm": {"algorithm": "mine:Mine"}}}
CHANGED = "rules.py has changed"


@pytest.fixture(autouse=True)
def project(folder, monkeypatch):
    written(folder, {"project/src/rules.py": RULES, "project/code/mine.py": ""})
    enter(folder / "project", monkeypatch)


def enter(project, monkeypatch):
    monkeypatch.chdir(project)
    monkeypatch.syspath_prepend(project / "src")
    monkeypatch.syspath_prepend(project / "code")


def define(head="", late="pass"):
    Path("code/mine.py").write_text(ALGORITHM.format(head=head, late=late))


def restart():
    for name in ("mine", "rules"):
        sys.modules.pop(name, None)


def edit():
    Path("src/rules.py").write_text("SCALE = 0.5")


def assert_reused_until_edited():
    restart()
    stored = Path("out/manifest.json").read_text()
    gossim.run(MINE, "out")
    assert Path("out/manifest.json").read_text() == stored
    restart()
    edit()
    with kept_in_earlier("out", CHANGED):
        gossim.run(MINE, "out")


@pytest.mark.sample("import-late", "spec-head", "read-late")
@pytest.mark.parametrize("when", ["head", "late"])
@pytest.mark.parametrize("how", LOADS)
def test_a_file_counts_however_it_is_loaded(how, when):
    define(**{when: LOADS[how]})
    gossim.run(MINE, "out")
    assert_reused_until_edited()


@pytest.mark.parametrize(("module", "how"), [("rules", "import"), ("mine", "read")])
def test_a_file_counts_if_the_script_has_loaded_it_before(module, how):
    define(LOADS[how])
    importlib.import_module(module)
    gossim.run(MINE, "out")
    assert_reused_until_edited()


def test_a_file_counts_if_only_other_processes_load_it():
    define(late=LOADS["import"])
    gossim.run(MINE | {"repeats": 2}, "out", jobs=2)
    assert "rules" not in sys.modules
    edit()
    with kept_in_earlier("out", CHANGED):
        gossim.run(MINE | {"repeats": 2}, "out")


@pytest.mark.parametrize("transfer", [shutil.copytree, shutil.move])
def test_a_project_is_checked_in_its_new_place(transfer, folder, monkeypatch):
    define(late=LOADS["import"])
    gossim.run(MINE, "out")
    transfer(folder / "project", folder / "copy")
    enter(folder / "copy", monkeypatch)
    assert_reused_until_edited()


def test_a_checkpoint_records_what_the_manifest_of_a_killed_run_lacks():
    define(late="import rules; yield from w.read(w.x.norm()); assert w.now_s < 0.8")
    with pytest.raises(AssertionError):
        gossim.run(MINE, "out", checkpoint_every_s=1e-9)
    manifest = json.loads(Path("out/manifest.json").read_text())
    Path("out/manifest.json").write_text(json.dumps(manifest | {"loaded": {}}))
    restart()
    edit()
    with kept_in_earlier("out", CHANGED), pytest.raises(AssertionError):
        gossim.run(MINE, "out")


def test_a_helper_that_was_edited_after_its_import_is_reported():
    define(LOADS["import"])
    gossim.run(MINE, "out")
    edit()
    with kept_in_earlier("out", "rules.py was edited after its import"):
        gossim.run(MINE, "out")


def test_a_forced_run_records_the_new_content():
    define(late=LOADS["read"])
    gossim.run(MINE, "out")
    edit()
    forced = gossim.run(MINE, "out", force=True)
    assert gossim.run(MINE, "out").manifest["loaded"] == forced.manifest["loaded"]


def test_work_without_custom_code_records_nothing():
    importlib.import_module("rules")
    assert '"loaded"' not in json.dumps(gossim.run(scenario(), "out").manifest)


@pytest.mark.sample("sweep", "tune")
@pytest.mark.parametrize(
    ("command", "sections"),
    [
        ("sweep", {"sweep": {"workers": [3]}}),
        ("tune", {"sweep": {"workers": [3]}}),
        ("tune", {"sweep": {"workers": [3]}, "target": {"train_loss": 1e-9}}),
        ("tune", {"target": {"train_loss": 1e-9}}),
    ],
    ids=["sweep", "tuned sweep", "tuned sweep with a target", "tune"],
)
def test_a_study_names_the_changed_file(command, sections, caplog):
    define(late=LOADS["import"])
    Path("study.yaml").write_text(json.dumps(MINE | sections))
    grid = ["--over", "optimizer.learning_rate=0.03,0.1"] if command == "tune" else []

    def output():
        restart()
        done = gossim_command(command, "study.yaml", "--out=out", "--jobs=1", *grid, cwd=Path.cwd())
        return " ".join((done.stdout + done.stderr + caplog.text).split())

    assert "has changed" not in output() + output()
    edit()
    assert CHANGED in output()
    assert list(Path("out").glob("**/earlier/1/**/probes.parquet"))
