"""`gossim rank`: reuse of stored runs, and a page that matches the runs."""

from __future__ import annotations

import base64
import html
import json
import re

import pytest

import gossim
from gossim.analysis import per_seed
from support.commands import gossim_command
from support.files import read_yaml
from support.rankings import keep_benchmarks

pytestmark = pytest.mark.system

TINY = [
    "--small",
    "--jobs=1",
    "--out=r",
    "--set=until.gradient_steps=32",
    "--set=repeats=2",
    "--set=probe.every_s=0.2",
    "--set=network.latency_s=0.001",
    "--set=target.hold_probes=1",
    "--set=target.test_loss=2.25",
]

CUSTOM_MODULE = """
import gossim

class Idle(gossim.Algorithm):
    def unfit(self, settings):
        return "has <no> answer to that" if settings.faults else None

    def worker(self, w):
        assert not w.context.settings.compute.stragglers
        while True:
            yield from w.compute_gradient()
"""


@pytest.fixture(autouse=True)
def fewer_runs(monkeypatch, short_previews):
    """Keep two benchmarks, and shorten the searches."""
    keep_benchmarks(monkeypatch, "slow_worker", "failures", "two_regions", trial_seeds=1)
    monkeypatch.setattr("gossim.decide.study.search.MAX_ROUNDS", 0)
    monkeypatch.setattr("gossim.decide.study.axes.EXTENSIONS", 0)


def test_a_custom_algorithm_extends_a_stored_ranking(tmp_path, monkeypatch):
    first = gossim_command("rank", "dpsgd", *TINY, cwd=tmp_path)
    assert re.match(r"16 tuned runs\. After Ctrl-C", first.stdout), first.stderr
    assert "the benchmark two_regions is left out: it has its own network.latency_s" in first.stderr
    assert first.stdout.count("screened") == 16
    assert first.stdout.count("cannot tell the algorithms apart") == 2  # two seeds resolve nothing
    stored = tmp_path / "r/slow_worker/dpsgd.json"
    written = stored.read_text()
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine/idle.py").write_text(CUSTOM_MODULE)
    with monkeypatch.context() as later_version:
        later_version.delattr("gossim.decide.ranking.rules.benchmarks_file")  # the stored rules suffice
        output = gossim_command("rank", "dpsgd", "mine", *TINY, cwd=tmp_path).stdout
    assert stored.read_text() == written
    for line in ("1/1 Idle, failures: cannot run: has <no> answer", "idle.py, line 9: AssertionError"):
        assert line in output
    page = (tmp_path / "r/ranking.html").read_text()
    assert "<no>" not in page
    assert "to test loss 2.25. Predicting by the frequency of the classes gives 2.3" in page
    assert base64.b64encode((tmp_path / "r/ranking.png").read_bytes()).decode() in page
    assert {*re.findall('href="#(.*?)"', page)} <= {*re.findall('id="(.*?)"', page)}
    shown = re.search('id="failures-dpsgd".*?<pre>(.*?)</pre>', page, re.S)[1]
    scenario = gossim.load(read_yaml(html.unescape(shown)))
    again = per_seed(gossim.run(scenario))
    score = json.loads((tmp_path / "r/failures/dpsgd.json").read_text())["score"]
    spent = score["spent"]
    assert spent["time_to_model_s"] == pytest.approx(again["time_to_model_s"].tolist(), rel=0, abs=0, nan_ok=True)
    assert again["time_to_model_s"].notna().any()
    assert scenario.arms["dpsgd"].optimizer.learning_rate == score["chosen"]["optimizer.learning_rate"]
    only_control = gossim_command("rank", "sync_backup", "--force", *TINY, cwd=tmp_path).stdout
    assert only_control.startswith("2 tuned runs")
    assert "with different rules" in gossim_command("rank", "--small", "--out=r", cwd=tmp_path).stderr
    (tmp_path / "mine/idle.py").write_text(CUSTOM_MODULE + "\nCHANGED = 1\n")
    (tmp_path / "mine/dpsgd.yaml").write_text("algorithm: {name: dpsgd, local_steps: 3}")
    assert "with different settings or code" in gossim_command("rank", "mine", *TINY, cwd=tmp_path).stderr


@pytest.mark.parametrize(
    ("name", "text", "rule"),
    [
        ("alreduce", None, "did you mean 'allreduce'"),
        ("fast.yaml", "{algorithm: allreduce, compute.time_s: 0.001}", "and nothing else"),
        ("local.yaml", "algorithm: local_sgd", "period"),
        ("two.yaml", "{algorithm: dpsgd, tune: {algorithm.local_steps: [1, 2]}}", "three different values"),
        ("zero.yaml", "{algorithm: local_sgd, tune: {algorithm.period: [0, 1, 2]}}", "period = 0"),
        ("one_worker.yaml", "algorithm: dpsgd", "is the name of a control"),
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


@pytest.mark.slow
def test_an_entrant_is_not_reused_after_a_file_that_it_reads_has_changed(tmp_path):
    reading = CUSTOM_MODULE.replace("assert not w.context.settings.compute.stragglers", "open('rules.txt').close()")
    reading = reading.replace("w.count_step()", "yield from w.local_steps(1)")
    (tmp_path / "idle.py").write_text(reading)
    (tmp_path / "rules.txt").write_text("1")
    for _ in range(2):
        assert gossim_command("rank", "idle.py", *TINY, cwd=tmp_path).returncode == 0
    (tmp_path / "rules.txt").write_text("0.5")
    assert "rules.txt" in gossim_command("rank", "idle.py", *TINY, cwd=tmp_path).stderr
