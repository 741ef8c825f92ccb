"""Drawn combinations of optimizer, data and model ingredients equal a plain loop, from one file to another."""

import itertools
import math

import numpy as np
import pytest
import torch
from safetensors.torch import load_file, save_model
from torch.utils.data import default_collate

import gossim
from support import plain_training as plain
from support.engine import gradients_of

STEPS = 9
ALGORITHMS = (
    {"name": "allreduce"},
    {"name": "local_sgd", "period": 2},
    {"name": "diloco", "period": 3, "extra_first_steps": 1, "outer": {"learning_rate": 0.7, "momentum": 0.9}},
)
GROUPS = (
    [],
    [{"ndim": 1, "weight_decay": 0}],
    [{"pattern": "*.bias", "rate_factor": 3}, {"ndim": 2, "weight_decay": 1}],
)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(40))
def test_a_drawn_recipe_equals_a_plain_loop(seed, tmp_path):
    random = np.random.default_rng(seed)

    def pick(*options):
        return options[random.integers(len(options))]

    kind = ("flat", "batch_norm", "frozen", "causal", "classifier")[seed % 5]
    noisy = seed % 5 < 3 and pick(False, True)
    batch_size, every = pick((4, 3), (4, 2), (5, 2), (7, 2), (3, 1))  # of ten samples, so two end with a short one
    algorithm, accumulate = pick(*ALGORITHMS), pick(1, 2, 3)
    optimizer = pick({"name": "adamw"}, {"name": "sgd", "momentum": 0.8, "nesterov": True}) | {
        "learning_rate": 0.05,
        "weight_decay": 0.1,
        "clip_norm": pick(None, 0.2),
        "accumulate": accumulate,
        "groups": pick(*GROUPS),
        "schedule": {"name": "milestones", "at_epochs": [1, 2.5], "factor": 0.5},
    }
    with torch.random.fork_rng():
        torch.manual_seed(seed)
        start = plain.model(kind).double()
        for statistic in (buffer for buffer in start.buffers() if buffer.is_floating_point()):
            statistic.uniform_(0.5, 1)
    save_model(start, tmp_path / "start.safetensors")
    in_order = {"name": "disjoint", "shuffle": False}
    scenario = gossim.Scenario.parse(
        {
            "workers": plain.WORKERS,
            "dtype": "float64",
            "until": {"time_s": STEPS * accumulate + 0.5},
            "problem": {
                "model": {"name": "support.plain_training:model", "kind": kind},
                "data": {"name": "support.plain_training:data", "kind": kind, "noisy": noisy, "partition": in_order},
                "batch_size": batch_size,
                "reshuffle_every": every,
                "start_from": str(tmp_path / "start.safetensors"),
            },
            "optimizer": optimizer,
            "compute": {"time_s": 1},
            "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
            "probe": {"every_s": 4},
            "save_models": "all",
            "arms": {"arm": {"algorithm": algorithm}},
        }
    )
    results = gossim.run(scenario, tmp_path / "run", figures=False, executor=pick("batched", "reference"))

    train, test = plain.data(kind)
    batches = [plain.minibatches(train, worker, batch_size, every) for worker in range(plain.WORKERS)]
    if noisy:
        batches = [with_noise(gradients_of(scenario.arms["arm"]), *pair) for pair in enumerate(batches)]
    milestones = [math.ceil(epoch * plain.SAMPLES / (plain.WORKERS * batch_size * accumulate)) for epoch in (1, 2.5)]
    for worker, network in enumerate(plain.train(start, batches, optimizer, algorithm, STEPS, milestones)):
        saved = load_file(results.model_path("arm", worker=worker))
        expected = network.state_dict() if kind == "frozen" else dict(network.named_parameters())
        for name, values in expected.items():
            torch.testing.assert_close(saved[name], values, rtol=1e-8, atol=1e-9)

    start.load_state_dict(load_file(results.model_path("arm")))
    loss = plain.loss_of(start.eval(), default_collate(list(test)))
    assert results.probes["test_loss"].iloc[-1] == pytest.approx(loss.item(), rel=1e-9)


def with_noise(problem, worker, batches):
    """Yield the loop's minibatches with gossim's draws of the transform, which the loop cannot know."""
    for step, (x, y) in zip(itertools.count(), batches):
        drawn, labels, _ = problem.minibatch(worker, step)
        assert torch.equal(labels, y)
        assert 0.15 < (drawn - x).std() < 0.5
        yield drawn, y
