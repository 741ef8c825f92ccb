"""A GPU keeps large rows in place, and replays several of their gradients together."""

from __future__ import annotations

import numpy as np
import pytest
import torch

import gossim
from gossim import InputError
from gossim.numeric import spread
from gossim.problems.gradients.captured import Replicas
from support import replayed_networks as networks
from support.algorithms import ALGORITHMS, on_a_ring
from support.scenarios import DIGITS, scenario

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("sparse_distances")]

NEEDS_CUDA = pytest.mark.skipif(not torch.cuda.is_available(), reason="needs a CUDA device")
PROBLEM = {
    "model": networks.Plain,
    "data": DIGITS,
    "batch_size": 4,
    "evaluate": {"train_samples": 8, "test_samples": 8},
}
OPTIMIZERS = {
    "sgd": {"learning_rate": 0.05},
    "momentum": {"learning_rate": 0.02, "momentum": 0.9, "weight_decay": 0.01},
    "adamw": {"name": "adamw", "learning_rate": 0.003, "clip_norm": 1, "groups": [{"ndim": 1, "weight_decay": 0}]},
}


@pytest.fixture(params=["stand-in", pytest.param("cuda", marks=NEEDS_CUDA)])
def on_gpu(request, pretend, monkeypatch):
    """Return a function that runs a scenario with large rows, and also returns the size of each replayed wave."""
    waves = []
    replay = Replicas.replay
    monkeypatch.setattr(Replicas, "replay", lambda self, x, *others: (waves.append(len(x)), replay(self, x, *others)))

    def run(settings):
        if request.param == "stand-in":
            pretend.gpu()
        pretend.all_models_are_large()
        return gossim.run(settings, device="cuda"), waves

    return run


def described(name, **sections):
    workers = 1 if name == "sgd" else 4
    defaults = {"workers": workers, "until": {"steps": 8}, "probe": {"every_s": 100, "values": True}}
    return scenario(algorithm=ALGORITHMS[name], topology=on_a_ring(name), **{"problem": PROBLEM} | defaults | sections)


@pytest.mark.sample("stand-in-relay_sgd-momentum", "stand-in-diloco-adamw", "stand-in-event_triggered-sgd")
@pytest.mark.parametrize("optimizer", OPTIMIZERS)
@pytest.mark.parametrize("name", ALGORITHMS)
def test_every_algorithm_equals_the_reference(name, optimizer, on_gpu):
    settings = described(name, optimizer=OPTIMIZERS[optimizer])
    try:
        expected = gossim.run(settings, device="cpu", executor="reference")
    except InputError:
        assert optimizer != "sgd"
        with pytest.raises(InputError, match="optimizer"):
            on_gpu(settings)
        return

    results, waves = on_gpu(settings)
    assert waves
    np.testing.assert_allclose(results.values(), expected.values(), rtol=1e-9, atol=1e-11)


def test_eight_gradients_are_replayed_together(on_gpu):
    _, waves = on_gpu(described("dpsgd", workers=16))
    assert max(waves) == 8


def test_workers_with_different_batch_sizes_equal_the_reference(on_gpu):
    settings = described("dpsgd", problem=PROBLEM | {"batch_size": [3, 5, 3, 5]})
    expected = gossim.run(settings, device="cpu", executor="reference")
    results, waves = on_gpu(settings)
    assert max(waves) == 2
    np.testing.assert_allclose(results.values(), expected.values(), rtol=1e-9, atol=1e-11)


@pytest.mark.parametrize("rate", [0.1, 1e-6], ids=["far apart", "apart in the last bits"])
def test_distances_sampled_in_float32_equal_those_in_float64(rate, on_gpu, monkeypatch):
    settings = described("dpsgd", optimizer={"learning_rate": rate}, dtype="float32")
    in_float32, _ = on_gpu(settings)
    measure = spread.spread
    monkeypatch.setattr(
        spread, "spread", lambda rows, population, extras, dtype=None: measure(rows, population, extras)
    )
    in_float64, _ = on_gpu(settings)

    sampled, expected = (results.probes["mean_consensus_distance"].iloc[-1] for results in (in_float32, in_float64))
    assert sampled != expected
    assert sampled == pytest.approx(expected, rel=1e-6)
