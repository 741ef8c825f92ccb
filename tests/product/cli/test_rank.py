"""`gossim rank`: equal tuning budgets, reuse of stored runs, and a page that matches the runs."""

from __future__ import annotations

import html
import json
import re

import pandas as pd
import pytest

import gossim
from support.commands import gossim_command
from support.files import read_yaml

TINY = [
    "--small",
    "--jobs=1",
    "--out=r",
    "--set=until.gradient_steps=48",
    "--set=repeats=2",
    "--set=target.test_loss=2.27",
]

CUSTOM_MODULE = """
import gossim

class Idle(gossim.Algorithm):
    def unfit(self, settings):
        return "has <no> answer to that" if settings.faults else None

    def worker(self, w):
        assert not w.context.settings.compute.stragglers
        while True:
            yield w.compute()
            w.count_step()
"""


@pytest.mark.system
def test_a_custom_algorithm_extends_a_stored_ranking(tmp_path, monkeypatch):
    monkeypatch.setattr("gossim.decide.ranking.PROBES", 6)
    first = gossim_command("rank", "allreduce", *TINY, cwd=tmp_path)
    assert re.match(r"5 tuned runs: about \S+ CPU hours", first.stdout), first.stderr
    stored = tmp_path / "r/slow_worker/allreduce.json"
    written = stored.stat().st_mtime_ns
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine/idle.py").write_text(CUSTOM_MODULE)
    output = gossim_command("rank", "allreduce", "mine", *TINY, cwd=tmp_path).stdout
    assert stored.stat().st_mtime_ns == written
    for line in (
        "1/5 Idle, even: missed in 2 of 2",
        "failures: cannot run: has <no> answer",
        "idle.py, line 9: AssertionError",
        "  even: allreduce\n",
    ):
        assert line in output
    for name in ("allreduce", "Idle"):
        trials = pd.read_parquet(tmp_path / "r/even" / name / "trials.parquet")
        assert trials.groupby("seed").size().to_dict() == {2: 9, 3: 9}
    page = (tmp_path / "r/ranking.html").read_text()
    assert "do not have equal optimizers" in page
    assert "<no>" not in page
    assert {*re.findall('href="#(.*?)"', page)} <= {*re.findall('id="(.*?)"', page)}
    again = gossim.run(
        read_yaml(html.unescape(re.search('id="slow_worker-allreduce".*?<pre>(.*?)</pre>', page, re.S)[1]))
    )
    reached = again.probes.query("test_loss <= 2.27").groupby("seed").first()
    assert json.loads(stored.read_text())["score"]["spent"] == reached[
        ["time_s", "gradient_steps", "bytes_sent"]
    ].to_dict("list")
    assert "with different rules" in gossim_command("rank", "--out=r", cwd=tmp_path).stderr
    (tmp_path / "mine/idle.py").write_text(CUSTOM_MODULE + "\nCHANGED = 1\n")
    assert "with different settings or code" in gossim_command("rank", "mine", *TINY, cwd=tmp_path).stderr


@pytest.mark.parametrize(
    ("name", "text", "rule"),
    [
        ("alreduce", None, "did you mean 'allreduce'"),
        ("fast.yaml", "{algorithm: allreduce, compute.time_s: 0.001}", "and nothing else"),
        ("local.yaml", "algorithm: local_sgd", "period"),
        ("empty.py", "", "has no subclass"),
        ("json.py", "", "another module is called json"),
    ],
)
def test_an_invalid_entrant_is_rejected_before_anything_runs(name, text, rule, tmp_path):
    if text is not None:
        (tmp_path / name).write_text(text)
    done = gossim_command("rank", "dpsgd", name, *TINY, cwd=tmp_path)
    assert (done.returncode, (tmp_path / "r").exists()) == (2, False)
    assert rule in done.stderr
