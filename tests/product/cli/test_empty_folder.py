"""What a newcomer can do in an empty folder, on the command line and in Python."""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path

import pytest
import torch
import yaml

import gossim
from gossim import InputError
from support.commands import ROOT, gossim_command
from support.processes import ran
from support.scenarios import BASE, DIGITS

pytestmark = pytest.mark.system

ARMS = {"together": {"algorithm": {"name": "allreduce"}}, "ring": {"algorithm": {"name": "dpsgd"}}}


def test_a_scenario_is_found_by_its_name_and_a_local_copy_takes_precedence(folder):
    before = gossim.load("straggler")
    assert "next: gossim run straggler.yaml" in gossim_command("new", "straggler", cwd=folder).stdout
    copy = folder / "straggler.yaml"
    assert gossim.load(copy) == before
    schema = copy.read_text().splitlines()[0].removeprefix("# yaml-language-server: $schema=")
    assert "workers" in json.loads(Path(schema).read_text())["properties"]
    copy.write_text(copy.read_text().replace("repeats: 5", "repeats: 7"))
    assert "exists already" in gossim_command("new", "straggler", cwd=folder).stderr
    assert "wrote fresh/straggler.yaml" in gossim_command("new", "straggler", "--out", "fresh/", cwd=folder).stdout
    done = gossim_command("validate", "straggler", cwd=folder)
    assert (done.stderr, "7 seed(s)" in done.stdout) == ("straggler: using straggler.yaml\n", True)


def test_the_course_and_the_notebooks_are_copied_and_never_overwritten(folder):
    assert "next: gossim run course.yaml" in gossim_command("new", "course", cwd=folder).stdout
    shown = (
        (ROOT / "docs" / "guides" / "teaching.md")
        .read_text(encoding="utf-8")
        .split("# course.yaml\n")[1]
        .split("```")[0]
    )
    assert gossim.load(folder / "course.yaml") == gossim.load(yaml.safe_load(shown))
    assert "jupyter lab notebooks" in gossim_command("new", "notebooks", cwd=folder).stdout
    copies = sorted((folder / "notebooks").iterdir())
    for copy, path in zip(copies, sorted(ROOT.glob("analysis/*.ipynb")), strict=True):
        lines = zip(copy.read_bytes().splitlines(), path.read_bytes().splitlines(), strict=True)
        assert all(copied == line or b"](../docs/" in line for copied, line in lines)
    copies[0].unlink()
    done = gossim_command("new", "notebooks", cwd=folder)
    assert (done.returncode, "exists already" in done.stderr, copies[0].exists()) == (2, True, False)


@pytest.mark.parametrize(("line", "status", "said"), [
    ("--version", 0, f"gossim {gossim.__version__}"),
    ("list scenarios", 0, "million +A million workers"),
    ("list sgd", 0, r"sgd \(algorithms\).*sgd \(optimizers\).*momentum"),
    ("list gosgd_psuh", 2, "did you mean 'gosgd_push'"),
    ("list dirichlet", 0, "partitions.*alpha"),
    ("new stragler", 2, "did you mean 'straggler'"),
    ("run elsewhere/straggler.yaml", 2, "did you mean straggler"),
    ("run straggler --quiet --set arms.allredcue.algorithm.backup=1", 2, "^error: .* did you mean 'allreduce'"),
])  # fmt: skip
def test_common_first_commands_print_helpful_output(line, status, said, folder):
    done = gossim_command(*line.split(), cwd=folder)
    assert done.returncode == status
    assert re.search(said, done.stdout + done.stderr, re.DOTALL)


def test_ctrl_c_before_the_run_begins_is_acknowledged(folder):
    (folder / "slow.py").write_text("raise KeyboardInterrupt")
    done = gossim_command("run", "straggler", "--quiet", "--set", "arms.sgd.algorithm.name=slow:Mine", cwd=folder)
    assert (done.returncode, done.stderr) == (130, "interrupted\n")


def test_a_run_notes_a_shared_learning_rate(folder):
    (folder / "s.yaml").write_text(yaml.safe_dump({**BASE, "arms": ARMS}))
    for rate in (0.05, 0.1):
        done = gossim_command(
            "run", "s.yaml", "--jobs=1", f"--set=arms.ring.optimizer.learning_rate={rate}", cwd=folder
        )
        printed = " ".join(done.stdout.split())
        assert (done.returncode, "All arms have the learning rate 0.05" in printed) == (0, rate == 0.05)


def test_tuning_a_dictionary_shows_progress_and_names_the_untuned_arms(capsys):
    arms = ARMS | {"ring": ARMS["ring"] | {"optimizer": {"learning_rate": 0.1}}}
    found = gossim.tune({**BASE, "arms": arms}, {"optimizer.learning_rate": [0.0, 0.1]}, seeds=1)
    assert found.chosen == {"together": {"optimizer.learning_rate": 0.1}}
    assert re.search(
        "tasks finished.*arm 'ring': overrides optimizer.learning_rate", capsys.readouterr().err, re.DOTALL
    )
    assert [name for name in dir(gossim) if name[0] != "_"] == gossim.__all__


class Net(torch.nn.Sequential):
    def __init__(self):
        super().__init__(torch.nn.Flatten(), torch.nn.Linear(64, 10))


def learning(model):
    return {**BASE, "problem": {"model": model, "data": DIGITS, "batch_size": 4}, "arms": ARMS}


def test_a_class_can_be_passed_instead_of_its_name():
    by_name = gossim.load(learning({"name": f"{__name__}:Net"}))
    assert gossim.load(learning(Net)) == gossim.load(learning({"name": Net})) == by_name
    assert gossim.run(learning(lambda: Net())).probes.equals(gossim.run(by_name).probes)
    with pytest.raises(InputError, match="last = Tanh: is stored with the run"):
        gossim.run(learning({"name": Net, "last": torch.nn.Tanh}))


SCRIPT = f"""
import gossim, torch
WIDTH = 5
class Net(torch.nn.Sequential):
    def __init__(self):
        super().__init__(torch.nn.Flatten(), torch.nn.Linear(64, WIDTH), torch.nn.Linear(WIDTH, 10))
class Alone(gossim.Algorithm):
    def worker(self, w):
        while True:
            yield from w.local_steps(1)
if __name__ == "__main__":
    WIDTH, data = 3, {learning(None)}
    data["problem"]["model"], data["arms"]["ring"]["algorithm"] = Net, Alone
    one = gossim.run(data)
    assert gossim.run(data, jobs=2).probes.equals(one.probes)
    table = gossim.sweep(data, dict(workers=[4, 2]), jobs=2).table
    assert list(table["test_loss"][:2]) == list(one.summary()["test_loss"])
    stale = gossim.load(data)
    class Alone(Alone): ...
    try:
        gossim.run(stale, jobs=2)
    except gossim.InputError as error:
        print(error)
"""


@pytest.mark.sample("typed")
@pytest.mark.parametrize("where", ["typed", "script"])
def test_classes_of_a_notebook_or_script_run_in_several_processes(where, tmp_path):
    (tmp_path / "script.py").write_text(SCRIPT)
    done = ran([sys.executable, *(["-c", SCRIPT] if where == "typed" else ["script.py"])], tmp_path)
    assert done.returncode == 0, done.stderr
    assert "Alone: was redefined" in done.stdout
