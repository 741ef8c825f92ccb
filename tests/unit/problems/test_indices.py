"""Computed sample indices, and the disjoint partition."""

import numpy as np
import pytest
from torch.utils.data import DistributedSampler

from gossim import InputError
from gossim.base.rng import Purpose, stream
from gossim.problems.indices import shuffled
from gossim.problems.partition import Disjoint
from gossim.problems.sampling.minibatches import Shuffled


@pytest.mark.parametrize("count", [1, 2, 5, 64, 65, 1000])
def test_a_computed_shuffle_is_a_permutation(count):
    order = shuffled(count, np.random.default_rng(0), listed=0)
    assert sorted(np.asarray(order)) == list(range(count))
    assert np.array_equal(order[1::3], np.asarray(order)[1::3])


def test_a_computed_shuffle_separates_neighbours():
    """In a random permutation, the tenths of the range in which consecutive elements lie are independent."""
    tenths = shuffled(10**9, np.random.default_rng(0))[np.arange(100_000)] // 10**8
    counts = np.bincount(10 * tenths[::2] + tenths[1::2], minlength=100)
    assert abs(counts - 500).max() < 5 * np.sqrt(500 * 0.99)


@pytest.mark.parametrize("samples", [23, 70_001])
def test_disjoint_shares_are_even_and_depend_on_the_seed(samples):
    shares, others = (Disjoint().assign(np.zeros(samples), 4, seed) for seed in (0, 1))
    assert np.array_equal(np.sort(np.concatenate(shares)), np.arange(samples))
    assert {len(share) for share in shares} == {samples // 4, samples // 4 + 1}
    assert set(np.asarray(shares[0])) != set(np.asarray(others[0]))
    with pytest.raises(InputError, match="3 samples are too few for 4 workers"):
        Disjoint().assign(np.zeros(3), 4, 0)


@pytest.mark.parametrize("samples", [24, 22])
def test_redrawn_shares_are_those_of_distributed_sampler(samples):
    minibatches = Shuffled(Disjoint(redraw=True).assign(np.zeros(samples), 4, 7), 1, 4, seed=7)
    orders = [stream(7, Purpose.PARTITION, epoch).permutation(samples) for epoch in range(4)]
    for worker in range(4):
        places = list(DistributedSampler(range(samples), 4, worker, shuffle=False))
        drawn, _ = minibatches.indices([worker] * 6, range(6))
        assert np.array_equal(drawn.ravel(), np.concatenate([order[places] for order in orders]))
