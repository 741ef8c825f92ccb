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


NEED_EVERY = {
    "no_length": lambda sgd: lr_scheduler.ExponentialLR(sgd, 0.98),
    "constant_function": lambda sgd: lr_scheduler.LambdaLR(sgd, lambda _: 1),
    "length_in_epochs": lambda sgd: lr_scheduler.CosineAnnealingLR(sgd, 30),
    "one_step_more": lambda sgd: lr_scheduler.OneCycleLR(sgd, 0.1, total_steps=121, cycle_momentum=False),
}
SPAN_THE_RUN = {
    "T_max": lambda sgd: lr_scheduler.CosineAnnealingLR(sgd, 120),
    "total_steps": lambda sgd: lr_scheduler.OneCycleLR(sgd, 0.1, total_steps=120, cycle_momentum=False),
    "total_iters": lambda sgd: lr_scheduler.LinearLR(sgd, 1, 0, 120),
}


@pytest.mark.parametrize("name", NEED_EVERY)
def test_a_scheduler_that_does_not_span_the_run_needs_every(name):
    with pytest.raises(gossim.InputError, match=r'scheduler, "epoch"\)(.|\n)*scheduler, "step"\)'):
        loaded(NEED_EVERY[name])
    for every in ("step", "epoch"):
        assert loaded(NEED_EVERY[name], every).optimizer.schedule.every == every


@pytest.mark.parametrize("name", SPAN_THE_RUN)
def test_a_scheduler_that_spans_the_run_steps_after_every_step(name):
    assert loaded(SPAN_THE_RUN[name]).optimizer.schedule.every == "step"
    assert loaded(SPAN_THE_RUN[name], workers=2, until={"gradient_steps": 240}).optimizer.schedule.every == "step"


def test_a_limit_on_time_states_no_steps():
    """A step takes a second, so the run has 120."""
    with pytest.raises(gossim.InputError, match="state when"):
        loaded(SPAN_THE_RUN["T_max"], until={"time_s": 120})


def test_a_loaded_scheduler_is_not_judged_again():
    shorter = gossim.load(loaded(SPAN_THE_RUN["T_max"]).written() | {"until": {"steps": 10}})
    assert shorter.optimizer.schedule.every == "step"


def test_every_is_a_step_or_an_epoch():
    with pytest.raises(gossim.InputError, match="every"):
        loaded(SPAN_THE_RUN["T_max"], "batch")
