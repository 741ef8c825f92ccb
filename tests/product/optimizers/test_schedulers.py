"""A PyTorch scheduler gives the rates that it gives in PyTorch, and one that may be meant per epoch must say so."""

from __future__ import annotations

import copy

import pytest
import torch
from torch.optim import lr_scheduler

import gossim

X = torch.randn(32, 3, dtype=torch.float64, generator=torch.Generator().manual_seed(0))
DATA = X, X @ torch.tensor([[1.0], [-2.0], [0.5]], dtype=torch.float64)


def module():
    linear = torch.nn.Linear(3, 1, dtype=torch.float64)
    torch.nn.init.constant_(linear.weight, 0.3)
    torch.nn.init.constant_(linear.bias, -0.2)
    return linear


def scenario(model, optimizer, steps=120, batch_size=8):
    problem = {"model": model, "data": (DATA, DATA), "loss": "mse", "batch_size": batch_size}
    return {"workers": 1, "until": {"steps": steps}, "problem": problem, "optimizer": optimizer, "arms": ["sgd"]}


@pytest.mark.parametrize("kind", [torch.optim.SGD, torch.optim.RMSprop])
def test_a_scheduler_with_another_rate_follows_the_loop_of_pytorch(kind):
    """RMSprop is stepped by a copy, and SGD by gossim's own optimizer. The scenario triples the rate."""
    model = module()
    own = copy.deepcopy(model)
    optimizer = kind(own.parameters(), lr=0.06)
    scheduler = lr_scheduler.StepLR(optimizer, 3, 0.5)
    for _ in range(8):
        optimizer.zero_grad()
        torch.nn.functional.mse_loss(own(X), DATA[1]).backward()
        optimizer.step()
        scheduler.step()

    given = kind(model.parameters(), lr=0.02)
    section = {"name": (given, lr_scheduler.StepLR(given, 3, 0.5), "step"), "learning_rate": 0.06}
    results = gossim.run(scenario(model, section, steps=8, batch_size="all") | {"dtype": "float64"}, quiet=True)
    expected = torch.nn.functional.mse_loss(own(X), DATA[1]).item()
    assert results.probes["train_loss"].iloc[-1] == pytest.approx(expected, rel=1e-9)


def loaded(make_scheduler, *every, **sections):
    model = module()
    optimizer = torch.optim.SGD([{"params": [model.weight]}, {"params": [model.bias]}], lr=0.1)
    return gossim.load(scenario(model, (optimizer, make_scheduler(optimizer), *every)) | sections)


EARLY = {
    "half_in_a_tenth": (lambda sgd: lr_scheduler.MultiStepLR(sgd, [12], 0.5), "half after 12 of 120"),
    "a_tenth_in_a_third": (lambda sgd: lr_scheduler.MultiStepLR(sgd, [40], 0.1), "a tenth after 40 of 120"),
    "second_group": (lambda sgd: lr_scheduler.LambdaLR(sgd, [lambda k: 1, lambda k: 0.8**k]), "half after 4 of 120"),
}
ORDINARY = {
    "half_later": lambda sgd: lr_scheduler.MultiStepLR(sgd, [13], 0.5),
    "a_tenth_later": lambda sgd: lr_scheduler.MultiStepLR(sgd, [41], 0.1),
    "cyclic": lambda sgd: lr_scheduler.CyclicLR(sgd, 0.001, 0.1, 4, cycle_momentum=False),
}


@pytest.mark.parametrize("name", EARLY)
def test_an_early_decay_needs_every(name):
    make_scheduler, words = EARLY[name]
    with pytest.raises(gossim.InputError, match=rf'{words}(.|\n)*scheduler, "epoch"\)'):
        loaded(make_scheduler)
    for every in ("step", "epoch"):
        assert loaded(make_scheduler, every).optimizer.schedule.every == every


@pytest.mark.parametrize("name", ORDINARY)
def test_an_ordinary_scheduler_steps_after_every_step(name):
    assert loaded(ORDINARY[name]).optimizer.schedule.every == "step"


def test_a_safety_limit_does_not_make_a_decay_early():
    """A step takes a second, so the run has 120."""
    assert loaded(ORDINARY["half_later"], until={"time_s": 120, "steps": 10**6}).until.steps == 10**6


def test_every_is_a_step_or_an_epoch():
    with pytest.raises(gossim.InputError, match="every"):
        loaded(ORDINARY["half_later"], "batch")
