"""A long call shows that it is working, and estimates nothing too early."""

import time
from unittest.mock import Mock

import pytest
from rich.console import Console

import gossim
from gossim.base.process import activity
from gossim.runner.progress_bars import LiveProgress

SMALL = {
    "workers": 2,
    "until": {"steps": 8},
    "problem": {"model": "logistic", "data": "digits", "batch_size": 2},
    "optimizer": {"learning_rate": 0.1},
    "arms": ["dpsgd"],
}


class SlowFiles:
    def __len__(self):
        return 4

    def __getitem__(self, index):
        time.sleep(0.002)
        return [float(index)], index % 2


def slow_measure(x):
    time.sleep(0.05)
    return 0.0


@pytest.mark.system
@pytest.mark.parametrize("quiet", [False, True])
def test_a_long_call_reports_reading_running_and_slow_probes(quiet, monkeypatch, capsys, caplog):
    def print_often(self, ended):
        while not ended.wait(0.001):
            shown.add(self.text)

    shown = set()
    monkeypatch.setattr(activity._Activity, "print_until", print_often)
    monkeypatch.setattr(activity, "LONG_RUN_S", 0)
    problem = SMALL["problem"] | {"data": (SlowFiles(), SlowFiles())}
    gossim.run(SMALL | {"problem": problem, "probe": {"measures": [slow_measure]}}, quiet=quiet)
    expected = {"checking the train set", "0% done, 0 of 1 tasks finished, 0 steps so far"}
    assert not shown if quiet else expected <= shown
    assert caplog.messages.count(activity.SLOW_PROBES) == (0 if quiet else 1)


def test_a_line_has_the_elapsed_time(capsys):
    activity._Activity(False, "preparing").print_until(Mock(wait=Mock(side_effect=[False, True])))
    assert capsys.readouterr().err == "[0:00:00] preparing\n"


def test_the_remaining_time_leaves_out_the_start(monkeypatch):
    now_s = 0
    monkeypatch.setattr(time, "perf_counter", lambda: now_s)
    console = Console(record=True, force_terminal=False)
    scenario = gossim.load(SMALL)
    progress = LiveProgress(scenario, console)
    progress.arm("dpsgd", 0, scenario.arms["dpsgd"], 1000)
    for steps in (1, 50, 400):
        now_s = 60 + steps
        progress.advance(0, steps)
    assert console.export_text().splitlines() == [
        "0% done, 0 of 1 task finished; 1 steps so far",
        "5% done, 0 of 1 task finished; 50 steps so far",
        "40% done, 0 of 1 task finished; 400 steps so far, about 0:10:00 left in total",
    ]
