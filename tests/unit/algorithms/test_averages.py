"""Averages of changes: norms and directions apart."""

from __future__ import annotations

import numpy as np
import pytest
import torch

from gossim.algorithms.decoupled_diloco import norm_and_direction
from support.algorithms import ALGORITHMS
from support.scenarios import only_arm
from support.several import DIM, scattered


def averaged(changes: np.ndarray) -> np.ndarray:
    world, reference = scattered(only_arm(algorithm=ALGORITHMS["decoupled_diloco"]), seed=0)
    server = world.servers[0]
    rows = [server._draft() for _ in changes]
    reference.run(world.program.take())
    for row, change in zip(rows, changes, strict=True):
        reference.rows[row] = torch.tensor(change)
    found = server._draft(norm_and_direction([1.0] * len(rows), [server._vector(row) for row in rows], 64))
    reference.run(world.program.take())
    return reference.rows[found].numpy()


@pytest.mark.parametrize("count", [2, 3, 7])
def test_directions_that_cancel_give_no_step(count: int) -> None:
    """Around a circle they sum up to 0 but for rounding, which has no direction."""
    plane = np.linalg.qr(np.random.default_rng(count).standard_normal((DIM, 2)))[0]
    angles = 2 * np.pi * np.arange(count) / count
    directions = np.stack([np.cos(angles), np.sin(angles)], axis=1) @ plane.T
    changes = np.arange(1, count + 1)[:, None] * directions
    assert np.array_equal(averaged(changes), np.zeros(DIM))


def test_the_mean_norm_goes_along_the_mean_direction() -> None:
    np.testing.assert_allclose(averaged(np.array([[3.0, 0, 0, 0, 0], [0, 1.0, 0, 0, 0]])), [2**0.5, 2**0.5, 0, 0, 0])
