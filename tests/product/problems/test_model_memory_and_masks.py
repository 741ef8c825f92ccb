"""Models that gossim would train wrongly are refused, and one arm does not choose the method of another."""

from __future__ import annotations

import pytest
import torch
from torch import nn
from torch.utils.checkpoint import checkpoint

import gossim
from support.scenarios import DIGITS, scenario


class Square(nn.Module):
    def __init__(self, tie="parameter"):
        super().__init__()
        self.first = nn.Linear(64, 8)
        self.one = nn.Linear(8, 8)
        self.other = nn.Linear(8, 8)
        self.last = nn.Linear(8, 10)
        TIES[tie](self)

    def forward(self, x):
        return self.last(self.other(self.one(self.first(x.flatten(1)).tanh()).tanh()))


def split_columns(model):
    whole = torch.randn(8, 16) / 4
    model.one.weight = nn.Parameter(whole[:, :8])
    model.other.weight = nn.Parameter(whole[:, 8:])


TIES = {
    "parameter": lambda model: setattr(model.other, "weight", model.one.weight),
    "columns": split_columns,
    "data": lambda model: setattr(model.other.weight, "data", model.one.weight.data),
    "transposed": lambda model: setattr(model.other, "weight", nn.Parameter(model.one.weight.t())),
    "row": lambda model: setattr(model.other, "bias", nn.Parameter(model.one.weight[3])),
    "buffer": lambda model: model.other.register_buffer("seen", model.one.weight.detach()),
    "list": lambda model: setattr(model.other, "start", [model.one.weight.detach()]),
    "dictionary": lambda model: setattr(model.other, "start", model.one.state_dict()),
}


def run(model, batch_size=4, **sections):
    problem = {"model": model, "data": DIGITS, "batch_size": batch_size}
    return gossim.run(scenario(**{"problem": problem, "workers": 2, "until": {"steps": 2}} | sections))


@pytest.mark.parametrize("as_object", [False, True])
@pytest.mark.parametrize("tie", ["data", "transposed", "row", "buffer", "list", "dictionary"])
def test_parameters_that_share_memory_are_refused_by_name(tie, as_object):
    with pytest.raises(gossim.InputError, match=r"'one\.weight' and 'other\.\S+' share their memory.*to tie them"):
        run(Square(tie) if as_object else {"name": Square, "tie": tie})


@pytest.mark.parametrize("tie", ["parameter", "columns"])
def test_a_tied_parameter_and_disjoint_columns_are_trained(tie):
    losses = run({"name": Square, "tie": tie}).probes.train_loss
    assert losses.iloc[-1] != losses.iloc[0]


class CheckpointsLargeBatches(nn.Module):
    def __init__(self):
        super().__init__()
        self.hidden = nn.Sequential(nn.Flatten(), nn.Linear(64, 8), nn.Dropout(0.5), nn.Tanh())
        self.last = nn.Linear(8, 10)

    def forward(self, x):
        is_large = self.training and len(x) > 4
        return self.last(checkpoint(self.hidden, x, use_reentrant=False) if is_large else self.hidden(x))


def test_a_mask_that_the_backward_pass_would_draw_again_is_refused():
    with pytest.raises(gossim.InputError, match="an activation checkpoint repeats an `nn.Dropout`"):
        run(CheckpointsLargeBatches, batch_size=8)


def test_the_gradient_method_of_an_arm_depends_on_its_own_batch_size(pretend):
    """With `batch_size: all`, two workers have four times the batch of eight, and are too large for `vmap`."""
    pretend.thresholds(vmap_bytes=200_000)
    problem = {"model": Square, "data": {"name": "digits", "partition": "disjoint"}, "batch_size": "all"}
    arms = {name: {"algorithm": "allreduce", "workers": workers} for name, workers in (("two", 2), ("eight", 8))}
    for order in (arms, dict(reversed(arms.items()))):
        results = gossim.run(scenario(problem=problem, arms=order, until={"steps": 1}))
        methods = {entry["arm"]: entry["gradient_method"] for entry in results.manifest["runs"]}
        assert methods == {"two": "copies", "eight": "vmap"}
