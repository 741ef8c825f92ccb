"""Without a terminal, the progress of many trials is a line every 20 s."""

import io
from types import SimpleNamespace

from rich.console import Console

from gossim.runner import progress_bars
from support.scenarios import scenario


def test_the_remaining_time_is_printed_every_20_seconds(monkeypatch):
    """Four trials take 15 s each, so only the second ends more than 20 s after the last line with time left."""
    clock = SimpleNamespace(now_s=0.0)
    monkeypatch.setattr(progress_bars, "time", SimpleNamespace(perf_counter=lambda: clock.now_s))
    trials = scenario(repeats=4)
    output = io.StringIO()
    progress = progress_bars.StageProgress(trials, Console(file=output, force_terminal=False))
    for seed in trials.seeds:
        progress.arm("arm", seed, trials.arms["arm"], 40)
        clock.now_s += 15
        progress.done(None)
    assert output.getvalue() == "  about 0:00:30 left of this stage\n"
