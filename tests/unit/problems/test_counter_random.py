"""Counter-based random numbers are as good as drawn ones, in any order and in pieces."""

from __future__ import annotations

import math

import numpy as np
import pytest
import scipy.stats
import torch

from gossim.problems.counter_random import StepKeys, normals, uniforms


def test_keyed_numbers_have_the_statistics_of_random_numbers() -> None:

    keys = StepKeys(5, "gradient_noise", workers=4)
    workers, steps = np.repeat(np.arange(4), 50), np.tile(np.arange(50), 4)
    drawn = uniforms(keys(workers, steps), 500).numpy()
    assert scipy.stats.kstest(drawn.ravel(), "uniform").pvalue > 1e-6
    assert len(np.unique(drawn)) == drawn.size
    correlations = np.corrcoef(drawn)[np.triu_indices(len(drawn), k=1)]
    assert np.abs(correlations).max() < 6 / math.sqrt(500)
    gaussian = normals(keys(workers, steps), 500).numpy()
    assert scipy.stats.kstest(gaussian.ravel(), "norm").pvalue > 1e-6
    again = normals(keys(workers[::-1].copy(), steps[::-1].copy()), 500).flip(0).numpy()
    assert np.array_equal(gaussian, again)


@pytest.mark.sample("1499")
@pytest.mark.parametrize("at_once", [1, 7, 100, 499, 500, 501, 1499])
def test_keyed_numbers_do_not_depend_on_chunking(at_once, pretend):

    keys = torch.arange(3) * 7919
    together = normals(keys, 500, torch.float32)
    pretend.thresholds(drawn_at_once=at_once)
    assert torch.equal(normals(keys, 500, torch.float32), together)


def test_splitmix_gives_the_published_numbers() -> None:
    """The first outputs of SplitMix64 from seed 1234567, as its reference implementation prints them."""

    from gossim.problems.counter_random import GAMMA, mix

    outputs = mix(torch.tensor(1234567) + torch.arange(1, 4) * GAMMA).tolist()
    expected = [6457827717110365317, 3203168211198807973, 9817491932198370423]
    assert [word % 2**64 for word in outputs] == expected
