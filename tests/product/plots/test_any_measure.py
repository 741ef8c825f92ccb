"""`gossim plot --y` draws any measure in `probes`, and tabulates its last value."""

import pandas as pd
import pytest

import gossim
from support.commands import gossim_command


@pytest.mark.system
def test_the_total_weight_is_drawn_and_tabulated(tmp_path):
    scenario = {
        "workers": 5,
        "repeats": 2,
        "until": {"time_s": 3},
        "problem": {"model": {"name": "quadratic", "dim": 2}},
        "optimizer": {"learning_rate": 0.05},
        "compute": {"time_s": 0.1},
        "network": {"latency_s": 0.005, "loss": 0.1},
        "arms": {"push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}},
    }
    results = gossim.run(scenario, tmp_path / "run", jobs=1, quiet=True, figures=False)
    done = gossim_command("plot", "run", "--y", "alpha_sum", "--format", "svg", "--out", "paper", cwd=tmp_path)
    assert done.returncode == 0, done.stderr

    (shown,) = pd.read_csv(tmp_path / "paper" / "results.csv")["value"]
    assert shown == pytest.approx(results.probes.groupby("seed")["alpha_sum"].last().mean())
    assert shown < 0.9
