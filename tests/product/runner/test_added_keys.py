"""A key that gossim adds to an algorithm is no edit of the user's subclass."""

import json
import shutil
import sys
from pathlib import Path

import pytest
import yaml

import gossim
from gossim.algorithms import ALGORITHMS
from support.commands import ENVIRONMENT, ROOT
from support.processes import ran
from support.stored import in_later_version, kept_in_earlier, unpacked

LAST_KEY = "    timeout_s: Timeout | None = None\n"
LATER_KEYS = "    later: Count = Field(default=7, exclude_if=lambda value: value == 7)\n    stored: Count = 3\n"


def test_a_later_key_is_not_stored_while_it_has_its_default():
    """The folders of a sweep, and the arms that an edit can reuse, are known by hashes of the stored keys."""
    lines = (ROOT / "tests/data/0.18/algorithm_keys.txt").read_text().splitlines()
    released = {name: keys.split() for name, keys in (line.split(": ") for line in lines)}
    released["dpsgd"].remove("gossip_rounds")  # 0.18 has added it

    later = [
        field
        for name, keys in released.items()
        for key, field in ALGORITHMS[name].model_fields.items()
        if key not in keys
    ]
    assert later
    assert all(field.exclude_if and field.exclude_if(field.default) for field in later)


def test_the_subclass_that_0_18_stored_is_reused_until_it_is_edited(folder, pretend, monkeypatch):
    if sys.version_info[:2] != (3, 11):  # the stored digest is of that Python's bytecode, which no test can pretend
        monkeypatch.setenv("GOSSIM_IGNORE_VALUES", "Lazy.worker")

    with in_later_version(unpacked("0.18"), folder, pretend):
        stored = Path("subclass/probes.parquet").stat().st_mtime_ns
        gossim.run("subclass.yaml", "subclass")
        assert Path("subclass/probes.parquet").stat().st_mtime_ns == stored

        sys.modules["rounds_subclass"].Lazy.model_fields["laziness"].default = 0.25
        with kept_in_earlier("subclass", "`Lazy.laziness` has changed"):
            gossim.run("subclass.yaml", "subclass")


def test_another_python_is_not_called_an_edit_of_the_code(folder, pretend):
    with in_later_version(unpacked("0.18"), folder, pretend):
        file = Path("subclass/manifest.json")
        manifest = json.loads(file.read_text())
        manifest["versions"]["python"] = "3.10.4"
        (name,) = (name for name in manifest["inputs"] if name.endswith(" reads Lazy.worker"))
        manifest["inputs"][name] = "0" * 64
        file.write_text(json.dumps(manifest))

        with kept_in_earlier("subclass", r"^subclass: version of python was '3.10' and is '3.11'\. The earlier"):
            gossim.run("subclass.yaml", "subclass")


def test_a_run_that_lacks_inherited_keys_is_reused_unless_they_are_set(folder):
    shutil.copy(ROOT / "tests/data/0.18/rounds_subclass.py", folder)
    scenario = gossim.load(ROOT / "tests/data/0.18/subclass.yaml")
    gossim.run(scenario, "out")

    stored = yaml.safe_load(Path("out/scenario.yaml").read_text())
    for key in ("aggregate", "local_steps"):  # as gossim 0.1 stored it
        del stored["arms"]["lazy"]["algorithm"][key]
    Path("out/scenario.yaml").write_text(yaml.safe_dump(stored, sort_keys=False))
    manifest = json.loads(Path("out/manifest.json").read_text())
    del manifest["files"]
    Path("out/manifest.json").write_text(json.dumps(manifest))

    gossim.run(scenario, "out")
    assert not Path("out/earlier").exists()
    with kept_in_earlier("out", "local_steps was 1 and is 2"):
        gossim.run(scenario.override({"arms.lazy.algorithm.local_steps": 2}), "out")


@pytest.mark.system
def test_runs_and_sweeps_of_a_subclass_survive_a_new_key(folder):
    for name in ("subclass.yaml", "rounds_subclass.py"):
        shutil.copy(ROOT / "tests/data/0.18" / name, folder)
    script = (
        "import gossim; gossim.run('subclass.yaml', 'run', figures=False); "
        "gossim.sweep('subclass.yaml', {'workers': [3, 4]}, 'sweep', jobs=1, figures=False); "
        "print('later' in gossim.algorithms.ALGORITHMS['dpsgd'].model_fields)"
    )

    def computed(package):
        done = ran([sys.executable, "-c", script], folder, ENVIRONMENT | {"PYTHONPATH": str(package)})
        assert done.returncode == 0, done.stderr
        return done.stdout.strip(), {path: path.stat().st_mtime_ns for path in folder.rglob("probes.parquet")}

    shutil.copytree(ROOT / "gossim", folder / "later/gossim")
    file = folder / "later/gossim/algorithms/dpsgd.py"
    file.write_text(file.read_text(encoding="utf-8").replace(LAST_KEY, LAST_KEY + LATER_KEYS), encoding="utf-8")

    has_key, tables = computed(ROOT)
    assert (has_key, len(tables)) == ("False", 3)
    assert computed(folder / "later") == ("True", tables)
