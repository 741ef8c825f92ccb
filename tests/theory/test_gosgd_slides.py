"""`gosgd_pull` against the pseudo-code of the slides of Blot, Picard, Cord and Thome, March 2017."""

import numpy as np
import pytest
import torch

import gossim
from support.programs import recorded_steps_and_pulls

RATE = 0.1


def pseudo_code(start, workers, turns):
    """In each turn, worker i takes a step with a gradient, and pulls from j unless that is None."""
    x = [start.copy() for _ in range(workers)]
    alpha = [1 / workers] * workers
    for i, gradient, j in turns:
        x[i] = x[i] - RATE * gradient(x[i])
        if j is not None:
            alpha[j] = alpha[j] / 2
            x[i] = (alpha[i] * x[i] + alpha[j] * x[j]) / (alpha[i] + alpha[j])
            alpha[i] = alpha[i] + alpha[j]
    return np.array(x), alpha


@pytest.mark.parametrize(("workers", "p"), [(2, 1.0), (5, 0.3), (8, 0.1)])
def test_pull_ends_with_the_parameters_and_weights_of_the_pseudo_code(workers, p):
    scenario = {
        "workers": workers,
        "until": {"time_s": 40},
        "problem": {"model": {"name": "mlp", "hidden": [4]}, "data": "digits", "batch_size": 4},
        "optimizer": {"learning_rate": RATE},
        "compute": {"time_s": {"distribution": "expon", "scale": 1}, "stragglers": [{"workers": [0], "factor": 3}]},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
        "probe": {"every_s": 40, "values": True},
        "dtype": "float64",
        "arms": {"pull": {"algorithm": {"name": "gosgd_pull", "pull_probability": p}}},
    }
    arm = gossim.load(scenario).arms["pull"]
    problem, turns = recorded_steps_and_pulls(arm)
    pulls = sum(j is not None for _, _, j in turns)
    assert pulls > 10
    assert abs(pulls - p * len(turns)) <= 5 * np.sqrt(len(turns) * p * (1 - p))

    def gradient(i, step):
        return lambda x: problem.gradient(torch.from_numpy(x), i, step).numpy()

    x, alpha = pseudo_code(problem.initial().numpy(), workers, [(i, gradient(i, step), j) for i, step, j in turns])
    results = gossim.run(scenario)
    np.testing.assert_allclose(results.values()[-1], x, atol=1e-12)
    np.testing.assert_allclose(results.workers["alpha"].tail(workers), alpha, rtol=1e-12)
    plain_mean = torch.from_numpy(x.mean(axis=0))
    assert results.probes["test_loss"].iloc[-1] == pytest.approx(problem.losses(plain_mean).test_loss, rel=1e-10)
