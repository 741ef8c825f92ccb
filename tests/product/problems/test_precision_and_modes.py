"""Autocast and frozen BatchNorm give the numbers of a plain loop."""

from __future__ import annotations

import pytest
import torch
from torch import nn
from torch.nn.functional import cross_entropy
from torch.nn.utils import parameters_to_vector
from torch.optim.swa_utils import update_bn

import gossim
from gossim import InputError
from support.engine import gradients_of
from support.pretrained import Pretrained, assert_trains_like, dictionaries, learned, own_loss, plain_loop, training
from support.problems import batch_norm_samples, check_network, initial_network, samples_of
from support.scenarios import DIGITS
from support.stateful import normalised

pytestmark = pytest.mark.system

AUTOCAST = {"autocast": "bfloat16"}


def entropy(model, batch):
    return cross_entropy(model(batch[0]), batch[1])


def digits(part, dtype):
    data = samples_of(DIGITS)
    return torch.tensor(getattr(data, f"{part}_x"), dtype=dtype), torch.tensor(getattr(data, f"{part}_y"))


@pytest.mark.sample("layer")
@pytest.mark.parametrize("way", ["layer", "backbone", "override"])
def test_frozen_batch_norm_keeps_its_statistics(way):
    def prepare(model):
        for layer in model.train().modules():
            layer.training = layer.training and not isinstance(layer, nn.BatchNorm2d)

    settings = training({"name": "support.stateful:frozen_norm", "way": way}, DIGITS)
    assert_trains_like(plain_loop(settings, entropy, prepare), settings, digits("test", torch.float64), entropy)


def test_batch_norm_of_a_model_that_arrives_in_eval_mode_is_not_frozen():
    settings = training({"name": "support.stateful:frozen_norm", "way": "whole model"}, DIGITS)
    model, (inputs, _) = plain_loop(settings, entropy), digits("train", torch.float64)
    update_bn([inputs[indices] for indices in batch_norm_samples(len(inputs))], model)
    assert_trains_like(model, settings, digits("test", torch.float64), entropy)


MODELS = {
    "mlp": ({"name": "mlp", "hidden": [8]}, DIGITS),
    "batch norm": ({"name": "support.stateful:normalised", "kind": "conv"}, DIGITS),
    "pretrained": (Pretrained, dictionaries),
}


@pytest.mark.parametrize("case", MODELS)
def test_a_gradient_under_autocast_has_the_bits_of_a_plain_loop(case):
    exact, problem = (
        gradients_of(training(*MODELS[case], keys, dtype="float32").arms["arm"]) for keys in ({}, AUTOCAST)
    )
    check_network(problem)
    model = initial_network(problem.spec, problem.samples.shape, problem.samples.classes, 0).train()
    inputs, labels, _ = problem.batch([1], [2]).row(0)
    with torch.autocast("cpu", torch.bfloat16):
        loss = (
            own_loss(model, inputs | {"labels": labels}) if case == "pretrained" else entropy(model, (inputs, labels))
        )
    expected, x = parameters_to_vector(torch.autograd.grad(loss, learned(model))), problem.initial()
    assert torch.equal(problem.gradient(x, 1, 2), expected)
    assert torch.equal(problem.gradients(torch.stack([x, x]), [0, 1], [0, 2])[1], expected)
    assert not torch.equal(exact.gradient(x, 1, 2), expected)


class Autocasting(nn.Module):
    def __init__(self):
        super().__init__()
        self.model = normalised("conv")

    def forward(self, x):
        with torch.autocast("cpu", torch.bfloat16):
            return self.model(x).float()


@pytest.mark.slow
@pytest.mark.parametrize("by_the_model", [False, True])
def test_a_run_with_batch_norm_under_autocast_follows_a_plain_loop(by_the_model):
    def loss(model, batch):
        with torch.autocast("cpu", torch.bfloat16):
            return entropy(model, batch)

    model, keys = (Autocasting, {}) if by_the_model else (MODELS["batch norm"][0], AUTOCAST)
    settings = training(model, DIGITS, keys, dtype="float32")
    trained, (inputs, _) = plain_loop(settings, loss), digits("train", torch.float32)
    with torch.autocast("cpu", torch.bfloat16):
        update_bn([inputs[indices] for indices in batch_norm_samples(len(inputs))], trained)
    # A model's own autocast may run in another memory format, which changes some roundings to 8 bits.
    assert_trains_like(trained, settings, digits("test", torch.float32), loss, 2**-8 if by_the_model else 1e-5)


def test_autocast_is_rejected_where_it_would_have_no_effect():
    with pytest.raises(InputError, match="problem.autocast = bfloat16: has no effect on float64"):
        gossim.run(training(*MODELS["mlp"], AUTOCAST))
    with pytest.raises(InputError, match="the model 'quadratic' is not a neural network"):
        training({"name": "quadratic", "dim": 2}, None, AUTOCAST)


@pytest.mark.parametrize("dtype", [torch.float16, torch.bfloat16])
def test_float16_gets_a_warning_about_loss_scaling(dtype, caplog):
    def step(model, batch):
        with torch.autocast("cpu", dtype):
            return entropy(model, batch)

    gossim.run(training("logistic", DIGITS, {"step": step}, dtype="float32"))
    assert ("use bfloat16" in caplog.text) == (dtype == torch.float16)


def failing_backend(graph, inputs):
    raise AssertionError("it was compiled")


def compiled(how):
    torch.manual_seed(0)
    model = nn.Sequential(nn.Flatten(), nn.Linear(64, 10))
    if how == "layer":
        model[1] = torch.compile(model[1], backend=failing_backend)
    if how == "in place":
        model.compile(backend=failing_backend)
    return torch.compile(model, backend=failing_backend) if how == "whole" else model


@pytest.mark.parametrize("how", ["object", "whole", "layer", "in place"])
def test_compiled_modules_run_eagerly(how, caplog, pretend):
    pretend.all_models_are_large()  # so that threads copy the module
    expected = gossim.run(training({"name": compiled, "how": "not"}, DIGITS)).probes
    model = compiled("whole") if how == "object" else {"name": compiled, "how": how}
    probes = gossim.run(training(model, DIGITS)).probes
    assert list(probes.test_loss) == pytest.approx(list(expected.test_loss), rel=1e-12)
    assert caplog.text.count("run eagerly") == 1
