"""No command loses finished work without `--force`, and none reuses work whose code has read other values."""

from __future__ import annotations

import sys
from pathlib import Path
from types import ModuleType

import pytest
import yaml

import gossim
from support.commands import gossim_command
from support.drawing import tables_only
from support.interrupted import NEVER, Stopped, table_bytes
from support.scenarios import BASE
from support.stored import kept_in_earlier

pytestmark = pytest.mark.system

MODEL = """
from torch import nn

def net():
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))

def rate(step):
    if step > 3:
        pass
    return 1.0
"""
MISTAKES = {
    "typo": MODEL.replace("Linear", "Liner"),
    "late exception": MODEL.replace("pass", "raise ValueError"),
    "Ctrl-C": MODEL.replace("pass", "raise KeyboardInterrupt"),
}
SCENARIO = BASE | {
    "workers": 2,
    "until": {"time_s": 1},
    "target": {"train_loss": 2.2},
    "problem": {"model": "mine:net", "data": "digits", "batch_size": 8},
    "optimizer": {"learning_rate": 0.1, "schedule": {"name": "mine:rate"}},
    "arms": ["dpsgd"],
}
OVER = "--over optimizer.learning_rate=0.1,0.2 --seeds 1"
COMMANDS = [
    "run s.yaml",
    "run s.yaml --out out",
    f"tune s.yaml {OVER} --out out",
    f"tune s.yaml {OVER} --prune --out out",
    "sweep swept.yaml",
    f"tune swept.yaml {OVER}",
    *(
        pytest.param(line, marks=pytest.mark.slow)
        for line in (
            "run s.yaml --controls --out out",
            "map s.yaml --vary network.latency_s=1ms --seeds 5",
            "advise cluster.yaml",
        )
    ),
]


def stored_results():
    files = [*Path().rglob("probes.parquet"), *Path().rglob("sweep.parquet"), *Path().rglob("cells/*/*.json")]
    return {path.read_bytes() for path in files}


@pytest.mark.parametrize("line", COMMANDS)
@tables_only()
def test_a_mistake_loses_nothing(line, folder):
    def status(code):
        Path("mine.py").write_text(code)
        return gossim_command(*line.split(), "--jobs", "1", cwd=folder).returncode

    Path("s.yaml").write_text(yaml.safe_dump(SCENARIO))
    Path("swept.yaml").write_text(yaml.safe_dump(SCENARIO | {"sweep": {"workers": [2, 3]}}))
    Path("cluster.yaml").write_text(yaml.safe_dump({key: SCENARIO[key] for key in SCENARIO if key != "arms"}))
    assert status(MODEL) == 0
    finished = stored_results()
    assert finished
    for mistake, code in MISTAKES.items():
        assert status(code) != 0, mistake
        assert finished <= stored_results(), mistake
        assert mistake != "typo" or not list(folder.rglob("earlier"))
    assert status(MODEL) == 0
    assert finished <= stored_results()


CELL = """
import dataclasses, functools, os
from argparse import Namespace
import numpy as np
import gossim

args = Namespace(scale=1.0, seeds=2)
table = {"scale": 1.0}
array = np.ones(2)
x = 1
STARTED = 1

@dataclasses.dataclass
class Config:
    scale: float = 1.0
    shared = 1.0

def scaled_by(factor):
    return lambda: factor

config = Config()
closure = scaled_by(1.0)
cached = functools.cache(lambda: 1.0)

def scale():
    assert STARTED
    from_environment = float(os.environ.get("TEST_SCALE", 1))
    from_objects = args.scale * table["scale"] * array[1] * config.scale * config.shared
    return float(from_environment * from_objects * closure() * cached())

class Mine(gossim.Algorithm):
    def worker(self, w):
        while True:
            w.step(scale() * (yield from w.compute_gradient()))
            w.x = yield from w.gossip(w.x)
"""
EDITS = {
    "args.scale = 0.5": "args.scale",
    "table['scale'] = 0.5": "table",
    "array[1] = 0.5": "array",
    "config.scale = 0.5": "config",
    "Config.shared = 0.5": "Config.shared",
    "closure = scaled_by(0.5)": "factor",
    "cached = functools.cache(lambda: 0.5)": "cached",
    "del os.environ['TEST_SCALE']": "environ.TEST_SCALE",
    "cached = functools.wraps(cached)(functools.partial(float, 0.5))": "cached",
    "args.seeds = 3": None,
    "x = 2": None,
    CELL: None,
}


@pytest.fixture
def notebook(monkeypatch, folder):
    module = ModuleType("__main__")
    monkeypatch.setitem(sys.modules, "__main__", module)
    monkeypatch.setenv("TEST_SCALE", "0.9")
    exec(CELL, vars(module))
    return module


@pytest.mark.parametrize("edit", EDITS, ids=lambda edit: edit[:20])
def test_a_task_is_computed_again_only_if_a_value_that_it_reads_has_changed(edit, notebook, caplog):
    gossim.run(BASE | {"arms": [notebook.Mine, "dpsgd"]}, "out")
    exec(edit, vars(notebook))
    progress = Stopped(NEVER)
    for out, watching in (("out", progress), ("fresh", None)):
        gossim.run(BASE | {"arms": [notebook.Mine, "dpsgd"]}, out, progress=watching)
    assert table_bytes(Path("out")) == table_bytes(Path("fresh"))
    assert set(progress.began) == ({("Mine", 0)} if EDITS[edit] else set())
    assert not EDITS[edit] or f"`{EDITS[edit]}` has changed" in caplog.text


def test_an_unused_option_does_not_affect_a_module_object(notebook):
    layer = "class Net(nn.Linear):\n    def forward(self, x): return args.scale * super().forward(x.flatten(1))"
    exec(f"from torch import nn\n{layer}\nnet = Net(64, 10)", vars(notebook))
    data = BASE | {"problem": {"model": notebook.net, "data": "digits", "batch_size": 4}}
    for edit, tasks in (("pass", 1), ("args.seeds = 3", 0), ("args.scale = 2", 1)):
        exec(edit, vars(notebook))
        progress = Stopped(NEVER)
        gossim.run(data, "out", progress=progress)
        assert len(set(progress.began)) == tasks


def test_a_harmless_change_can_be_ignored_after_it_has_replaced_the_run(notebook, monkeypatch, caplog):
    data = BASE | {"arms": [notebook.Mine], "repeats": 2, "until": {"steps": 400}, "probe": {"every_s": 5}}
    for progress in (Stopped(1, 30), Stopped(0)):
        notebook.STARTED += 1
        with pytest.raises(KeyboardInterrupt):
            gossim.run(data, "out", checkpoint_every_s=0, progress=progress)
    assert "`STARTED` has changed" in caplog.text
    assert "GOSSIM_IGNORE_VALUES" not in caplog.text
    monkeypatch.setenv("GOSSIM_IGNORE_VALUES", "STARTED")
    progress = Stopped(NEVER)
    gossim.run(data, "out", progress=progress)
    assert progress.before == [("Mine", 0)]
    assert progress.resumed_after
    gossim.run(data, "fresh")
    assert table_bytes(Path("out")) == table_bytes(Path("fresh"))


def test_a_quiet_command_still_says_where_it_has_kept_a_run(folder):
    scenario = {"workers": 2, "until": {"steps": 2}, "problem": "average", "arms": ["dpsgd"]}
    gossim.run(scenario, "out", quiet=True)
    with kept_in_earlier("out", "workers was 2 and is 3"):
        gossim.run(scenario | {"workers": 3}, "out", quiet=True)
