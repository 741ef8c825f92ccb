"""The examples of graphs run, and give what their comments say."""

from __future__ import annotations

import runpy
from pathlib import Path

import pytest

import gossim
from support.commands import gossim_command
from support.examples import copy_examples


@pytest.mark.slow
def test_the_examples_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    copy_examples(tmp_path, "pairs.yaml", "graphs.py")
    assert gossim_command("run", "pairs.yaml", "--out", "pairs", cwd=tmp_path).returncode == 0
    results = gossim.Results.open(tmp_path / "pairs")
    variances = results.probes.consensus_variance
    for factor in (results.manifest["runs"][0]["spectral_factor"], (variances[60] / variances[59]) ** 0.5):
        assert f"the factor {factor:.4f} in each round" in (tmp_path / "pairs.yaml").read_text(encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    runpy.run_path("graphs.py")
    printed = [float(line) for line in capsys.readouterr().out.split()[-4:]]
    assert printed[-1] == 0 < min(printed[:-1])
