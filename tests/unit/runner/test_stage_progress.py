"""Without a terminal, the progress of many trials is a line every 20 s."""

import io
from types import SimpleNamespace

from rich.console import Console

from gossim.runner import progress_bars
from support.scenarios import scenario


def test_a_line_follows_each_trial_of_15_seconds(monkeypatch):
    clock = SimpleNamespace(now_s=0.0)
    monkeypatch.setattr(progress_bars, "time", SimpleNamespace(perf_counter=lambda: clock.now_s))
    trials = scenario(repeats=4)
    output = io.StringIO()
    progress = progress_bars.StageProgress(trials, Console(file=output, force_terminal=False))
    for seed in trials.seeds:
        progress.arm("arm", seed, trials.arms["arm"], 40)
        clock.now_s += 15
        progress.done(None)
    assert output.getvalue().splitlines()[1:3] == [
        "  0 steps so far, about 0:00:30 left in this stage",
        "  0 steps so far, about 0:00:15 left in this stage",
    ]
