"""The last example of docs/tutorials/your_own_problem.md saves a model and continues from it."""

import re

import pytest

from support.commands import ROOT


@pytest.mark.slow
def test_a_run_continues_from_the_saved_model(tmp_path, monkeypatch):
    page = (ROOT / "docs" / "tutorials" / "your_own_problem.md").read_text(encoding="utf-8")
    _, code = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    monkeypatch.chdir(tmp_path)
    names = {}
    exec(code, names)
    before = names["results"].probes.query("arm == 'gosgd_push'")["test_loss"]
    after = names["continued"].probes.query("arm == 'gosgd_push'")["test_loss"]
    assert after.iloc[0] == pytest.approx(before.iloc[-1], rel=1e-6)
