"""A command measures its run once, and a program that edits a table gets fresh answers."""

from unittest import mock

import pytest
import yaml

import gossim
from gossim.analysis.measures import diagnosis, run, summary
from support.commands import gossim_command

SCENARIO = {
    "workers": 3,
    "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 0.1}},
    "optimizer": {"learning_rate": 0.05},
    "until": {"steps": 10},
    "arms": ["adpsgd", "allreduce"],
}


@pytest.mark.system
@pytest.mark.draws
def test_the_screen_the_figures_and_the_report_share_one_measurement(tmp_path, monkeypatch):
    spies = []
    for module, name in ((diagnosis, "_diagnosed_probes"), (summary, "_idle_share"), (run, "computing_times")):
        spies.append(mock.Mock(wraps=getattr(module, name)))
        monkeypatch.setattr(module, name, spies[-1])

    (tmp_path / "my.yaml").write_text(yaml.safe_dump(SCENARIO))
    done = gossim_command("run", "my.yaml", "--vary", "workers=2,3", "--report", "--details", "--jobs=1", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert list(tmp_path.rglob("overview.png"))
    assert [spy.call_count for spy in spies] == [1, 1, 1]


def test_an_edited_table_gives_a_fresh_answer():
    results = gossim.run(SCENARIO, quiet=True)
    for arm, loss in (("adpsgd", 0.002), ("allreduce", 0.001)):
        results.probes.loc[results.probes["arm"] == arm, "test_loss"] = loss
        assert str(results).startswith(f"The arm {arm} ends at test loss {loss}")
        assert results.standings().index[0] == arm
