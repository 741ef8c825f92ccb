"""Long work is announced once, before its first step, and its progress keeps moving."""

import itertools
import re
import time

import pytest
import torch
from torch import nn

import gossim
from gossim.numeric.batched import ParameterBuffer
from gossim.runner import checkpoint, workload
from gossim.scenario.estimates.limits import work_s
from support.commands import gossim_command
from support.interrupted import NEVER, Stopped

pytestmark = pytest.mark.system

SCENARIO = {
    "workers": 2,
    "repeats": 2,
    "until": {"steps": 20},
    "target": {"test_loss": 0.1},
    "problem": {"model": "logistic", "data": "digits", "batch_size": 4},
    "optimizer": {"learning_rate": 0.1},
    "arms": ["allreduce"],
}
RATES = {"optimizer.learning_rate": [0.01, 0.1, 1]}
COMMANDS = {
    "run": (gossim.run, "2 tasks"),
    "controls": (lambda data: gossim.run(data, controls=True), r"\d+ trials and \d+ final runs"),
    "sweep": (lambda data: gossim.sweep(data, RATES, jobs=1), "6 tasks"),
    "tune": (lambda data: gossim.tune(data, RATES, prune=True), "9 trials and 2 final runs"),
    "tuned sweep": (lambda data: gossim.tune(data | {"sweep": {"workers": [2, 4]}}, RATES), "18 trials and 4 final"),
}


@pytest.mark.parametrize("name", COMMANDS)
def test_long_work_is_announced_before_it_starts(name, monkeypatch, capsys):
    def interrupt(*_, **__):
        raise KeyboardInterrupt

    monkeypatch.setattr(workload, "LONG_S", 0)
    monkeypatch.setattr("gossim.numeric.recorder.Recorder.__init__", interrupt)
    command, size = COMMANDS[name]
    with pytest.raises(KeyboardInterrupt):
        command(SCENARIO)
    assert len(re.findall(f"estimated: .*{size}.*To make it smaller", capsys.readouterr().err)) == 1


def test_a_model_with_few_parameters_is_timed_too(monkeypatch):
    monkeypatch.setattr(workload, "task_s", lambda *_: 1000)
    model = nn.Sequential(nn.Conv2d(1, 2, 1), nn.AdaptiveAvgPool2d(1), nn.Flatten())
    images = torch.zeros(8, 1, 96, 96), torch.arange(8) % 2
    problem = {"model": model, "data": (images, images), "batch_size": 4}
    scenario = gossim.load(SCENARIO | {"problem": problem, "until": {"steps": 2000}})
    assert workload.Workload.of_runs([scenario]).seconds() == pytest.approx(2000)


def test_a_search_names_each_stage(capsys):
    gossim.tune(SCENARIO, RATES, seeds=1, prune=True)
    stages = re.findall(r"(?m)^(.*?)\d+ of \d+ tasks? finished$", capsys.readouterr().err)
    assert stages == ["trials (screening 1): ", "trials (leaders 1): ", "final runs: "]


def test_timing_the_work_changes_no_result_and_finished_work_is_not_announced(monkeypatch, capsys, tmp_path):
    short = gossim.run(SCENARIO)
    assert "estimated" not in capsys.readouterr().err

    monkeypatch.setattr(workload, "LONG_S", 0)
    for is_announced in (True, False):
        assert gossim.run(SCENARIO, tmp_path).probes.equals(short.probes)
        assert ("estimated" in capsys.readouterr().err) == is_announced


def test_slow_gradients_are_reported_one_batch_at_a_time(monkeypatch):
    data = SCENARIO | {"repeats": 1, "probe": {"every_s": 100}, "arms": ["sgd"]}
    expected = gossim.run(data).probes
    ticks = itertools.count(time.monotonic(), 20)
    monkeypatch.setattr(checkpoint.time, "monotonic", lambda: next(ticks))

    steps = [0]
    progress = Stopped(NEVER)
    progress.advance = lambda _, done: steps.append(done)
    assert gossim.run(data, progress=progress).probes.equals(expected)
    assert steps[-1] == 40
    assert steps == sorted(steps)
    assert len(set(steps)) > 20, "the run has 20 batches, all in one window"


def test_a_window_that_runs_in_parts_frees_its_rows(monkeypatch):
    sizes = []
    grow = ParameterBuffer._grow
    monkeypatch.setattr(ParameterBuffer, "_grow", lambda buffer, slots: (sizes.append(slots), grow(buffer, slots)))
    ticks = itertools.count(time.monotonic(), 20)
    monkeypatch.setattr(checkpoint.time, "monotonic", lambda: next(ticks))
    gossim.run(SCENARIO | {"repeats": 1, "until": {"steps": 60}, "optimizer": {"learning_rate": 0.1, "momentum": 0.9}})
    assert max(sizes) <= 20


def test_validate_has_the_estimate_of_a_run_although_its_count_is_short(monkeypatch):
    scenario = gossim.load("straggler").override({"repeats": 100})
    assert work_s(scenario) < workload.LONG_S
    monkeypatch.setattr(workload, "task_s", lambda *_: 10)
    lines = []
    workload.Workload.of_runs([scenario]).announce(lines.append)
    assert lines[0] in gossim_command("validate", "straggler", "--set=repeats=100").stderr
