"""An optimizer that gossim calls instead of translating it follows PyTorch's own loop."""

import copy

import pytest
import torch
from torch import nn

import gossim

STEPS = 7


def optimizer_of(model, rate, scheduled):
    optimizer = torch.optim.Adadelta(model.parameters(), lr=rate)
    return optimizer, torch.optim.lr_scheduler.StepLR(optimizer, 3, 0.5) if scheduled else None


@pytest.mark.parametrize("scheduled", [False, True])
def test_it_keeps_its_state_and_its_scheduler_under_another_rate(scheduled):
    torch.manual_seed(0)
    x = torch.randn(8, 3, dtype=torch.float64)
    y = torch.randn(8, 1, dtype=torch.float64)
    model = nn.Linear(3, 1).double()

    optimizer, scheduler = optimizer_of(model, 20, scheduled)
    scenario = {
        "workers": 1,
        "dtype": "float64",
        "until": {"steps": STEPS},
        "problem": {"model": model, "data": ((x, y), (x, y)), "loss": nn.MSELoss(), "batch_size": "all"},
        "optimizer": (optimizer, scheduler, "step") if scheduled else optimizer,
        "arms": ["sgd"],
    }
    results = gossim.run(gossim.load(scenario).override({"optimizer.learning_rate": 30}), quiet=True, jobs=1)

    trained = copy.deepcopy(model)
    optimizer, scheduler = optimizer_of(trained, 30, scheduled)
    for _ in range(STEPS):
        optimizer.zero_grad()
        nn.functional.mse_loss(trained(x), y).backward()
        optimizer.step()
        if scheduler:
            scheduler.step()
    assert results.probes["test_loss"].iloc[-1] == pytest.approx(nn.functional.mse_loss(trained(x), y).item(), rel=1e-9)
