"""The engine on the architecture page, and the stages in the package's docstring, are those of a real run."""

import cProfile
import re
from pathlib import Path

import pytest
import torch

import gossim
from gossim.numeric.reference import Reference
from gossim.problems.build import build
from gossim.scenario.derived import message_bytes
from gossim.timing.world import World
from support.commands import ROOT, gossim_command

pytestmark = pytest.mark.system


def test_the_engine_of_the_architecture_page_agrees_with_run():
    changes = {"until.time_s": 6, "repeats": 1, "dtype": "float64", "device": "cpu"}
    scenario = gossim.load("straggler").override(changes)
    page = (ROOT / "docs" / "internals" / "architecture.md").read_text(encoding="utf-8")
    (code,) = re.findall(r"```python\n(.*?)```", page, re.DOTALL)

    # The page has no imports, because whatever a released page imports must keep working.
    names = {"torch": torch, "Reference": Reference, "build": build, "message_bytes": message_bytes, "World": World}
    names["arm"] = scenario.arms["gosgd_pull"]
    exec(code, names)

    expected = gossim.run(scenario).probes.query("arm == 'gosgd_pull'")["consensus_distance"].tolist()
    assert expected[-1] > 0
    assert names["distances"] == pytest.approx(expected, abs=1e-12)


def test_the_first_run_calls_what_the_docstring_says(tmp_path):
    with cProfile.Profile() as profile:
        done = gossim_command("run", "straggler", "--set=until.time_s=1", "--jobs=1", "--out", tmp_path / "run")
    assert done.returncode == 0, done.stderr
    codes = [entry.code for entry in profile.getstats() if not isinstance(entry.code, str)]
    called = {(Path(code.co_filename), code.co_qualname) for code in codes}

    (stages,) = [paragraph for paragraph in str(gossim.__doc__).split("\n\n") if paragraph.startswith("1. ")]
    named = re.findall(r"`([\w.]+)`\s+in\s+`([\w/]+\.py)`", stages)
    assert 4 * len(named) == stages.count("`"), "write each name as `function` in `file.py`"
    assert {(Path(gossim.__file__).parent / file, name) for name, file in named} - called == set()
