"""DeMo, computed again as published: the momentum is of parameters, and the transforms are scipy's."""

from __future__ import annotations

import numpy as np
import pytest
import torch
from scipy.fft import dctn, idctn

from gossim import ScenarioError
from gossim.testing import trajectory
from support.published import ETA, IMMEDIATE, SAME, K, M, Run
from support.scenarios import DIGITS, only_arm
from support.several import Several


def direction(momenta, blocks, kept):
    """Take what is sent out of the momenta, and return what all make of it. A block is an array of places."""
    found = np.zeros(momenta.shape[1])
    for block in blocks:
        total, senders = np.zeros(block.shape), np.zeros(block.shape)
        for momentum in momenta:
            q = dctn(momentum[block], norm="ortho")
            sent = abs(q) >= np.sort(abs(q), axis=None)[-kept]
            momentum[block] -= idctn(q * sent, norm="ortho")
            total, senders = total + q * sent, senders + sent
        found[block] = idctn(total / np.maximum(senders, 1), norm="ortho")
    return found.round(13)


@pytest.mark.parametrize("barrier", [True, False])
def test_demo_without_the_sign(barrier, eta):
    ring = {"name": "ring", "events": True, "barrier": barrier}
    run = Run({"name": "demo", "top_k": 2, "beta": 0.9, "sign": False, "collective": ring}, eta)
    x, momenta = run.start, np.zeros_like(run.start)
    for k in range(K):
        momenta = 0.9 * momenta + eta(k) * run.checked_gradients(k, x)
        x = x - eta.factor(k) * direction(momenta, [np.arange(5)], 2)


def test_demo_cuts_each_tensor_into_blocks():
    """Weights of 10 × 64 in blocks of 5 × 8, and a bias of 10 in blocks of 5."""
    arm = only_arm(
        algorithm={"name": "demo", "top_k": 3, "chunk": 9},
        problem={"model": {"name": "logistic"}, "data": DIGITS, "batch_size": 2},
        workers=M,
        network=IMMEDIATE,
        until={"gradient_steps": 6 * M},
    )
    problem, weights = Several(M, dim=650), np.arange(640).reshape(10, 64)
    world, _, _ = trajectory(arm, problem=problem)
    blocks = [block for band in np.vsplit(weights, 2) for block in np.hsplit(band, 8)]
    blocks += np.split(np.arange(640, 650), 2)
    x, momenta = np.tile(problem.initial().numpy(), (M, 1)), np.zeros((M, 650))
    for k in range(6):
        np.testing.assert_allclose(problem.points(k).numpy(), x, **SAME)
        momenta = 0.999 * momenta + ETA * problem.slopes(k).numpy()
        x = x - ETA * np.sign(direction(momenta, blocks, 3))
    assert world.network.bytes_sent == 6 * M * (M - 1) * len(blocks) * 3 * 16


def test_demo_brings_a_worker_back_to_the_common_parameters():
    crash = {"name": "crash", "workers": [1], "at_s": 0.3, "back_after_s": 0.5, "parameters": "reset"}
    _, _, rows = trajectory(only_arm(algorithm={"name": "demo", "top_k": 2, "timeout_s": 0.05}, faults=[crash]))
    assert torch.equal(rows[-1], rows[-1][0].expand(4, -1))


@pytest.mark.parametrize(
    ("more", "rule"), [({"compression": "sign"}, "demo has its own"), ({"collective": "tree"}, "must be ring")]
)
def test_demo_rejects_other_communication_settings(more, rule):
    with pytest.raises(ScenarioError, match=rule):
        only_arm(algorithm={"name": "demo", **more})
