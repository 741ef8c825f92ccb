"""`tools/changed_results.py` compares the results of two commits."""

from __future__ import annotations

import math

import pytest

import gossim
from gossim.algorithms import ALGORITHMS
from support.commands import ROOT


@pytest.fixture
def tool(monkeypatch):
    monkeypatch.syspath_prepend(ROOT)
    from tools import changed_results

    return changed_results


def test_the_report_marks_what_is_worse(tool):
    before = {"loss": 2.0, "steps": 100.0, "bytes": 0.0}
    new = {
        "same": before,
        "slower": before | {"loss": 2.5, "steps": 80.0},
        "worse": before | {"loss": 4.0},
        "diverges": before | {"loss": math.nan},
        "fails": "RunError",
        "added": before,
    }
    old = dict.fromkeys(new, before) | {"added": "refused"}
    assert list(tool.report(old, new)) == [
        "      slower: loss 1.25, steps 0.80",
        "WORSE worse: loss 2.00, steps 1.00",
        "WORSE diverges: loss nan, steps 1.00",
        "WORSE fails: runs -> RunError",
        "      added: refused -> runs",
        "ERROR fails: RunError",
        "5 of 6 results have changed, and 3 are worse. Scenarios that are refused: 0. Other errors: 1.",
    ]


def test_every_algorithm_and_variant_is_valid(tool):
    for label, arm in tool.arms(ALGORITHMS).items():
        gossim.load(tool.PLAIN | {"arms": {label.replace("/", "_"): arm}})


@pytest.mark.system
@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="needs the history")
def test_a_commit_runs_the_scenarios_that_it_accepts(tool):
    calm = tool.scenarios(["sgd"])["sgd: calm"]
    found = tool.outcomes_at("HEAD", {"calm": calm, "unknown key": calm | {"novelty": 1}})
    assert found["calm"]["steps"] == 4 * 140
    assert found["unknown key"] == "refused"
