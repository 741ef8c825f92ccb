"""Gradient noise leaves the loss and the disagreement that theory predicts."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest
import torch

from gossim.testing import trajectory
from support.scenarios import only_arm


@pytest.mark.parametrize(
    ("algorithm", "workers"),
    [({"name": "sgd"}, 1), ({"name": "sgd"}, 4), ({"name": "allreduce"}, 4), ({"name": "local_sgd", "period": 4}, 4)],
    ids=["single", "silent", "allreduce", "local_sgd"],
)
def test_the_mean_model_has_the_stationary_loss_of_a_quadratic(algorithm: dict[str, Any], workers: int) -> None:
    """With curvature 1, the variance v = (1 − η)² v + η²σ²/M gives the loss ησ² / (2M (2 − η)) per coordinate."""
    rate = 0.3
    dim = 5000
    arm = only_arm(
        algorithm=algorithm,
        workers=workers,
        problem={"model": {"name": "quadratic", "dim": dim, "condition_number": 1.0, "gradient_noise": 1.0}},
        optimizer={"learning_rate": rate},
        until={"steps": 40},
        probe={"every_s": 1000.0},
    )
    _, _, rows = trajectory(arm)
    mean_model = rows[-1].numpy().mean(axis=0)
    loss = np.mean((mean_model - 1) ** 2) / 2
    relative_error = np.sqrt(2 / dim)  # of a χ² variable
    assert loss == pytest.approx(rate / (2 * workers * (2 - rate)), rel=5 * relative_error)


def test_disagreement_under_pure_noise_is_proportional_to_the_learning_rate() -> None:
    deviations = []
    for rate in (0.1, 0.3):
        arm = only_arm(
            algorithm={"name": "gosgd_push", "push_probability": 0.3},
            problem={"model": {"name": "noise", "dim": 10}},
            optimizer={"learning_rate": rate},
        )
        _, _, rows = trajectory(arm)
        deviations.append(rows[-1] - rows[-1].mean(dim=0))
    assert deviations[0].any()
    torch.testing.assert_close(deviations[1], 3 * deviations[0])
