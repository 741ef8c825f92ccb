"""The scenario `relaysgd_vgg11` has the settings of its authors, and the updates of a plain PyTorch loop."""

import numpy as np
import pytest
import torch
from torch import nn
from torch.nn.functional import cross_entropy

import gossim
from support.averaging import ring
from support.datasets import cifar_files
from support.engine import gradients_of
from support.problems import same_dropout

M = 16
EPOCH = 2
STEPS = 5 * EPOCH
RATES = {"relay_chain": 0.125, "dpsgd_ring": 0.2, "qg_ring": 0.05}
RING = torch.from_numpy(ring(M))


def test_the_schedule_and_the_last_probes_are_the_authors():
    arm = gossim.load("relaysgd_vgg11").arms["dpsgd_ring"]
    epoch = 50_000 // M // 32
    factors = {0: 0, epoch: 0.2, 150 * epoch - 1: 1, 150 * epoch: 0.1, 180 * epoch: 0.01}
    assert {step: arm.optimizer.schedule.at(step, 0) for step in factors} == pytest.approx(factors)
    assert (arm.problem.reshuffle_every, 4 * arm.probe.every_s, arm.until.time_s) == (epoch, 196 * epoch, 200 * epoch)


def factor(step):
    return min(step / 3, 1) * 0.1 ** ((step >= 6) + (step >= 8))


def gradient(problem, x, worker, step):
    """Return the gradient by `backward`. Only the minibatch and the masks of dropout come from gossim."""
    network, draws = problem.fresh()
    nn.utils.vector_to_parameters(x, network.parameters())
    inputs, targets, keys = problem.batch([worker], [step])
    with same_dropout(draws, keys[0]):
        cross_entropy(network.train()(inputs[0]), targets[0]).backward()
    return torch.cat([p.grad.flatten() for p in network.parameters()])


def relayed(past):
    """Return the means on a chain, in which the parameters from d workers away are d − 1 rounds old."""
    means = torch.zeros_like(past[0])
    for i in range(M):
        for j in range(M):
            age = max(0, abs(i - j) - 1)
            means[i] += past[max(0, len(past) - 1 - age)][j] / M
    return means


def by_torch(name, problem):
    """Return all x after the last step. SGD updates each number separately, so one optimizer serves all workers."""
    x = problem.initial().repeat(M, 1)
    momentum = 0 if name == "dpsgd_ring" else 0.9
    optimizer = torch.optim.SGD([x], lr=0, momentum=momentum, nesterov=bool(momentum), weight_decay=1e-4)
    past = [x.clone()]
    quasi_global = torch.zeros_like(x)
    for step in range(STEPS):
        rate = RATES[name] * factor(step)
        optimizer.param_groups[0]["lr"] = rate
        if name == "qg_ring":
            optimizer.state[x]["momentum_buffer"] = quasi_global.clone()

        before = x.clone()
        x.grad = torch.stack([gradient(problem, row, worker, step) for worker, row in enumerate(before)])
        optimizer.step()
        past.append(x.clone())
        x.copy_(relayed(past) if name == "relay_chain" else RING @ x)
        quasi_global = 0.9 * quasi_global + 0.1 * (before - x) / (rate or np.inf)
    return x


@pytest.mark.slow
@pytest.mark.parametrize("name", RATES)
def test_an_arm_has_the_updates_of_a_pytorch_loop(name, tmp_path):
    directory, _, _ = cifar_files(tmp_path, per_file=32)
    small = {
        "problem.data.directory": directory,
        "problem.model.width": 2,
        "problem.batch_size": 5,
        "problem.evaluate.train_samples": 16,
        "problem.reshuffle_every": EPOCH,
        "optimizer.schedule.over_steps": 3,
        "optimizer.schedule.then.at_steps": [6, 8],
        "until.time_s": STEPS,
        "probe.values": True,
        "dtype": "float64",
    }
    scenario = gossim.load("relaysgd_vgg11").override(small)
    results = gossim.run(scenario, arms=[name], quiet=True)
    np.testing.assert_allclose(results.values()[-1], by_torch(name, gradients_of(scenario.arms[name])), atol=1e-11)
