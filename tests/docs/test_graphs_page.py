"""The examples of the page on graphs run, and give what the page says."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest

import gossim
from support.commands import ROOT, gossim_command


@pytest.mark.slow
def test_the_examples_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    page = (ROOT / "docs" / "guides" / "graphs.md").read_text(encoding="utf-8")
    blocks = dict(re.findall(r"```(\w+)\n(.*?)```", page, re.DOTALL))
    (tmp_path / "pairs.yaml").write_text(blocks["yaml"])
    assert gossim_command(*shlex.split(blocks["sh"])[1:], cwd=tmp_path).returncode == 0
    results = gossim.Results.open(tmp_path / "pairs")
    variances = results.probes.consensus_variance
    for factor in (results.manifest["runs"][0]["spectral_factor"], (variances[60] / variances[59]) ** 0.5):
        assert f"the factor {factor:.4f} in each round" in page
    monkeypatch.chdir(tmp_path)
    exec(blocks["python"], {})
    printed = [float(line) for line in capsys.readouterr().out.split()[-4:]]
    assert printed[-1] == 0 < min(printed[:-1])
