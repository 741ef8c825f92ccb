"""What a custom model is asked to do before the first step."""

from __future__ import annotations

import pytest
from torch import nn

import gossim
from support.scenarios import DIGITS, scenario

CALLS = []
BUILDS = []


class Watched(nn.Sequential):
    def __init__(self):
        super().__init__(nn.Conv2d(1, 2, 3), nn.BatchNorm2d(2), nn.Flatten(), nn.Linear(72, 10))
        BUILDS.append(None)

    def forward(self, x):
        CALLS.append((x.device.type, len(x), self.training))
        return super().forward(x)


def start(pretend, out=None, **options):
    CALLS.clear()
    BUILDS.clear()
    pretend.arithmetic_is(lambda: 1 / 0)
    problem = {"model": {"name": f"{__name__}:Watched"}, "data": DIGITS, "batch_size": 4}
    with pytest.raises(ZeroDivisionError):
        gossim.run(scenario(problem=problem, optimizer={"learning_rate": 0.1, "momentum": 0.9}), out, **options)


@pytest.mark.parametrize(("is_stored", "builds"), [(False, 8), (True, 11)])
def test_the_checks_need_few_models_and_one_small_batch_of_statistics(is_stored, builds, pretend, tmp_path):
    start(pretend, tmp_path if is_stored else None)
    assert len(BUILDS) <= builds
    assert max(size for _, size, training in CALLS if training) == 8


def test_with_a_gpu_the_cpu_never_calls_the_model(pretend, tmp_path):
    pretend.gpu()
    start(pretend, tmp_path, device="cuda")
    assert {device for device, _, _ in CALLS} == {"cuda"}
